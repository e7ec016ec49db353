"""Work that goes on after the answer. The message's body names an action."""

import asyncio
import atexit
import contextlib
import os

from pumphouse_runtime.platform.exchange import Exchange

from pumphouse import Ack, PublishError, Reject, fetch, publish

resumed = asyncio.Event()
tasks = []


def note(text):
    fetch(os.environ["NOTES_URL"] + "/note", body=text)


async def request():
    await asyncio.to_thread(note, "request")


async def heartbeat():
    while True:
        await asyncio.sleep(0.5)


async def timer():
    await asyncio.sleep(0.1)
    note("timer")


async def distant_timer():
    asyncio.get_running_loop().call_later(600, note, "distant")


async def distant_task():
    await asyncio.sleep(600)
    note("distant")


async def exit_hook():
    atexit.register(note, "exit")


def fail():
    raise ValueError("too late")


async def fail_later():
    asyncio.get_running_loop().call_later(0.1, fail)


async def hang():
    """Waits as an asynchronous client does. `fetch` would block the loop."""
    exchange = Exchange("POST", "http", os.environ["NOTES_URL"].removeprefix("http://"), "/never", [], 0)
    with contextlib.suppress(OSError):
        while exchange.read_head() is None:
            await asyncio.get_running_loop().wait_for(exchange)


async def hang_later():
    await asyncio.sleep(0.1)
    await hang()


async def start(action: str):
    tasks.append(asyncio.create_task(globals()[action.replace("-", "_")]()))
    return Ack()


async def publish_later():
    await resumed.wait()
    try:
        publish("orders", "late")
    except PublishError as error:
        return str(error)


async def resume():
    """Returns the result of `publish_later`."""
    resumed.set()
    return Reject(await tasks.pop())
