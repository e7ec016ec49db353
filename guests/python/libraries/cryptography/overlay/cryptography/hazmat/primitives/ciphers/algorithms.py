from cryptography._unsupported import refuse_others


class AES:
    name = "AES"
    #: In bits.
    block_size, key_sizes = 128, frozenset([128, 192, 256])

    def __init__(self, key: bytes):
        self.key, self.key_size = key, 8 * memoryview(key).nbytes
        if self.key_size not in self.key_sizes:
            raise ValueError(f"Invalid key size ({self.key_size}) for AES.")


class AES128(AES):
    key_sizes = frozenset([128])


class AES256(AES):
    key_sizes = frozenset([256])


__getattr__ = refuse_others("use AES")
