"""Sends and reads with redis-py. The first argument is the server's URL."""

import json
import sys

import redis

client = redis.Redis.from_url(sys.argv[1])
# The client would make a dictionary of each entry, and so hide repeated names.
client.set_response_callback("XREVRANGE", lambda reply, **_: reply)

ENTRIES = [
    [(b"body", b'{"id": 7}'), (b"content-type", b"a/b"), (b"text", "blå".encode()), (b"", b"no name")],
    [(b"id", b"7"), (b"quantity", b"2"), (b"empty", b"")],
    [(b"data", b"\x00\xff\xfe"), (b"\xff\x00", b"binary name"), (b"body", b"\x80")],
    [(b"twice", b"1"), (b"body", b"first"), (b"twice", b"2"), (b"body", b"second")],
    [(b"body", b"")],
]


def describe(fields):
    return [(name.decode(errors="backslashreplace"), repr(value)) for name, value in fields]


def send(stream):
    for fields in ENTRIES:
        client.execute_command("XADD", stream, "*", *(text for field in fields for text in field))
    return [describe(fields) for fields in ENTRIES]


def read(stream, count):
    newest = client.xrevrange(stream, count=count)
    return [describe(zip(texts[::2], texts[1::2], strict=True)) for _, texts in newest]


print(json.dumps(send(sys.argv[2]) if len(sys.argv) == 3 else read(sys.argv[2], int(sys.argv[3]))))
