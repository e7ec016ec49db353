"""Sends and reads with pika, a client of AMQP 0-9-1. Its channel is in `channel`."""

import datetime
import itertools

TIME = datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc)
HEADERS = {
    "text": "blå",
    "empty": "",
    "long": "x" * 5000,
    "looks false": "false",
    "integer": -7,
    "large": 2**40,
    "false": False,
    "null": None,
    "bytes": b"\xff\x00",
    "time": TIME,
    "x-text": "a",
    "x-table": {"a": [1, "b", None], "at": TIME},
    "x-array": [True],
}
PROPERTIES = {
    "content_type": "a/b",
    "content_encoding": "gzip",
    "correlation_id": "c-1",
    "reply_to": "answers/é",
    "type": "order",
    "app_id": "shop",
    "priority": 3,
}
MESSAGES = [
    (pika.BasicProperties(headers=HEADERS, message_id="m-1", **PROPERTIES), bytes(range(256))),
    (pika.BasicProperties(), b""),
]


def describe(properties, body):
    parts = {f"({name})": getattr(properties, name) for name in PROPERTIES}
    parts.update({"(body)": body, **(properties.headers or {})})
    return [(name, json.dumps(it, sort_keys=True, default=repr)) for name, it in parts.items()]


def send(queue):
    for properties, body in MESSAGES:
        channel.basic_publish("", queue, body, properties)
    return [describe(*message) for message in MESSAGES]


def read(queue, count):
    deliveries = itertools.islice(channel.consume(queue, inactivity_timeout=60), count)
    return [describe(properties, body) for _, properties, body in deliveries]
