import json
import os

import boto3
from botocore.config import Config

BUCKET = os.environ["BUCKET"]

s3 = boto3.client("s3", config=Config(connect_timeout=5, read_timeout=5))


def lambda_handler(event, context):
    for record in event["Records"]:
        order = json.loads(record["body"])
        cents = order["shipping"] + sum(item["quantity"] * item["cents"] for item in order["items"])

        summary = json.dumps({"id": order["id"], "cents": cents})
        s3.put_object(Bucket=BUCKET, Key=f"{order['id']}.json", Body=summary)
