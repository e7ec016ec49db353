"""Serves the function in the current folder. Its clients use their REST transports instead of gRPC."""

import os

import functions_framework
from google.cloud import firestore, pubsub_v1, secretmanager
from google.cloud.firestore_v1.services.firestore import FirestoreClient

for client in (pubsub_v1.PublisherClient, secretmanager.SecretManagerServiceClient):
    client._transport_registry.move_to_end("rest", last=False)
firestore.Client._firestore_api = FirestoreClient(transport="rest")

# For its traces, the Storage client would read the bucket's metadata on a thread. In the sandbox, it doesn't send that
# request. Turn it off here too, so that both sides' requests match.
os.environ["DISABLE_GCS_PYTHON_CLIENT_OTEL_BUCKET_METADATA"] = "true"

functions_framework.create_app(source="main.py").run("127.0.0.1", int(os.environ["PORT"]))
