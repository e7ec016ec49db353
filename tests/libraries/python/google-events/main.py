"""Checks the host's Pub/Sub event with Google's published types, which refuse unknown fields and invalid values."""

import json
from datetime import datetime

import functions_framework
from google.events.cloud.pubsub_v1 import MessagePublishedData

# The data, attributes and ordering key of each message that the test publishes.
MESSAGES = [(b"\x00\xff\xfe", {"city": "Zürich"}, "a"), (b"hello", {}, ""), (b"", {"body": "none"}, "")]


@functions_framework.cloud_event
def job(event):
    parsed = MessagePublishedData.from_json(json.dumps(event.data))
    message = parsed.message

    assert (message.data, dict(message.attributes), message.ordering_key) in MESSAGES, event
    assert message.message_id == event["id"], event
    assert message.publish_time == datetime.fromisoformat(event["time"]), event
    assert parsed.subscription == "projects/acme-shop/subscriptions/jobs", event
    assert event["source"] == "//pubsub.googleapis.com/projects/acme-shop/topics/orders", event
