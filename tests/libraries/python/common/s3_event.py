"""Counts the rows of each CSV file that arrives in a bucket, and writes the result to another bucket.

S3 sends its notifications to the queue. The function needs the variables AWS_REGION and REPORT_BUCKET.
"""

import csv
import io
import json
import os
from urllib.parse import unquote_plus

import boto3

REPORT_BUCKET = os.environ["REPORT_BUCKET"]

s3 = boto3.client("s3")


def lambda_handler(event, context):
    for message in event["Records"]:
        # The test event that S3 sends when you set up notifications has no records.
        for record in json.loads(message["body"]).get("Records", []):
            report(record["s3"]["bucket"]["name"], unquote_plus(record["s3"]["object"]["key"]))


def report(bucket: str, key: str):
    # The file is read as a stream, so it may be larger than the handler's memory.
    body = s3.get_object(Bucket=bucket, Key=key)["Body"]
    rows = sum(1 for _ in csv.DictReader(io.TextIOWrapper(body, encoding="utf-8", newline="")))

    s3.put_object(Bucket=REPORT_BUCKET, Key=f"{key}.json", Body=json.dumps({"rows": rows}))
