"""google-api-python-client."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"google-api-python-client": "2.204.1"},
    patches={
        "google-api-python-client": [
            Patch(
                "patch_discovery_cache",
                ["googleapiclient.discovery_cache"],
                find=["def get_static_doc(", "DISCOVERY_DOC_DIR"],
                needed_from="2.0",
            ),
            Patch("skip_schema_documentation", ["googleapiclient.schema"], is_optional=True),
        ]
    },
)
