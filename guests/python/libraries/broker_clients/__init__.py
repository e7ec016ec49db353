"""Refuses the clients of brokers.

They can't work even with a socket, because an idle instance reads nothing and answers no heartbeat.
"""

from .. import Library

MODULES = "aio_pika aiokafka aiormq amqp amqpstorm confluent_kafka kafka pika pykafka rocketmq".split()
ADVICE = (
    "is a broker's client, but the host talks to brokers; receive with a subscription, and send with `publish` "
    "(see docs/guides/consumers.md)"
)

LIBRARY = Library(refused=dict.fromkeys(MODULES, ADVICE))
