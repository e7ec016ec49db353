"""MongoDB's client."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"pymongo": "4.20.3"},
    patches={
        "pymongo": [
            Patch("patch_client", ["pymongo"]),
            Patch(
                "patch_executor",
                ["pymongo.periodic_executor", "pymongo.synchronous.periodic_executor"],
                find=["class PeriodicExecutor", "def open(", "self._stopped", "self._target"],
            ),
            Patch(
                "patch_topology",
                ["pymongo.synchronous.topology", "pymongo.topology"],
                find=["def select_servers(", "self._condition", "self._servers", "self._lock"],
            ),
            Patch("patch_resolver", ["pymongo.srv_resolver", "pymongo.synchronous.srv_resolver"], is_optional=True),
        ]
    },
)
