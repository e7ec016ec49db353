"""cryptography can't work without its native code. We replace two parts of it with code that calls the host.

install.py replaces its modules for hashes, AES, Fernet and key derivation. Importing any other still fails, so that
libraries take their fallbacks. redirect.py gives only PyJWT and google-auth a stand-in for its signatures.
"""

from .. import Library

LIBRARY = Library(
    tested={"cryptography": "51.0.1"},
    native_advice={
        "cryptography": "only its AES, Fernet, hashes and key derivation work; use PyJWT, or the packages rsa and ecdsa"
    },
)
