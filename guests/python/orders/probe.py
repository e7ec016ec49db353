"""Exercises the library for tests. The message's ID says how."""

import asyncio
import os
import random
import socket
from datetime import datetime
from zoneinfo import ZoneInfo

from pricing import price
from pumphouse import Ack, Message, Reject, fetch, hold, setting


def probe(message: Message):
    match message.id:
        case "fail":
            raise ValueError(message.text())  # place: fail
        case "crash":
            return {}["currency"]  # place: crash
        case "print":
            print("one")
            print("two")
            print("thrée", end="")
            raise SystemExit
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
        case "import":
            import csv  # place: import
        case "environment":
            return os.environ["TOKEN"]
        case "getenv":
            return os.getenv(os.environ.get("NAME", "TOKEN"))
        case "zone":
            ZoneInfo("Europe/Berlin")
        case "attribute":
            return message.data
        case "socket":
            socket.create_connection(("example.com", 80))
        case "file":
            open("message.json")
        case "date":
            return Reject(str(datetime.strptime("24.12.2026", "%d.%m.%Y").date()))
        case "async":
            return gather()
    return Ack()


async def gather():
    return Reject(" ".join(await asyncio.gather(asyncio.sleep(0.002, "one"), asyncio.sleep(0.001, "two"))))
