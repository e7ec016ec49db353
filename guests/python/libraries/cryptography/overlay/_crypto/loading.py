"""Reads keys. PyJWT tries one function after another, and takes ValueError to mean "this is another kind of key"."""

import base64
import re

from . import der, keys
from .der import BIT_STRING, INTEGER, MALFORMED, NULL, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE

_PEM_BLOCK = re.compile(rb"-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END \1-----", re.DOTALL)

# The object identifiers of RFC 3279 and RFC 5480.
_RSA = bytes.fromhex("2a864886f70d010101")
_ELLIPTIC_CURVE = bytes.fromhex("2a8648ce3d0201")
_CURVES = {
    bytes.fromhex("2a8648ce3d030107"): keys.SECP256R1,
    bytes.fromhex("2b81040022"): keys.SECP384R1,
}

#: The tags of the optional parts of a private key on a curve.
_CURVE_TAG, _POINT_TAG = 0xA0, 0xA1


def load_pem_public_key(data: bytes, backend=None):
    # Only the first block counts, as in cryptography.
    label, body = _blocks(data)[0]
    if label == b"RSA PUBLIC KEY":
        return _rsa_public_key(_decode(body))
    if label != b"PUBLIC KEY":
        raise ValueError("found no public key in PEM")

    [sequence] = der.read(_decode(body), SEQUENCE)
    algorithm, bits = der.read(sequence, SEQUENCE, BIT_STRING)
    curve, key = _curve_of(algorithm), der.read_bits(bits)
    return _point(key, curve).public_key() if curve else _rsa_public_key(key)


def load_pem_private_key(data: bytes, password=None, backend=None):
    # `openssl ecparam` writes another block before the key.
    blocks = [(label, body) for label, body in _blocks(data) if label.endswith(b"PRIVATE KEY")]
    if not blocks:
        raise ValueError("found no private key in PEM")

    label, body = blocks[0]
    if label == b"ENCRYPTED PRIVATE KEY" or b"Proc-Type:" in body:
        raise TypeError("the private key is encrypted; decrypt it, and keep it in a secret")
    if label == b"RSA PRIVATE KEY":
        return _rsa_private_key(_decode(body))
    if label == b"EC PRIVATE KEY":
        return _curve_private_key(_decode(body), None)
    if label != b"PRIVATE KEY":
        raise ValueError(f"can't read a key in the format {label.decode()}")

    # PKCS #8 puts the name of the algorithm before one of the formats above.
    [sequence] = der.read(_decode(body), SEQUENCE)
    version, algorithm, key = der.read(sequence, INTEGER, SEQUENCE, OCTET_STRING)
    if version != b"\0":
        raise ValueError(MALFORMED)
    curve = _curve_of(algorithm)
    return _curve_private_key(key, curve) if curve else _rsa_private_key(key)


def load_der_public_key(data: bytes, backend=None):
    """Raises ValueError unless the data looks like a public key. It doesn't load the key.

    PyJWT calls this and the next function only to refuse a public key as the secret of an HMAC, because anybody could
    sign with such a secret. So both functions must recognize keys of every algorithm, and check only the structure.
    """
    if _shape(data) not in ([SEQUENCE, BIT_STRING], [INTEGER, INTEGER]):
        raise ValueError("found no public key in DER")


def load_der_x509_certificate(data: bytes, backend=None):
    if _shape(data) != [SEQUENCE, SEQUENCE, BIT_STRING]:
        raise ValueError("found no certificate in DER")


def _shape(data: bytes) -> list[int]:
    """Returns the tags in the sequence that the data starts with."""
    tag, content, _ = der.read_first(data)
    return [tag for tag, _ in der.read_all(content)] if tag == SEQUENCE else []


def _blocks(data: bytes) -> list[tuple[bytes, bytes]]:
    """Returns the label and the body of each block of PEM. Other text may surround them, but no broken block."""
    blocks = _PEM_BLOCK.findall(data)
    if not blocks or b"--" in _PEM_BLOCK.sub(b"", data) or b"------" in data:
        raise ValueError("the key isn't valid PEM")
    return blocks


def _decode(body: bytes) -> bytes:
    text = b"".join(body.split())
    data = base64.b64decode(text)
    # `b64decode` skips invalid characters, so we check that encoding gives the same text again. We also refuse an empty
    # line, because in PEM that would turn the text before it into headers.
    if base64.b64encode(data) != text or re.search(rb"\n\n|\r\n\r\n", body.lstrip()):
        raise ValueError(MALFORMED)
    return data


def _curve_of(algorithm: bytes) -> keys.EllipticCurve | None:
    """Returns the curve that a key's algorithm identifier names, or None for RSA."""
    elements = der.read_all(algorithm)
    if elements == [(OBJECT_IDENTIFIER, _RSA), (NULL, b"")]:
        return None
    if elements[:1] == [(OBJECT_IDENTIFIER, _ELLIPTIC_CURVE)]:
        return _named_curve(elements[1:])
    raise keys.UnsupportedAlgorithm(f"a handler can't use this kind of key; {keys.SUPPORTED}")


def _named_curve(elements: list[tuple[int, bytes]]) -> keys.EllipticCurve:
    for identifier, curve in _CURVES.items():
        if elements == [(OBJECT_IDENTIFIER, identifier)]:
            return curve()
    raise keys.UnsupportedAlgorithm(f"a handler can't use this key's curve; {keys.SUPPORTED}")


def _rsa_public_key(data: bytes):
    n, e = der.read_integers(data, 2)
    return keys.RSAPublicNumbers(e, n).public_key()


def _rsa_private_key(data: bytes):
    version, n, e, d, p, q, dmp1, dmq1, iqmp = der.read_integers(data, 9)
    if version != 0:
        raise ValueError(MALFORMED)
    return keys.RSAPrivateNumbers(p, q, d, dmp1, dmq1, iqmp, keys.RSAPublicNumbers(e, n)).private_key()


def _point(data: bytes, curve: keys.EllipticCurve) -> keys.EllipticCurvePublicNumbers:
    size = curve.key_size // 8
    if data[:1] in (b"\x02", b"\x03"):
        raise keys.UnsupportedAlgorithm(
            "a handler can't use a compressed key; run `openssl ec -conv_form uncompressed`"
        )
    if data[:1] != b"\x04" or len(data) != 1 + 2 * size:
        raise ValueError(MALFORMED)
    x, y = data[1 : 1 + size], data[1 + size :]
    return keys.EllipticCurvePublicNumbers(int.from_bytes(x, "big"), int.from_bytes(y, "big"), curve)


def _curve_private_key(data: bytes, curve: keys.EllipticCurve | None):
    """Reads the format of RFC 5915. `curve` is the one that the enclosing format has named, if any."""
    [sequence] = der.read(data, SEQUENCE)
    elements = der.read_all(sequence)
    parts = dict(elements)
    # The parts come in this order, and each at most once.
    expected_tags = [INTEGER, OCTET_STRING, *(tag for tag in (_CURVE_TAG, _POINT_TAG) if tag in parts)]
    if [tag for tag, _ in elements] != expected_tags or parts[INTEGER] != b"\x01":
        raise ValueError(MALFORMED)

    own_curve = _named_curve(der.read_all(parts[_CURVE_TAG])) if _CURVE_TAG in parts else None
    curve = curve or own_curve
    if not curve or (own_curve or curve).name != curve.name or len(parts[OCTET_STRING]) != curve.key_size // 8:
        raise ValueError(MALFORMED)
    if _POINT_TAG not in parts:
        raise keys.UnsupportedAlgorithm("a handler can't use a private key that lacks its public part; use a JWK")

    [bits] = der.read(parts[_POINT_TAG], BIT_STRING)
    point = _point(der.read_bits(bits), curve)
    return keys.EllipticCurvePrivateNumbers(int.from_bytes(parts[OCTET_STRING], "big"), point).private_key()
