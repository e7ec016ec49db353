import os

from cryptography._unsupported import refuse_others
from cryptography.exceptions import InvalidTag

from . import Cipher, algorithms, modes

_TAG_BYTES = 16


class AESGCM:
    """AES-GCM in a single call. The encrypted data ends with the authentication tag."""

    def __init__(self, key: bytes):
        self._algorithm = algorithms.AES(bytes(memoryview(key)))

    @classmethod
    def generate_key(cls, bit_length: int) -> bytes:
        if bit_length not in algorithms.AES.key_sizes:
            raise ValueError("bit_length must be 128, 192, or 256")
        return os.urandom(bit_length // 8)

    def encrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes:
        context = Cipher(self._algorithm, modes.GCM(nonce)).encryptor()
        context.authenticate_additional_data(associated_data or b"")
        return context.update(data) + context.finalize() + context.tag

    def decrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes:
        if len(data) < _TAG_BYTES:
            raise InvalidTag
        context = Cipher(self._algorithm, modes.GCM(nonce, data[-_TAG_BYTES:])).decryptor()
        context.authenticate_additional_data(associated_data or b"")
        return context.update(data[:-_TAG_BYTES]) + context.finalize()


__getattr__ = refuse_others("use AESGCM")
