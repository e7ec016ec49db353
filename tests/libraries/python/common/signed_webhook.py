"""Sends each message to a webhook, with a signature in the form of https://www.standardwebhooks.com.

The function needs the variable WEBHOOK_URL, and the secret WEBHOOK_SECRET in base64.
"""

import base64
import hmac
import logging
import os
import time

import requests

URL = os.environ["WEBHOOK_URL"]
SECRET = base64.b64decode(os.environ["WEBHOOK_SECRET"].removeprefix("whsec_"))

session = requests.Session()


def lambda_handler(event, context):
    failures = []
    for message in event["Records"]:
        try:
            send(message["messageId"], message["body"])
        except requests.RequestException as error:
            logging.warning("the webhook failed: %s", error)
            failures.append({"itemIdentifier": message["messageId"]})
    return {"batchItemFailures": failures}


def send(id: str, body: str) -> requests.Response:
    # The ID stays the same when a message is delivered again, so the receiver can ignore repetitions.
    timestamp = str(int(time.time()))
    signature = hmac.digest(SECRET, f"{id}.{timestamp}.{body}".encode(), "sha256")
    headers = {
        "content-type": "application/json",
        "webhook-id": id,
        "webhook-timestamp": timestamp,
        "webhook-signature": f"v1,{base64.b64encode(signature).decode()}",
    }

    response = session.post(URL, data=body.encode(), headers=headers, timeout=10)
    response.raise_for_status()
    return response
