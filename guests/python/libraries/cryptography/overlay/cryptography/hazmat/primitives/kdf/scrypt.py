import hashlib
import sys

from . import KeyDerivationFunction


class Scrypt(KeyDerivationFunction):
    def __init__(self, salt: bytes, length: int, n: int, r: int, p: int, backend=None):
        options = {"salt": salt, "n": n, "r": r, "p": p, "dklen": length, "maxmem": sys.maxsize}
        super().__init__(lambda password: hashlib.scrypt(password, **options))
