"""A handler for batches. The first message's ID says how it answers."""

import contextlib
import os

from pumphouse import Ack, Defer, PublishError, Reject, publish

OUTCOMES = {"ack": Ack(), "defer": Defer(), "reject": Reject("invalid")}


async def answer(messages):
    match messages[0].id:
        case "each":
            for message in messages:
                publish("audit", message.id, caused_by=message)
            return [OUTCOMES[message.text()] for message in messages]
        case "short":
            return [Ack()]
        case "reject-all":
            return Reject("too large")
        case "without-cause":
            with contextlib.suppress(PublishError):  # the call must fail anyway
                publish("audit", "")
    return Ack()


handle_batch = None if "NO_BATCHES" in os.environ else answer
