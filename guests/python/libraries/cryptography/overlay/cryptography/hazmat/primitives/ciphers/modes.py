from cryptography._unsupported import refuse_others


class CBC:
    name = "CBC"

    def __init__(self, initialization_vector: bytes):
        self.initialization_vector = initialization_vector


class CTR:
    name = "CTR"

    def __init__(self, nonce: bytes):
        self.nonce = nonce


class GCM:
    name = "GCM"

    def __init__(self, initialization_vector: bytes, tag: bytes | None = None, min_tag_length: int = 16):
        if not 8 <= len(initialization_vector) <= 128:
            raise ValueError("initialization_vector must be between 8 and 128 bytes (64 and 1024 bits).")
        if min_tag_length < 4:
            raise ValueError("min_tag_length must be >= 4")
        self.initialization_vector, self.tag, self._min_tag_length = initialization_vector, tag, min_tag_length
        if tag is not None:
            self._check_tag(tag)

    def _check_tag(self, tag: bytes):
        if not self._min_tag_length <= len(tag) <= 16:
            raise ValueError(f"Authentication tag must have {self._min_tag_length} to 16 bytes.")


__getattr__ = refuse_others("use CBC, CTR or GCM")
