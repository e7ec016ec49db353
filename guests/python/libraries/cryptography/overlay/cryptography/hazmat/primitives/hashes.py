"""Hashes, from `hashlib`."""

import copy
import hashlib

from cryptography._unsupported import refuse_others
from cryptography.exceptions import AlreadyFinalized


class HashAlgorithm:
    #: The name in `hashlib`.
    name: str
    #: In bytes.
    digest_size: int
    block_size: int


class MD5(HashAlgorithm):
    name, digest_size, block_size = "md5", 16, 64


class SHA1(HashAlgorithm):
    name, digest_size, block_size = "sha1", 20, 64


class SHA224(HashAlgorithm):
    name, digest_size, block_size = "sha224", 28, 64


class SHA256(HashAlgorithm):
    name, digest_size, block_size = "sha256", 32, 64


class SHA384(HashAlgorithm):
    name, digest_size, block_size = "sha384", 48, 128


class SHA512(HashAlgorithm):
    name, digest_size, block_size = "sha512", 64, 128


class HashContext:
    """The methods of `Hash` and `HMAC`. `state` is an object of `hashlib` or `hmac`."""

    def __init__(self, algorithm: HashAlgorithm, state):
        self.algorithm, self._state = algorithm, state

    def _checked_state(self):
        if self._state is None:
            raise AlreadyFinalized("Context was already finalized.")
        return self._state

    def update(self, data: bytes):
        self._checked_state().update(data)

    def copy(self):
        other = copy.copy(self)
        other._state = self._checked_state().copy()
        return other

    def finalize(self) -> bytes:
        digest, self._state = self._checked_state().digest(), None
        return digest


class Hash(HashContext):
    def __init__(self, algorithm: HashAlgorithm, backend=None):
        super().__init__(algorithm, hashlib.new(algorithm.name))


__getattr__ = refuse_others("use hashlib")
