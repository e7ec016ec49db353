import json
import os

from redis import Redis

redis = Redis.from_url(os.environ["SERVICE_URL"])


def lambda_handler(event, context):
    for record in event["Records"]:
        order = json.loads(record["body"])
        cents = order["shipping"] + sum(item["quantity"] * item["cents"] for item in order["items"])

        is_new = redis.hset("sums", order["id"], cents)
        if is_new:
            redis.incr("orders")
