"""Changes that PyMySQL needs in a handler."""

import binascii
import os

from ...platform import tls

SHA1_BYTES = 20

#: Added to a certificate error. That error is common: MySQL's clients use TLS whenever the server offers it, and the
#: certificate that MySQL generates doesn't name the server, so the host can't verify it.
TLS_ADVICE = "; to connect without TLS, pass `ssl_disabled=True`"


def patch_pymysql(connections):
    log_in = connections.Connection._request_authentication

    def log_in_or_advise(self):
        try:
            log_in(self)
        except tls.SSLCertVerificationError as error:
            error.strerror += TLS_ADVICE
            raise

    connections.Connection._request_authentication = log_in_or_advise


def patch_auth(auth):
    """Encrypts the password in plain Python.

    Without TLS, MySQL 8 wants the password encrypted with RSA. PyMySQL would use the native package cryptography for
    that.
    """

    def sha1(data: bytes) -> bytes:
        return auth.hashlib.sha1(data).digest()

    def mask(data: bytes, seed: bytes) -> bytes:
        blocks = [sha1(seed + index.to_bytes(4)) for index in range(len(data) // SHA1_BYTES + 1)]
        return bytes(a ^ b for a, b in zip(data, b"".join(blocks), strict=False))

    def encrypt(password: bytes, salt: bytes, public_key: bytes) -> bytes:
        """RSA with OAEP, as in section 7.1.1 of RFC 8017."""
        modulus, exponent = read_public_key(public_key)
        size = (modulus.bit_length() + 7) // 8
        message = auth._xor_password(password + b"\0", salt)
        padding = size - len(message) - 2 * SHA1_BYTES - 2
        if padding < 0:
            raise ValueError("the password is too long for the server's key; use TLS")

        seed = os.urandom(SHA1_BYTES)
        block = mask(sha1(b"") + bytes(padding) + b"\1" + message, seed)
        return pow(int.from_bytes(mask(seed, block) + block), exponent, modulus).to_bytes(size)

    auth.sha2_rsa_encrypt = encrypt


def read_public_key(pem: bytes) -> list[int]:
    """Returns the modulus and the exponent."""
    [info] = split_der(binascii.a2b_base64(pem.split(b"-----")[2]))
    _algorithm, bits = split_der(info)
    [numbers] = split_der(bits[1:])
    return [int.from_bytes(number) for number in split_der(numbers)]


def split_der(data: bytes) -> list[bytes]:
    """Returns the content of each element in DER, the binary format of keys.

    ../cryptography has a fuller reader. But every handler loads this file, so importing that would enlarge them all.
    """
    contents = []
    while data:
        start, length = 2, data[1]
        if length >= 0x80:
            start += length - 0x80
            length = int.from_bytes(data[2:start])
        contents.append(data[start : start + length])
        data = data[start + length :]
    return contents
