"""Sends and reads with pgmq's own client, which is in `client`."""

HEADERS = {
    "text": "blå",
    "empty": "",
    "": "no name",
    "looks true": "true",
    "looks like JSON": "[1]",
    "integer": 2**70,
    "long": 10**150,
    "fraction": -1.5,
    "false": False,
    "null": None,
    "object": {"a": [1, None]},
    "array": [],
    "content-type": "a/b",
    "x-pgmq-group": "key",
}
MESSAGES = [
    ({"name": "Zoë", "id": 2**70, "list": [True, None, 0.1]}, HEADERS),
    ("text", {"x-pgmq-group": 7, "content-type": None}),
    ("", None),
    (None, None),
]


def describe(body, headers):
    parts = {"(body)": body, **(headers or {})}
    return [(name, json.dumps(value, sort_keys=True)) for name, value in parts.items()]


def send(queue):
    for body, headers in MESSAGES:
        client.send(queue, body, headers=headers)
    # The client turns None into JSON's null. A body that is SQL's NULL needs a direct call.
    with client.pool.connection() as connection:
        connection.execute("SELECT pgmq.send(%s, NULL::jsonb)", [queue])
    return [describe(*message) for message in MESSAGES + [(None, None)]]


def read(queue, count):
    return [describe(it.message, it.headers) for it in client.read(queue, qty=count)]
