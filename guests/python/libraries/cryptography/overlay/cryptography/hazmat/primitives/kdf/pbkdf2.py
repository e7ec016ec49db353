import hashlib

from . import KeyDerivationFunction


class PBKDF2HMAC(KeyDerivationFunction):
    def __init__(self, algorithm, length: int, salt: bytes, iterations: int, backend=None):
        super().__init__(lambda password: hashlib.pbkdf2_hmac(algorithm.name, password, salt, iterations, length))
