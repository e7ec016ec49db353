"""An ordinary Cloud Run function that uses Google's clients. It also runs under the real Functions Framework."""

import functions_framework
import google.auth
import google.auth.jwt
import google.auth.transport.requests
import google.oauth2.id_token
from google.cloud import bigquery, firestore, pubsub_v1, secretmanager, storage

AUDIENCE = "https://service.example.com"

_, project = google.auth.default()
bucket = storage.Client().bucket("orders")
warehouse = bigquery.Client()
secrets = secretmanager.SecretManagerServiceClient()
publisher = pubsub_v1.PublisherClient()
database = firestore.Client()


@functions_framework.cloud_event
def job(event):
    assert event["id"] == event.data["message"]["messageId"], event

    text = bucket.blob("input.txt").download_as_text()
    assert text == "hello", text
    # The default checksum depends on whether google-crc32c has its native code.
    bucket.blob("output.txt").upload_from_string(text, checksum="crc32c")

    errors = warehouse.insert_rows_json("shop.orders", [{"id": "1", "text": text}], row_ids=["1"])
    assert not errors, errors

    secret = secrets.access_secret_version(name=f"projects/{project}/secrets/token/versions/latest")
    assert secret.payload.data == b"s3cret"

    assert publisher.publish(publisher.topic_path(project, "results"), text.encode()).result()

    document = database.document("orders/1")
    document.set({"text": text})
    assert document.get().to_dict() == {"text": text}

    token = google.oauth2.id_token.fetch_id_token(google.auth.transport.requests.Request(), AUDIENCE)
    assert google.auth.jwt.decode(token, verify=False)["aud"] == AUDIENCE
