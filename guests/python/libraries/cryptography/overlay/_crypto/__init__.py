"""A stand-in for the parts of the package cryptography that PyJWT and google-auth use. The host signs and verifies.

../../redirect.py copies this package into PyJWT, and lets it import everything from here. So PyJWT's own checks
still run, such as that a key fits the token's algorithm.

    keys.py      the keys, which call the host
    loading.py   reads them from PEM
    der.py       the binary format inside PEM
"""

import hashlib
import sys
from dataclasses import dataclass

from .keys import *
from .loading import *

# The libraries import these names as submodules of cryptography. This one module serves as all of them.
backends = ec = exceptions = hashes = padding = serialization = x509 = sys.modules[__name__]


class HashAlgorithm:
    pass


class SHA256(HashAlgorithm):
    name, digest_size = "sha256", 32


class SHA384(HashAlgorithm):
    name, digest_size = "sha384", 48


class SHA512(HashAlgorithm):
    name, digest_size = "sha512", 64


class Hash:
    def __init__(self, algorithm: HashAlgorithm, backend=None):
        state = hashlib.new(algorithm.name)
        self.update, self.finalize = state.update, state.digest


@dataclass
class ECDSA:
    algorithm: HashAlgorithm


@dataclass
class MGF1:
    algorithm: HashAlgorithm


def default_backend():
    return None


def __getattr__(name: str):
    """Returns a class that raises when it is called. If one name were missing, PyJWT wouldn't import at all."""
    if name.startswith("__"):
        raise AttributeError(name)

    def refuse(*_arguments, **_options):
        raise UnsupportedAlgorithm(f"a handler can't use {name}; give the library a key in PEM, or a complete JWK")

    return type(name, (), {"__new__": refuse})
