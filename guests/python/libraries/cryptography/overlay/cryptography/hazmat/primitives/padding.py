"""Fills data up to whole blocks, for CBC. Each added byte has the number of added bytes as its value."""

import hmac

from cryptography._unsupported import refuse_others
from cryptography.exceptions import AlreadyFinalized


class PKCS7:
    def __init__(self, block_size: int):
        """The size is in bits."""
        if not 0 < block_size <= 2040 or block_size % 8:
            raise ValueError("block_size must be a multiple of 8, up to 2040.")
        self.block_size = block_size

    def padder(self):
        return _Padder(self.block_size // 8)

    def unpadder(self):
        return _Unpadder(self.block_size // 8)


class PaddingContext:
    #: How many complete blocks `update` keeps for `finalize`.
    _kept_blocks = 0

    def __init__(self, block_bytes: int):
        self._size, self._rest = block_bytes, b""

    def _take_rest(self) -> bytes:
        if self._rest is None:
            raise AlreadyFinalized("Context was already finalized.")
        rest, self._rest = self._rest, None
        return rest

    def update(self, data: bytes) -> bytes:
        data = self._take_rest() + data
        end = max(len(data) // self._size - self._kept_blocks, 0) * self._size
        self._rest = data[end:]
        return data[:end]


class _Padder(PaddingContext):
    def finalize(self) -> bytes:
        rest = self._take_rest()
        count = self._size - len(rest)
        return rest + bytes([count]) * count


class _Unpadder(PaddingContext):
    _kept_blocks = 1

    def finalize(self) -> bytes:
        block = self._take_rest()
        count = block[-1] if len(block) == self._size else 0
        if not 0 < count <= self._size or not hmac.compare_digest(block[-count:], bytes([count]) * count):
            raise ValueError("Invalid padding bytes.")
        return block[:-count]


__getattr__ = refuse_others("use PKCS7")
