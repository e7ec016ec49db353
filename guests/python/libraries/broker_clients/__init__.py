"""Refuses the clients of brokers.

They can't work even with a socket, because a handler's code doesn't run between messages. The client would then read
nothing, and answer none of the broker's heartbeats.
"""

from .. import Library

MODULES = "aio_pika aiokafka aiormq amqp amqpstorm confluent_kafka kafka pika pykafka rocketmq".split()
ADVICE = (
    "is a broker's client, but the host talks to brokers; receive with a subscription, and send with `publish` "
    "(see docs/guides/consumers.md)"
)

LIBRARY = Library(refused=dict.fromkeys(MODULES, ADVICE))
