"""Elastic's monitoring agent."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"elastic-apm": "6.26.3"},
    patches={
        "elastic-apm": [
            Patch(
                "patch_elastic_transport",
                ["elasticapm.transport.base"],
                find=["def queue(", "def _process_queue(", "self._event_queue", '== "close"'],
            ),
            Patch("patch_elastic_options", ["elasticapm.utils.disttracing"], find=["class TracingOptions("]),
        ]
    },
)
