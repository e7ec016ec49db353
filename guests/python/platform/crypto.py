"""The host's AES and key derivation. Python has `hashlib.pbkdf2_hmac` and `scrypt` only with OpenSSL, so we add them.

Each call to the host does only a short step. The loops are here in the sandbox, so that the handler's limits on time
and memory apply to them.
"""

import hashlib

from componentize_py_types import Err
from wit_world.imports import aes, hashes, key_derivation

from . import exchange

#: The host's limits for one call.
MAX_BYTES, MAX_INFO_BYTES, MAX_ROUNDS = 256 * 1024, 1024, 255

#: OpenSSL's default for scrypt.
DEFAULT_MAX_MEMORY = 32 * 1024 * 1024


def call(function, *arguments):
    """Calls the host, and turns its errors into Python's."""
    if not exchange.is_host_available:
        raise RuntimeError("this function isn't available during the build")
    try:
        return function(*arguments)
    except Err as error:
        raise ValueError(error.value) from None


def checked(name: str, data, max_bytes: int = MAX_BYTES) -> bytes:
    """Converts anything like bytes to `bytes`. Raises if it is too long, because the host would end the instance."""
    data = memoryview(data).tobytes()
    if len(data) > max_bytes:
        raise ValueError(f"in a handler, {name} may have at most {max_bytes} bytes")
    return data


def find_hash(name: str) -> hashes.Algorithm:
    try:
        return hashes.Algorithm[name.upper().replace("-", "")]
    except KeyError:
        raise ValueError(f"a handler can't derive keys with {name}; use sha1, sha256, sha384 or sha512") from None


def pbkdf2_hmac(hash_name: str, password, salt, iterations: int, dklen: int | None = None) -> bytes:
    algorithm = find_hash(hash_name)
    password, salt = checked("a password", password), checked("a salt", salt, MAX_BYTES - 4)
    if iterations < 1:
        raise ValueError("iteration value must be greater than 0.")
    if dklen is not None and dklen < 1:
        raise ValueError("key length must be greater than 0.")

    key, number = bytearray(), 1
    # Without a length, the key is one block.
    while len(key) < (dklen or 1):
        last, block = salt + number.to_bytes(4), b""
        for left in range(iterations, 0, -MAX_ROUNDS):
            last, block = call(key_derivation.pbkdf2_rounds, algorithm, password, last, block, min(left, MAX_ROUNDS))
        key += block
        number += 1
    return bytes(key[:dklen])


def scrypt(password, *, salt, n: int, r: int, p: int, maxmem: int = 0, dklen: int = 64) -> bytes:
    """RFC 7914."""
    size = 128 * r
    if n < 2 or n & (n - 1):
        raise ValueError("n must be a power of 2.")
    if r < 1 or p < 1 or size * p >= MAX_BYTES or size * (n + 2 + p) > (maxmem or DEFAULT_MAX_MEMORY):
        raise ValueError("Invalid parameter combination for n, r, p, maxmem.")

    blocks = pbkdf2_hmac("sha256", password, salt, 1, size * p)
    mixed = b"".join(mix(blocks[start : start + size], n) for start in range(0, len(blocks), size))
    return pbkdf2_hmac("sha256", password, mixed, 1, dklen)


def mix(block: bytes, cost: int) -> bytes:
    """scrypt's ROMix: fills a table with blocks, and then mixes them in, in an order that the data decides."""
    table = []
    for _ in range(cost):
        table.append(block)
        block = key_derivation.scrypt_mix(block, b"")
    for _ in range(cost):
        block = key_derivation.scrypt_mix(block, table[int.from_bytes(block[-64:-56], "little") % cost])
    return block


def hkdf(hash_name: str, secret, salt, info, length: int) -> bytes:
    if not 0 <= length <= 0xFFFF:
        raise ValueError("the key may be at most 255 times as long as the hash")
    inputs = checked("a secret", secret), checked("a salt", salt), checked("info", info, MAX_INFO_BYTES)
    return call(key_derivation.hkdf, find_hash(hash_name), *inputs, length)


class Aes:
    """Encrypts or decrypts one sequence of bytes, without padding. `mode` is "CBC", "CTR" or "GCM"."""

    def __init__(self, mode: str, is_encrypting: bool, key, iv, associated=b""):
        inputs = checked("a key", key), checked("an IV", iv), checked("associated data", associated)
        self._state = call(aes.start, aes.Mode[mode], is_encrypting, *inputs)

    def update(self, data) -> bytes:
        data, parts = memoryview(data).cast("B"), []
        for start in range(0, len(data), MAX_BYTES):
            self._state, part = call(aes.update, self._state, data[start : start + MAX_BYTES].tobytes())
            parts.append(part)
        return b"".join(parts)

    def finish(self) -> bytes:
        """Returns GCM's tag. After decrypting, the caller must compare it."""
        return call(aes.finish, self._state)


def install():
    hashlib.pbkdf2_hmac, hashlib.scrypt = pbkdf2_hmac, scrypt
