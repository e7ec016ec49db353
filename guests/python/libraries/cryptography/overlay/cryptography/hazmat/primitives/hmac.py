import hmac

from cryptography.exceptions import InvalidSignature

from .hashes import HashAlgorithm, HashContext


class HMAC(HashContext):
    def __init__(self, key: bytes, algorithm: HashAlgorithm, backend=None):
        super().__init__(algorithm, hmac.new(memoryview(key).tobytes(), digestmod=algorithm.name))

    def verify(self, signature: bytes):
        if not hmac.compare_digest(self.finalize(), signature):
            raise InvalidSignature("Signature did not match digest.")
