import hmac
from collections.abc import Callable

from cryptography.exceptions import AlreadyFinalized, InvalidKey


class KeyDerivationFunction:
    """Each object derives only one key."""

    def __init__(self, derive: Callable[[bytes], bytes]):
        self._derive = derive

    def derive(self, key_material: bytes) -> bytes:
        derive, self._derive = self._derive, None
        if derive is None:
            raise AlreadyFinalized("Context was already finalized.")
        return derive(key_material)

    def verify(self, key_material: bytes, expected_key: bytes):
        if not hmac.compare_digest(self.derive(key_material), expected_key):
            raise InvalidKey("Keys do not match.")
