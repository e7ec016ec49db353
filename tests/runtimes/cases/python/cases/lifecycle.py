"""Work and state that outlive a message."""

import asyncio
from urllib.request import urlopen

background_tasks = set()
prices = {}
pending_events = []
request_limit = asyncio.Semaphore(1)


async def _post(url, body):
    def send():
        with urlopen(url, body.encode()) as response:
            return response.read().decode()

    return await asyncio.to_thread(send)


def _start_in_background(coroutine):
    task = asyncio.create_task(coroutine)
    background_tasks.add(task)
    task.add_done_callback(background_tasks.discard)


async def posts_in_unawaited_task(message):
    _start_in_background(_post(message.effects, f"order {message.number}"))
    return "accepted"


async def expires_cache_with_call_later(message):
    if "tea" not in prices:
        prices["tea"] = 100 + message.number
        asyncio.get_running_loop().call_later(0.05, prices.pop, "tea")
    return prices["tea"]


async def limits_requests_with_global_semaphore(message):
    async def notify(recipient):
        async with request_limit:
            return await _post(f"{message.effects}?delay=10", f"order {message.number} for {recipient}")

    results = await asyncio.gather(notify("buyer"), notify("seller"), return_exceptions=True)
    return [not isinstance(result, Exception) for result in results]


async def flushes_in_periodic_task(message):
    async def flush_forever():
        while True:
            await asyncio.sleep(0.1)
            # Each event gets a request, so the effects don't depend on when the task wakes.
            while pending_events:
                await _post(message.effects, pending_events.pop(0))

    if not background_tasks:
        _start_in_background(flush_forever())
    pending_events.append(f"event {message.number}")
    return "buffered"
