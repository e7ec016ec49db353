"""PyMySQL."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"pymysql": "1.2.4"},
    patches={
        "pymysql": [
            Patch(
                "patch_auth", ["pymysql._auth"], find=["def sha2_rsa_encrypt(", "def _xor_password("], needed_from="0.9"
            ),
            Patch("patch_pymysql", ["pymysql.connections"], find=["def _request_authentication("]),
        ]
    },
)
