"""Fernet, as https://github.com/fernet/spec/blob/master/Spec.md describes it.

A token is the Base64 of a version, a timestamp, an IV, the data in AES-CBC, and an HMAC of all that.
"""

import base64
import hmac
import os
import struct
import time

from .hazmat.primitives.ciphers import Cipher, algorithms, modes
from .hazmat.primitives.padding import PKCS7

_HEADER = struct.Struct(">BQ16s")
_VERSION = 0x80
_HMAC_BYTES = 32
#: With a time to live, a token may come from at most this many seconds in the future.
_MAX_CLOCK_SKEW = 60

_PADDING = PKCS7(algorithms.AES.block_size)


class InvalidToken(Exception):
    pass


def _convert(context, data: bytes) -> bytes:
    return context.update(data) + context.finalize()


class Fernet:
    def __init__(self, key: bytes | str, backend=None):
        try:
            key = base64.urlsafe_b64decode(key)
        except ValueError:
            key = b""
        if len(key) != 32:
            raise ValueError("Fernet key must be 32 url-safe base64-encoded bytes.")
        self._signing_key, self._aes = key[:16], algorithms.AES(key[16:])

    @classmethod
    def generate_key(cls) -> bytes:
        return base64.urlsafe_b64encode(os.urandom(32))

    def encrypt(self, data: bytes) -> bytes:
        return self.encrypt_at_time(data, int(time.time()))

    def encrypt_at_time(self, data: bytes, current_time: int) -> bytes:
        if not isinstance(data, bytes):
            raise TypeError("data must be bytes")
        iv = os.urandom(16)
        encrypted = _convert(Cipher(self._aes, modes.CBC(iv)).encryptor(), _convert(_PADDING.padder(), data))
        signed = _HEADER.pack(_VERSION, current_time, iv) + encrypted
        return base64.urlsafe_b64encode(signed + self._sign(signed))

    def decrypt(self, token: bytes | str, ttl: int | None = None) -> bytes:
        if ttl is not None:
            return self.decrypt_at_time(token, ttl, int(time.time()))

        _timestamp, iv, encrypted = self._verify(token)
        try:
            return _convert(_PADDING.unpadder(), _convert(Cipher(self._aes, modes.CBC(iv)).decryptor(), encrypted))
        except ValueError:
            raise InvalidToken from None

    def decrypt_at_time(self, token: bytes | str, ttl: int, current_time: int) -> bytes:
        if not current_time - ttl <= self.extract_timestamp(token) <= current_time + _MAX_CLOCK_SKEW:
            raise InvalidToken
        return self.decrypt(token)

    def extract_timestamp(self, token: bytes | str) -> int:
        return self._verify(token)[0]

    def _sign(self, data: bytes) -> bytes:
        return hmac.digest(self._signing_key, data, "sha256")

    def _verify(self, token: bytes | str) -> tuple[int, bytes, bytes]:
        """Returns the timestamp, the IV and the encrypted data."""
        if not isinstance(token, (bytes, str)):
            raise TypeError("token must be bytes or str")
        try:
            data = base64.urlsafe_b64decode(token)
            signed, signature = data[:-_HMAC_BYTES], data[-_HMAC_BYTES:]
            version, timestamp, iv = _HEADER.unpack_from(signed)
        except (ValueError, struct.error):
            raise InvalidToken from None

        if version != _VERSION or not hmac.compare_digest(self._sign(signed), signature):
            raise InvalidToken
        return timestamp, iv, signed[_HEADER.size :]


class MultiFernet:
    """Encrypts with the first key, and decrypts with any of them."""

    def __init__(self, fernets):
        self._fernets = list(fernets)
        if not self._fernets:
            raise ValueError("MultiFernet requires at least one Fernet instance")

    def encrypt(self, msg: bytes) -> bytes:
        return self._fernets[0].encrypt(msg)

    def encrypt_at_time(self, msg: bytes, current_time: int) -> bytes:
        return self._fernets[0].encrypt_at_time(msg, current_time)

    def decrypt(self, msg: bytes | str, ttl: int | None = None) -> bytes:
        return self._try_each(lambda fernet: fernet.decrypt(msg, ttl))

    def decrypt_at_time(self, msg: bytes | str, ttl: int, current_time: int) -> bytes:
        return self._try_each(lambda fernet: fernet.decrypt_at_time(msg, ttl, current_time))

    def extract_timestamp(self, msg: bytes | str) -> int:
        return self._try_each(lambda fernet: fernet.extract_timestamp(msg))

    def rotate(self, msg: bytes | str) -> bytes:
        return self.encrypt_at_time(self.decrypt(msg), self.extract_timestamp(msg))

    def _try_each(self, action):
        for fernet in self._fernets:
            try:
                return action(fernet)
            except InvalidToken:
                continue
        raise InvalidToken
