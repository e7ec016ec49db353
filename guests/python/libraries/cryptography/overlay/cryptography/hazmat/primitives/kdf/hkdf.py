from cryptography._unsupported import refuse_others
from pumphouse_runtime.platform.crypto import hkdf

from . import KeyDerivationFunction


class HKDF(KeyDerivationFunction):
    def __init__(self, algorithm, length: int, salt: bytes | None, info: bytes | None, backend=None):
        super().__init__(lambda secret: hkdf(algorithm.name, secret, salt or b"", info or b"", length))


__getattr__ = refuse_others("use HKDF")
