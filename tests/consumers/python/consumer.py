"""A consumer as it is before docs/guides/consumers.md changes it."""

import json
import os
import smtplib
import ssl
from urllib.parse import urlsplit

from redis import Redis

redis = Redis.from_url(os.environ["REDIS_URL"])
mail_server = urlsplit(os.environ["SMTP_URL"])


def confirm(order):
    count = redis.incr(f"orders:{order['customer']}")
    with smtplib.SMTP(mail_server.hostname, mail_server.port) as mailer:
        mailer.starttls(context=ssl.create_default_context())
        mailer.sendmail("shop@example.com", order["email"], f"Subject: Order {count}\n\n")


import pika
channel = pika.BlockingConnection().channel()
for method, _, body in channel.consume("orders"):
    confirm(json.loads(body))
    channel.basic_ack(method.delivery_tag)
