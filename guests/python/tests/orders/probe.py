"""Exercises the SDK and the runtime for tests. The message's ID selects the action.

Tests use the comments `place: NAME` to find the line that an error must name.
"""

import asyncio
import json
import os
import random

import background
import checks
import sample_greeting
import sample_node
import sample_plain
import sample_token
from pricing import price

from pumphouse import Ack, Message, Reject, fetch, hold, setting

if "IMPORT_ERROR" in os.environ:
    raise ValueError(os.environ["IMPORT_ERROR"])  # place: load


def probe(message: Message):
    match message.id:
        case "fail":
            raise ValueError(message.text())  # place: fail
        case "crash":
            return {}["currency"]  # place: crash
        case "cause":
            try:
                json.loads("{")  # place: cause
            except ValueError as error:
                raise RuntimeError("no order") from error  # place: wrapper
        case "print":
            print("one")
            print("two")
            print("thrée", end="")
            raise SystemExit
        case "background":
            return background.start(message.text())
        case "publish-later":
            return background.start(message.id)
        case "resume":
            return background.resume()
        case "random":
            return Reject(str(random.random()))
        case "price":
            return Reject(str(price(2)))
        case "post":
            response = fetch(setting("pricing_url"), body=message.body)
            return Reject(f"{response.status} {response.header('Content-Length')}")
        case "hold":
            hold(2000)
        case "json":
            message.json()
        case "memory":
            bytearray(1 << 30)
        case "download":
            used, response = map(int, message.text().split())
            _ballast = bytearray(used << 20)
            fetch(f"http://{os.environ['SERVER']}/zeros/{response}")
        case "import":
            import missing  # place: import
        case "environment":
            return os.environ["TOKEN"]
        case "attribute":
            return message.data
        case "file":
            open("message.json")
        case "greeting":
            return Reject(sample_greeting.GREETING)
        case "token":
            return Reject(f"{sample_token.TOKEN} {sample_node.ID} {sample_plain.GENERATOR.random()}")
        case "check":
            getattr(checks, message.text())()
        case "async":
            return gather()
    return Ack()


async def gather():
    return Reject(" ".join(await asyncio.gather(asyncio.sleep(0.002, "one"), asyncio.sleep(0.001, "two"))))
