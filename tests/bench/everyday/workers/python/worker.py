"""Runs a Lambda function with boto3 and threads, and exits at the first error.

Usage: python worker.py HANDLER_FOLDER SQS_ENDPOINT QUEUE CONCURRENCY
"""

import importlib
import os
import sys
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor

import boto3
import botocore.config
import botocore.session

BATCH = 10

folder, endpoint, queue = sys.argv[1:4]
concurrency = int(sys.argv[4])
queue_url = f"{endpoint}/000000000000/{queue}"

# boto3 and requests keep only ten connections by default, and would open the others again for each message.
aws = botocore.session.get_session()
aws.set_default_client_config(botocore.config.Config(max_pool_connections=concurrency))
boto3.setup_default_session(botocore_session=aws)

sys.path.insert(0, folder)
function = importlib.import_module("lambda_function")
if hasattr(function, "session"):
    from requests.adapters import HTTPAdapter

    function.session.mount("https://", HTTPAdapter(pool_maxsize=concurrency))

sqs = boto3.client("sqs", endpoint_url=endpoint)
pool = ThreadPoolExecutor(concurrency)


def handle(message):
    function.lambda_handler({"Records": [{"messageId": message["MessageId"], "body": message["Body"]}]}, None)
    return {"Id": message["MessageId"], "ReceiptHandle": message["ReceiptHandle"]}


def consume():
    try:
        while True:
            received = sqs.receive_message(QueueUrl=queue_url, MaxNumberOfMessages=BATCH, WaitTimeSeconds=20)
            if handled := list(pool.map(handle, received.get("Messages", []))):
                sqs.delete_message_batch(QueueUrl=queue_url, Entries=handled)
    except Exception:
        traceback.print_exc()
        os._exit(1)


# Each of these threads has one batch in flight. The main thread consumes too, because the pool would refuse work once
# the main thread has ended.
for _ in range(concurrency // BATCH - 1):
    threading.Thread(target=consume).start()
consume()
