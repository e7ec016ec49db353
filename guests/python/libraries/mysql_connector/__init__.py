"""mysql-connector-python, MySQL's own client."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"mysql-connector-python": "26.10.0"},
    patches={
        "mysql-connector-python": [
            Patch("patch_connector_network", ["mysql.connector.network"], find=["def switch_to_ssl("]),
            Patch(
                "patch_connector_utils",
                ["mysql.connector.utils"],
                find=["def linux_distribution("],
                needed_from="8.0.23",
            ),
        ]
    },
)
