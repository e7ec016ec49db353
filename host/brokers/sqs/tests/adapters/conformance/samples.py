"""Sends and reads with boto3. The program's argument is the endpoint."""

import json
import sys
import time

import boto3


def text(value, data_type="String"):
    return {"DataType": data_type, "StringValue": value}


# Only nine attributes: SQS allows ten, and a redrive adds one.
ATTRIBUTES = {
    "text": text(' blå, "quoted" & <marked>'),
    "label": text("7", "String.order id"),
    "number": text("-1." + "2" * 37, "Number"),
    "exponent": text("1e5", "Number.float"),
    "bytes": {"DataType": "Binary", "BinaryValue": b"\x00\xff"},
    "image": {"DataType": "Binary.png", "BinaryValue": b"text"},
    "content-type": text("a/b"),
    "traceparent": text("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"),
    "tracestate": text("a=b"),
}
MESSAGES = [(' {"b":1, "a":"é€"}\r\n', ATTRIBUTES), ("(empty)", {})]


def connect(service):
    return boto3.Session("test", "test", None, "us-east-1").client(service, endpoint_url=sys.argv[1])


def url(queue):
    return f"{sys.argv[1]}/000000000000/{queue}"


def describe(body, attributes, group):
    parts = {"(body)": body, "(group)": group}
    for name, it in attributes.items():
        parts[name] = (it["DataType"], it.get("StringValue"), it.get("BinaryValue"))
    return [(name, repr(value)) for name, value in parts.items()]


def send_all(name, send_one):
    samples = []
    for number, (body, attributes) in enumerate(MESSAGES):
        ids = {}
        if name.endswith(".fifo"):
            ids = {"MessageGroupId": f"g{number}", "MessageDeduplicationId": f"d{number}"}
        send_one(body, MessageAttributes=attributes, **ids)
        samples.append(describe(body, attributes, ids.get("MessageGroupId")))
    return samples


def send(queue):
    sqs = connect("sqs")
    return send_all(queue, lambda body, **rest: sqs.send_message(QueueUrl=url(queue), MessageBody=body, **rest))


def publish(topic):
    sns, arn = connect("sns"), f"arn:aws:sns:us-east-1:000000000000:{topic}"
    return send_all(topic, lambda body, **rest: sns.publish(TopicArn=arn, Message=body, **rest))


def read(queue, count):
    sqs, samples, deadline = connect("sqs"), [], time.monotonic() + 60
    while len(samples) < count and time.monotonic() < deadline:
        answer = sqs.receive_message(
            QueueUrl=url(queue),
            WaitTimeSeconds=1,
            VisibilityTimeout=120,
            AttributeNames=["All"],
            MessageAttributeNames=["All"],
        )
        for it in answer.get("Messages", []):
            group = it["Attributes"].get("MessageGroupId")
            samples.append(describe(it["Body"], it.get("MessageAttributes", {}), group))
    return samples
