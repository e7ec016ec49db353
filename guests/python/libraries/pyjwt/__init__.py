"""PyJWT signs and verifies through the host."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"pyjwt": "2.15.1"},
    patches={"pyjwt": [Patch("use_host_signatures", ["jwt"], find=["from cryptography."], is_in_install=True)]},
)
