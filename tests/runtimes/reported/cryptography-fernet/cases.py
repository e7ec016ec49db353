"""Encrypts and decrypts fields with Fernet and AES."""

import base64

from cryptography.exceptions import InvalidKey, InvalidSignature, InvalidTag
from cryptography.fernet import Fernet, InvalidToken, MultiFernet
from cryptography.hazmat.backends import default_backend
from cryptography.hazmat.primitives import hashes, hmac, padding
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.hazmat.primitives.kdf.pbkdf2 import PBKDF2HMAC
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt

KEY, IV = bytes(range(32)), bytes([255] * 16)
DATA = b"The quick brown fox jumps over the lazy dog, twice"


def _attempt(action):
    try:
        return action()
    except (InvalidKey, InvalidSignature, InvalidTag, InvalidToken, ValueError) as error:
        return type(error).__name__


def _convert_in_parts(context, data):
    return [context.update(data[:5]), context.update(data[5:32]), context.update(data[32:]), context.finalize()]


def encrypts_and_decrypts(message):
    fernet = Fernet(Fernet.generate_key())
    return fernet.decrypt(fernet.encrypt(b"account 1042"))


def decrypts_stored_token(message):
    key = base64.urlsafe_b64encode(bytes(range(32)))
    token = "gAAAAABpVbkAKiT5VLsrWjFUG_860Uugp6M12z5JAJrOT7SM37r2Orgkg0olUk3qWz5d8xAxrsVBos5Vlsri-Mh0cAWB6JEWFw=="
    return Fernet(key).decrypt(token)


def decrypts_published_token(message):
    """The vector of Fernet's specification."""
    fernet = Fernet("cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=")
    token = "gAAAAAAdwJ6wAAECAwQFBgcICQoLDA0ODy021cpGVWKZ_eEwCGM4BLLF_5CV9dOPmrhuVUPgJobwOz7JcbmrR64jVmpU4IwqDA=="
    created = fernet.extract_timestamp(token)
    return created, [
        _attempt(lambda age=age: fernet.decrypt_at_time(token, 60, created + age)) for age in (-61, 60, 61)
    ]


def rejects_changed_tokens(message):
    fernet = Fernet(Fernet.generate_key())
    token = fernet.encrypt(DATA)
    changed = [token[:30] + token[34:], token[:20], b"", Fernet(Fernet.generate_key()).encrypt(DATA)]
    return [_attempt(lambda token=token: fernet.decrypt(token)) for token in changed]


def rotates_key(message):
    old, new = Fernet(Fernet.generate_key()), Fernet(Fernet.generate_key())
    token = MultiFernet([new, old]).rotate(old.encrypt_at_time(DATA, 1000))
    return new.decrypt(token), new.extract_timestamp(token)


def encrypts_with_cbc_and_ctr(message):
    padded = b"".join(_convert_in_parts(padding.PKCS7(128).padder(), DATA))
    results = [_convert_in_parts(padding.PKCS7(128).unpadder(), padded)]
    for mode in [modes.CBC(IV), modes.CTR(IV)]:
        cipher = Cipher(algorithms.AES(KEY), mode, backend=default_backend())
        encrypted = _convert_in_parts(cipher.encryptor(), padded)
        results += [encrypted, _convert_in_parts(cipher.decryptor(), b"".join(encrypted))]
        results.append(_attempt(lambda cipher=cipher: _convert_in_parts(cipher.encryptor(), DATA)))
    return results


def encrypts_with_gcm(message):
    aes = AESGCM(KEY)
    encrypted = aes.encrypt(IV, DATA * 6000, b"order 7")
    opened = [_attempt(lambda data=data: aes.decrypt(IV, encrypted, data)[-20:]) for data in (b"order 7", None)]
    return encrypted[-40:], opened


def derives_keys(message):
    def functions():
        return [
            PBKDF2HMAC(hashes.SHA256(), 32, IV, 1500),
            Scrypt(IV, 32, 16, 8, 2),
            HKDF(hashes.SHA512(), 70, None, IV),
        ]

    return [it.derive(DATA) for it in functions()], [_attempt(lambda it=it: it.verify(DATA, KEY)) for it in functions()]


def checks_hmac(message):
    signer = hmac.HMAC(KEY, hashes.SHA256())
    signer.update(DATA)
    return signer.copy().finalize(), _attempt(lambda: signer.verify(KEY))
