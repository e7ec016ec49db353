"""A Cloud Run function for Pub/Sub. It copies an object's text to BigQuery, and announces that on a topic.

Its messages look like {"bucket": "orders", "name": "input.txt"}. See docs/guides/google.md.
"""

import base64
import json

import functions_framework
from google.cloud import bigquery, pubsub_v1, storage

storage_client = storage.Client()
bigquery_client = bigquery.Client()
publisher = pubsub_v1.PublisherClient()
topic = publisher.topic_path(storage_client.project, "results")


@functions_framework.cloud_event
def hello_pubsub(event):
    order = json.loads(base64.b64decode(event.data["message"]["data"]))
    text = storage_client.bucket(order["bucket"]).blob(order["name"]).download_as_text()

    # A retry has the same id, so BigQuery can drop the duplicate.
    row = {"id": event["id"], "text": text}
    errors = bigquery_client.insert_rows_json("shop.orders", [row], row_ids=[event["id"]])
    if errors:
        raise RuntimeError(f"BigQuery refused the row: {errors}")

    publisher.publish(topic, text.encode(), order=event["id"]).result()
