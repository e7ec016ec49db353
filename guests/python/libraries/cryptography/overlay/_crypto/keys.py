"""Keys with the names and methods that they have in the package cryptography.

The host signs and verifies. It answers "invalid" also if it doesn't support a key or an algorithm. That would be a
wrong result for a valid token, so these classes check first, and raise `UnsupportedAlgorithm`. They raise it when a key
is used, and not when it is loaded: one unsupported key in a provider's key set (JWKS) must not make the others
unusable.
"""

from dataclasses import dataclass

from componentize_py_types import Err
from wit_world.imports import signatures

from . import der

# The build copies this package into PyJWT and into google-auth. Each copy refuses a token with its library's own error.
if __name__.startswith("jwt."):
    from jwt.exceptions import DecodeError
else:
    DecodeError = ValueError

#: The most data that one call to the host may have. The host ends an instance that passes more.
MAX_DATA_BYTES = 256 * 1024
TOO_LARGE = f"a handler can't sign or verify a token of more than {MAX_DATA_BYTES // 1024} KiB"

#: The limits of the host's library.
MIN_RSA_BITS, MAX_RSA_BITS, MAX_EXPONENT_BITS = 2048, 8192, 33

SUPPORTED = "use RS256 to RS512, PS256 to PS512, ES256 with the curve P-256, or ES384 with P-384"


class InvalidSignature(Exception):
    pass


class UnsupportedAlgorithm(Exception):
    pass


def _sign(algorithm: str, private_key: bytes, public_key: bytes, data: bytes) -> bytes:
    if len(data) > MAX_DATA_BYTES:
        raise UnsupportedAlgorithm(TOO_LARGE)
    try:
        return signatures.sign(signatures.Algorithm[algorithm], private_key, public_key, data)
    except Err as error:
        raise ValueError(f"can't sign with {algorithm}: {error.value}") from None


def _verify(algorithm: str, public_key: bytes, data: bytes, signature: bytes):
    # Anybody can send an oversized token, so we raise an error that the handler's `except InvalidTokenError` catches.
    if len(data) > MAX_DATA_BYTES:
        raise DecodeError(TOO_LARGE)
    if len(signature) > MAX_DATA_BYTES:
        raise InvalidSignature
    if not signatures.verify(signatures.Algorithm[algorithm], public_key, data, signature):
        raise InvalidSignature


class PKCS1v15:
    pass


@dataclass
class PSS:
    mgf: object
    salt_length: int


@dataclass
class RSAPublicNumbers:
    e: int
    n: int

    def public_key(self, backend=None):
        if not 3 <= self.e < self.n or self.e % 2 == 0:
            raise ValueError("the RSA key has an invalid exponent")
        return RSAPublicKey(self)


@dataclass(repr=False)
class RSAPrivateNumbers:
    p: int
    q: int
    d: int
    dmp1: int
    dmq1: int
    iqmp: int
    public_numbers: RSAPublicNumbers

    def private_key(self, backend=None):
        # The host checks the rest when it signs.
        if self.p * self.q != self.public_numbers.n or max(self.d, self.dmp1, self.dmq1, self.iqmp) > self.p * self.q:
            raise ValueError("the numbers of the RSA key don't belong together")
        return RSAPrivateKey(self)


class RSAPublicKey:
    def __init__(self, numbers: RSAPublicNumbers):
        self._numbers, self.key_size = numbers, numbers.n.bit_length()

    def __eq__(self, other):
        return isinstance(other, RSAPublicKey) and self._numbers == other._numbers

    def __hash__(self):
        return hash(self._numbers.n)

    def public_numbers(self):
        return self._numbers

    def verify(self, signature: bytes, data: bytes, padding, algorithm):
        key = der.encode_integers(self._numbers.n, self._numbers.e)
        _verify(self._algorithm(padding, algorithm), key, data, signature)

    def _algorithm(self, padding, hash) -> str:
        """Returns the host's name for RSA with this padding and hash, such as "RS256"."""
        if not MIN_RSA_BITS <= self.key_size <= MAX_RSA_BITS:
            raise UnsupportedAlgorithm(f"a handler can't use an RSA key of {self.key_size} bits; use 2048 to 4096")
        if self._numbers.e.bit_length() > MAX_EXPONENT_BITS:
            raise UnsupportedAlgorithm("a handler can't use an RSA key with such a large exponent; use 65537")

        if isinstance(padding, PKCS1v15):
            return f"RS{hash.digest_size * 8}"
        if padding.salt_length == hash.digest_size and padding.mgf.algorithm.name == hash.name:
            return f"PS{hash.digest_size * 8}"
        raise UnsupportedAlgorithm(f"a handler can't use this padding; {SUPPORTED}")


class RSAPrivateKey:
    def __init__(self, numbers: RSAPrivateNumbers):
        self._numbers, self._public_key = numbers, numbers.public_numbers.public_key()
        self.key_size = self._public_key.key_size

    def private_numbers(self):
        return self._numbers

    def public_key(self):
        return self._public_key

    def sign(self, data: bytes, padding, algorithm) -> bytes:
        it, public = self._numbers, self._numbers.public_numbers
        # The first number is the version of the format, PKCS #1.
        key = der.encode_integers(0, public.n, public.e, it.d, it.p, it.q, it.dmp1, it.dmq1, it.iqmp)
        return _sign(self._public_key._algorithm(padding, algorithm), key, b"", data)


class EllipticCurve:
    name: str
    key_size: int

    def _encode(self, *numbers: int) -> bytes:
        if max(numbers).bit_length() > self.key_size:
            raise ValueError(f"a number is too large for the curve {self.name}")
        return b"".join(number.to_bytes((self.key_size + 7) // 8, "big") for number in numbers)

    def _algorithm(self, hash_bits: int) -> str:
        """Returns the host's name for ECDSA with this hash. That name implies a curve, so this curve must match."""
        if (self.name, hash_bits) not in [("secp256r1", 256), ("secp384r1", 384)]:
            raise UnsupportedAlgorithm(f"a handler can't use the curve {self.name} with SHA-{hash_bits}; {SUPPORTED}")
        return f"ES{hash_bits}"


class SECP256R1(EllipticCurve):
    name, key_size = "secp256r1", 256


class SECP384R1(EllipticCurve):
    name, key_size = "secp384r1", 384


class SECP521R1(EllipticCurve):
    name, key_size = "secp521r1", 521


class SECP256K1(EllipticCurve):
    name, key_size = "secp256k1", 256


@dataclass
class EllipticCurvePublicNumbers:
    x: int
    y: int
    curve: EllipticCurve

    def public_key(self, backend=None):
        return EllipticCurvePublicKey(self)


@dataclass(repr=False)
class EllipticCurvePrivateNumbers:
    private_value: int
    public_numbers: EllipticCurvePublicNumbers

    def private_key(self, backend=None):
        return EllipticCurvePrivateKey(self)


class EllipticCurvePublicKey:
    def __init__(self, numbers: EllipticCurvePublicNumbers):
        self._numbers, self.curve, self.key_size = numbers, numbers.curve, numbers.curve.key_size
        # The first byte says that both coordinates follow. The host checks that the point is on the curve.
        self._point = b"\x04" + self.curve._encode(numbers.x, numbers.y)

    def __eq__(self, other):
        is_same_curve = isinstance(other, EllipticCurvePublicKey) and self.curve.name == other.curve.name
        return is_same_curve and self._point == other._point

    def __hash__(self):
        return hash(self._point)

    def public_numbers(self):
        return self._numbers

    def verify(self, signature: bytes, data: bytes, signature_algorithm):
        algorithm = self.curve._algorithm(signature_algorithm.algorithm.digest_size * 8)
        _verify(algorithm, self._point, data, self.curve._encode(*decode_dss_signature(signature)))


class EllipticCurvePrivateKey:
    def __init__(self, numbers: EllipticCurvePrivateNumbers):
        self._numbers, self._public_key = numbers, numbers.public_numbers.public_key()
        self.curve, self.key_size = self._public_key.curve, self._public_key.key_size

    def private_numbers(self):
        return self._numbers

    def public_key(self):
        # PyJWT can also verify with a private key, by taking its public part from here. We sign something first,
        # because that makes the host check that the public part belongs to the private one.
        self._sign(b"", self.key_size)
        return self._public_key

    def sign(self, data: bytes, signature_algorithm) -> bytes:
        signature = self._sign(data, signature_algorithm.algorithm.digest_size * 8)
        half = len(signature) // 2
        return encode_dss_signature(int.from_bytes(signature[:half], "big"), int.from_bytes(signature[half:], "big"))

    def _sign(self, data: bytes, hash_bits: int) -> bytes:
        private_key = self.curve._encode(self._numbers.private_value)
        return _sign(self.curve._algorithm(hash_bits), private_key, self._public_key._point, data)


def encode_dss_signature(r: int, s: int) -> bytes:
    return der.encode_integers(r, s)


def decode_dss_signature(signature: bytes) -> list[int]:
    return der.read_integers(signature, 2)


class _EdwardsKey:
    @classmethod
    def from_public_bytes(cls, _data: bytes):
        return cls()

    def _refuse(*_arguments, **_options):
        raise UnsupportedAlgorithm(f"a handler can't use EdDSA; {SUPPORTED}")

    from_private_bytes = public_bytes = verify = _refuse


class Ed25519PrivateKey(_EdwardsKey):
    pass


class Ed25519PublicKey(_EdwardsKey):
    pass


class Ed448PrivateKey(_EdwardsKey):
    pass


class Ed448PublicKey(_EdwardsKey):
    pass
