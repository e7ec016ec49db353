"""Runs a Cloud Run function with Google's subscriber and its ten threads, and exits at the first error.

Usage: python worker.py FUNCTION_FOLDER SUBSCRIPTION
"""

import base64
import importlib
import os
import sys
import traceback

from cloudevents.http import CloudEvent
from google.cloud import pubsub_v1

folder, subscription = sys.argv[1:]
sys.path.insert(0, folder)
function = importlib.import_module("main").hello_pubsub


def handle(message):
    attributes = {
        "type": "google.cloud.pubsub.topic.v1.messagePublished",
        "source": subscription,
        "id": message.message_id,
    }
    try:
        function(CloudEvent(attributes, {"message": {"data": base64.b64encode(message.data).decode()}}))
    except Exception:
        traceback.print_exc()
        os._exit(1)
    message.ack()


pubsub_v1.SubscriberClient().subscribe(subscription, handle).result()
