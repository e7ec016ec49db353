"""Starts work that goes on after the handler's answer. The message's body names one of the functions here.

The functions report their progress with `note`, which posts a text to the test's server.
"""

import asyncio
import atexit
import contextlib
import os
import queue
import signal
from concurrent.futures import ThreadPoolExecutor

from pumphouse_runtime.platform.exchange import Exchange

from pumphouse import Ack, PublishError, Reject, fetch, publish

resumed = asyncio.Event()
tasks = []
jobs = None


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


async def worker_loop():
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    while not stop.is_set():
        await asyncio.sleep(0.2)
    note("flushed")


def fail():
    raise ValueError("too late")


async def fail_later():
    asyncio.get_running_loop().call_later(0.1, fail)


async def fail_in_task():
    fail()


async def send(method: str, path: str) -> bool:
    """Waits as an asynchronous client does. `fetch` would block the loop."""
    exchange = Exchange(method, "http", os.environ["NOTES_URL"].removeprefix("http://"), path, [], 0)
    with contextlib.suppress(OSError):
        while exchange.read_head() is None:
            await asyncio.get_running_loop().wait_for(exchange)
        return True
    return False


async def hang():
    await send("POST", "/never")


async def hang_later():
    await asyncio.sleep(0.1)
    await hang()


async def poll_later():
    await asyncio.sleep(0.1)
    while not await send("GET", "/poll"):
        pass
    note("polled")


async def command():
    reader, writer = await asyncio.open_connection("127.0.0.1", int(os.environ["SLOW_PORT"]))
    writer.write(b"2")
    note(await reader.readline())
    writer.close()


async def command_later():
    await asyncio.sleep(0.1)
    await command()


async def use_worker_thread():
    global jobs
    if jobs is None:
        jobs = queue.Queue()
        ThreadPoolExecutor().submit(lambda: [note(job) for job in iter(jobs.get, None)])
    jobs.put("job")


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
