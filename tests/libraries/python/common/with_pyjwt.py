"""Checks that PyJWT signs and verifies with RSA and ECDSA in a handler.

The reference tokens in keys.json were signed outside the sandbox, by PyJWT with the real package `cryptography`. The
keys are only for this test.
"""

import base64
import hmac
import json
import os
from pathlib import Path

import jwt
from jwt.utils import base64url_decode, base64url_encode

CLAIMS = {"sub": "orders"}


def run(raises):
    keys = json.loads(Path("keys.json").read_text())
    for name in ["rsa", "p256", "p384"]:
        sign_and_verify(keys[name], raises)
    fetch_keys(keys)
    refuse_other_keys(keys, raises)
    refuse_public_keys_as_secrets(keys, raises)

    # These tokens are valid, but a handler doesn't support their keys. The error must say that, and not claim that the
    # signature is invalid.
    for name, reason in [("rsa1024", "1024 bits"), ("p521", "secp521r1"), ("ed25519", "EdDSA")]:
        [token] = keys[name]["tokens"].values()
        with raises(jwt.algorithms.UnsupportedAlgorithm, reason):
            jwt.decode(token, jwt.PyJWK(keys[name]["jwk"]))
    # The host does the cryptography, and would end the instance on an input this large. So it must be refused earlier.
    with raises(jwt.algorithms.UnsupportedAlgorithm, "256 KiB"):
        jwt.encode({"sub": "x" * 200_000}, keys["rsa"]["private"][0], "RS256")
    header, _, signature = keys["rsa"]["tokens"]["RS256"].split(".")
    with raises(jwt.DecodeError, "256 KiB"):
        jwt.decode(f"{header}.{'A' * 300_000}.{signature}", keys["rsa"]["public"][0], ["RS256"])

    # Loading a key twice must give equal objects, so the set has only three.
    assert len({jwt.PyJWK(keys[name]["jwk"]).key for name in ["rsa", "p256", "p384"] * 2}) == 3


def sign_and_verify(key, raises):
    for algorithm, real_token in key["tokens"].items():
        own_tokens = [jwt.encode(CLAIMS, private, algorithm, {"kid": key["jwk"]["kid"]}) for private in key["private"]]
        # Only the RS algorithms always give the same token. The others use random numbers.
        assert not algorithm.startswith("RS") or set(own_tokens) == {real_token}

        for public in [*key["public"], jwt.PyJWK(key["jwk"], algorithm)]:
            for token in [real_token, *own_tokens]:
                assert jwt.decode(token, public, [algorithm]) == CLAIMS

            header, claims, signature = real_token.split(".")
            longer = base64url_encode(b"\0" + base64url_decode(signature)).decode()
            for forged in [f"{header}.e30.{signature}", f"{header}.{claims}.", f"{header}.{claims}.{longer}"]:
                with raises(jwt.InvalidSignatureError):
                    jwt.decode(forged, public, [algorithm])


def fetch_keys(keys):
    """Fetches a key set over HTTP. The set also has unsupported keys, which must not break the others."""
    key_set = json.dumps({"keys": [key["jwk"] for key in keys.values()]})
    client = jwt.PyJWKClient(
        f"{os.environ['HTTPBIN_URL']}/base64/{base64.urlsafe_b64encode(key_set.encode()).decode()}"
    )
    for token in [keys["rsa"]["tokens"]["RS256"], keys["p384"]["tokens"]["ES384"]]:
        assert jwt.decode(token, client.get_signing_key_from_jwt(token)) == CLAIMS


def refuse_other_keys(keys, raises):
    for signer, algorithm, verifier in [("p256", "ES256", "p384"), ("p256", "ES256", "rsa"), ("rsa", "RS256", "p256")]:
        with raises(jwt.InvalidKeyError):
            jwt.decode(keys[signer]["tokens"][algorithm], keys[verifier]["public"][0], [algorithm])

    # A private key whose two parts don't belong together.
    mixed = jwt.PyJWK(keys["p256"]["jwk"] | {"d": base64url_encode(b"\1" * 32).decode()})
    with raises(ValueError, "invalid key"):
        jwt.decode(keys["p256"]["tokens"]["ES256"], mixed)


def refuse_public_keys_as_secrets(keys, raises):
    """A public key must be refused as an HMAC secret, because anybody who knows it could forge tokens."""
    signed = base64url_encode(b'{"alg":"HS256"}') + b".e30"
    for pem in [pem for key in keys.values() for pem in key["public"]] + [keys["rsa"]["certificate"]]:
        for secret in [pem.encode(), base64.b64decode(pem.split("-----")[2])]:
            with raises(jwt.InvalidKeyError, "asymmetric key"):
                jwt.decode(signed + b"." + base64url_encode(hmac.digest(secret, signed, "sha256")), secret, ["HS256"])
