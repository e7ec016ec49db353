"""Refuses the handler's own imports of clients that don't work in a handler.

They import without an error, and fail only when they connect. A function that catches every exception would then
acknowledge each message without doing its work.
"""

from . import BuildError, say
from .sources import Import

#: For each top-level module, what to do instead.
ALTERNATIVES = {
    **dict.fromkeys(["asyncpg", "pg8000"], "use psycopg or psycopg2"),
    "aiomysql": "use PyMySQL",
}

#: These can't work even with a socket, because an idle instance reads nothing and answers no heartbeat.
BROKER_CLIENTS = "aio_pika aiokafka aiormq amqp amqpstorm confluent_kafka kafka pika pykafka rocketmq".split()
BROKER_ADVICE = (
    "is a broker's client, but the host talks to brokers; receive with a subscription, and send with `publish` "
    "(see docs/guides/consumers.md)"
)


def check(imports: list[Import]):
    """Reports each package once. An import in a function, `try` or `if` may never be needed, so it gets a warning."""
    errors, warnings = {}, {}
    for it in imports:
        if alternative := ALTERNATIVES.get(it.package):
            lines = errors if it.is_early and not it.is_optional else warnings
            lines.setdefault(it.package, f"{it.place}: {it.package} isn't supported in a handler; {alternative}")
        elif it.package in BROKER_CLIENTS:
            lines = errors if it.is_early and not it.is_optional else warnings
            lines.setdefault(it.package, f"{it.place}: {it.package} {BROKER_ADVICE}")

    for package, line in warnings.items():
        if package not in errors:
            say(f"warning: {line}")
    if errors:
        raise BuildError("\nerror: ".join(errors.values()))
