"""cryptography can't work without its native code. We replace two parts of it with code that calls the host.

First, install.py replaces its modules for hashes, AES, Fernet and key derivation. Importing any other module still
fails, so libraries use the code that they have for when cryptography is missing. Second, redirect.py gives PyJWT and
google-auth, and no other library, a replacement for its signatures.
"""

from .. import Library

LIBRARY = Library(
    tested={"cryptography": "51.0.1"},
    native_advice={
        "cryptography": "only its AES, Fernet, hashes and key derivation work; use PyJWT, or the packages rsa and ecdsa"
    },
)
