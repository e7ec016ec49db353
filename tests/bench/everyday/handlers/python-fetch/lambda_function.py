import json
import os

from pumphouse import fetch

URL = os.environ["SERVICE_URL"] + "/orders"
HEADERS = {"authorization": "Bearer " + os.environ["SERVICE_TOKEN"]}


def lambda_handler(event, context):
    for record in event["Records"]:
        order = json.loads(record["body"])
        cents = order["shipping"] + sum(item["quantity"] * item["cents"] for item in order["items"])

        response = fetch(URL, headers=HEADERS, json={"id": order["id"], "cents": cents}, timeout=5)
        response.raise_for_status()
        if not response.json()["accepted"]:
            raise RuntimeError(f"the service refused order {order['id']}")
