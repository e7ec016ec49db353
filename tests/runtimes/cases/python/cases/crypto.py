"""Hashes, signatures and random values."""

import base64
import hashlib
import hmac
import random
import secrets
import uuid


def derives_key_with_pbkdf2(message):
    return hashlib.pbkdf2_hmac("sha256", b"correct horse", b"salt of the user", 1000).hex()


def derives_long_key_with_many_rounds(message):
    return hashlib.pbkdf2_hmac("SHA1", bytearray(b"password"), b"salt", 2500, dklen=50).hex()


def derives_key_with_scrypt(message):
    return hashlib.scrypt(b"correct horse", salt=b"salt of the user", n=1024, r=8, p=1, dklen=32).hex()


def hashes_with_common_algorithms(message):
    algorithms = ["md5", "sha1", "sha256", "sha512", "sha3_256", "blake2b"]
    return {algorithm: hashlib.new(algorithm, b"order 1042").hexdigest() for algorithm in algorithms}


def verifies_webhook_signature(message):
    body = b'{"order": 1042}'
    received = base64.b64encode(hmac.digest(b"webhook-key", body, "sha256"))
    expected = hmac.new(b"webhook-key", body, hashlib.sha256).digest()
    return received, hmac.compare_digest(base64.b64decode(received), expected)


def creates_distinct_tokens(message):
    tokens = {secrets.token_urlsafe(24) for _ in range(20)}
    return len(tokens), sorted({len(token) for token in tokens})


def derives_idempotency_key(message):
    return uuid.uuid5(uuid.NAMESPACE_URL, "https://shop.example/orders/1042")


def creates_ordered_ids(message):
    ids = [uuid.uuid7() for _ in range(20)]
    return ids == sorted(ids), len(set(ids))


def samples_with_seed(message):
    generator = random.Random("customer 1042")
    return generator.sample(range(1000), 5), generator.random()
