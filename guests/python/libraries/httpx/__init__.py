"""httpx, and httpcore below it."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"httpcore": "1.0.9", "httpx": "0.29.0"},
    patches={
        "httpcore": [
            Patch(
                "patch_httpcore",
                ["httpcore"],
                # The quotes make the first text match the entry in `__all__`. Early releases have the class
                # `AsyncNetworkStream` too, but don't export it.
                find=['"AsyncNetworkStream",', "class AutoBackend", "def connect_tcp(", "def map_exceptions("],
            ),
        ]
    },
    late_imports={"httpx": ["import certifi", "import httpcore"]},
    http_clients=["httpcore"],
)
