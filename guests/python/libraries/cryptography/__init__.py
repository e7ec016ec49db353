"""cryptography can't work without its native code. redirect.py gives other libraries a stand-in for its signatures."""

from .. import Library

LIBRARY = Library(
    native_advice={"cryptography": "use hashlib and hmac, PyJWT for tokens, or the packages rsa and ecdsa"},
)
