"""AES in the modes CBC, CTR and GCM."""

import hmac

from cryptography.exceptions import AlreadyFinalized, AlreadyUpdated, InvalidTag, NotYetFinalized
from pumphouse_runtime.platform.crypto import Aes

from . import algorithms, modes


class Cipher:
    def __init__(self, algorithm: algorithms.AES, mode, backend=None):
        iv = mode.nonce if isinstance(mode, modes.CTR) else mode.initialization_vector
        if not isinstance(mode, modes.GCM) and len(iv) != 16:
            raise ValueError(f"Invalid IV size ({len(iv)}) for {mode.name}.")
        self.algorithm, self.mode, self._iv = algorithm, mode, iv

    def encryptor(self):
        if isinstance(self.mode, modes.GCM) and self.mode.tag is not None:
            raise ValueError("Authentication tag must be None when encrypting.")
        return (AEADEncryptionContext if isinstance(self.mode, modes.GCM) else CipherContext)(self, is_encrypting=True)

    def decryptor(self):
        return (AEADDecryptionContext if isinstance(self.mode, modes.GCM) else CipherContext)(self, is_encrypting=False)


class CipherContext:
    def __init__(self, cipher: Cipher, is_encrypting: bool):
        self._mode = cipher.mode
        # We copy the key and the IV, because careful callers wipe a `bytearray` with a key as soon as they can.
        self._settings = cipher.mode.name, is_encrypting, bytes(cipher.algorithm.key), bytes(cipher._iv)
        self._aes = Aes(*self._settings)
        self._has_data = False
        #: The result of `Aes.finish`, which is the authentication tag in GCM. None until `finalize` has run.
        self._computed_tag = None

    def _check_open(self):
        if self._computed_tag is not None:
            raise AlreadyFinalized("Context was already finalized.")

    def update(self, data: bytes) -> bytes:
        self._check_open()
        self._has_data = True
        return self._aes.update(data)

    def finalize(self) -> bytes:
        self._check_open()
        self._computed_tag = self._aes.finish()
        return b""


class AEADCipherContext(CipherContext):
    _associated = b""

    def authenticate_additional_data(self, data: bytes):
        self._check_open()
        if self._has_data:
            raise AlreadyUpdated("Update has been called on this context.")
        self._associated += data
        self._aes = Aes(*self._settings, self._associated)


class AEADEncryptionContext(AEADCipherContext):
    @property
    def tag(self) -> bytes:
        if self._computed_tag is None:
            raise NotYetFinalized("You must finalize encryption before getting the tag.")
        return self._computed_tag


class AEADDecryptionContext(AEADCipherContext):
    def finalize(self) -> bytes:
        if self._mode.tag is None:
            raise ValueError("Authentication tag must be provided when decrypting.")
        return self._finalize(self._mode.tag)

    def finalize_with_tag(self, tag: bytes) -> bytes:
        if self._mode.tag is not None:
            raise ValueError("Authentication tag must be provided only once.")
        return self._finalize(tag)

    def _finalize(self, tag: bytes) -> bytes:
        self._mode._check_tag(tag)
        super().finalize()
        if not hmac.compare_digest(self._computed_tag[: len(tag)], tag):
            raise InvalidTag
        return b""
