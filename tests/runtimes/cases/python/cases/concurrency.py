"""Tasks, pools and threads whose work ends before the case does."""

import asyncio
import queue
import threading
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, as_completed, wait
from contextvars import ContextVar
from urllib.request import urlopen


def _post(url, body):
    with urlopen(url, body.encode()) as response:
        return response.read().decode()


def drains_queue_in_pool(message):
    orders = queue.Queue()

    def drain():
        handled = []
        try:
            while (order := orders.get(timeout=5)) is not None:
                handled.append(order)
        except queue.Empty:
            pass
        return handled

    with ThreadPoolExecutor() as pool:
        future = pool.submit(drain)
        for order in [1042, 1043, 1044, None]:
            orders.put(order)
        return future.result()


def posts_from_pool(message):
    with ThreadPoolExecutor(max_workers=3) as pool:
        return list(pool.map(lambda order: _post(message.effects, f"order {order}"), range(4)))


def collects_errors_from_pool(message):
    with ThreadPoolExecutor() as pool:
        futures = {pool.submit(int, quantity): quantity for quantity in ["3", "many", "12"]}
        return sorted((futures[future], future.exception() is None) for future in as_completed(futures))


def joins_threads(message):
    totals = {"cents": 0}
    lock = threading.Lock()

    def add(cents):
        with lock:
            totals["cents"] += cents

    threads = [threading.Thread(target=add, args=(cents,)) for cents in [1990, 525, 300]]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return totals


def runs_event_loop_in_plain_function(message):
    async def look_up_price():
        await asyncio.sleep(0.001)
        return 1990

    return asyncio.run(look_up_price())


async def gathers_blocking_requests(message):
    requests = [asyncio.to_thread(_post, message.effects, f"order {order}") for order in range(3)]
    return await asyncio.gather(*requests)


async def times_out_slow_lookup(message):
    try:
        async with asyncio.timeout(0.02):
            return await asyncio.sleep(60, "current price")
    except TimeoutError:
        return "cached price"


async def cancels_task_group_after_error(message):
    events = []

    async def reserve_stock():
        try:
            await asyncio.sleep(60)
        finally:
            events.append("stock released")

    async def charge_card():
        await asyncio.sleep(0.001)
        raise ValueError("card declined")

    try:
        async with asyncio.TaskGroup() as group:
            group.create_task(reserve_stock())
            group.create_task(charge_card())
    except* ValueError as errors:
        events.extend(str(error) for error in errors.exceptions)
    return events


async def consumes_bounded_queue(message):
    orders = asyncio.Queue(maxsize=2)
    handled = []

    async def consume():
        while True:
            handled.append(await orders.get())
            orders.task_done()

    consumer = asyncio.create_task(consume())
    for order in range(5):
        await orders.put(order)
    await orders.join()
    consumer.cancel()
    await asyncio.gather(consumer, return_exceptions=True)
    return handled


async def keeps_context_per_task(message):
    tenant = ContextVar("tenant")

    async def process(name):
        tenant.set(name)
        await asyncio.sleep(0.001)
        return await asyncio.to_thread(tenant.get)

    return await asyncio.gather(process("north"), process("south"))


def keeps_thread_locals_apart(message):
    context = threading.local()
    context.tenant = "caller"

    def switch_tenant():
        seen = getattr(context, "tenant", None)
        context.tenant = "task"
        return seen

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(switch_tenant).result(), context.tenant


def stops_waiting_for_slow_task(message):
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(lambda: time.sleep(0.5) or "late")
        try:
            return future.result(timeout=0.01)
        except TimeoutError:
            return "timed out", future.result(timeout=20)


def _sleep(seconds):
    time.sleep(seconds)
    return seconds


def gets_fast_result_first(message):
    with ThreadPoolExecutor(2) as pool:
        return [it.result() for it in as_completed([pool.submit(_sleep, 1), pool.submit(_sleep, 0.01)])]


def gets_queued_result_after_its_turn(message):
    with ThreadPoolExecutor(1) as single, ThreadPoolExecutor(1) as other:
        futures = [single.submit(_sleep, 1.5), single.submit(_sleep, 0.3), other.submit(_sleep, 0.5)]
        return [it.result() for it in as_completed(futures)]


def stops_collecting_after_timeout(message):
    results = []
    with ThreadPoolExecutor(2) as pool:
        try:
            for future in as_completed([pool.submit(_sleep, 2), pool.submit(_sleep, 0.01)], timeout=1):
                results.append(future.result())
        except TimeoutError as error:
            results.append(str(error))
    return results


def stops_waiting_after_first_error(message):
    with ThreadPoolExecutor(2) as pool:
        futures = [pool.submit(_sleep, 1), pool.submit(int, "many")]
        done, _ = wait(futures, return_when=FIRST_EXCEPTION)
        return [future in done for future in futures]


async def awaits_fast_thread_first(message):
    return [await it for it in asyncio.as_completed([asyncio.to_thread(_sleep, it) for it in (1, 0.5, 0.01)])]


async def takes_only_first_thread(message):
    tasks = [asyncio.create_task(asyncio.to_thread(_sleep, it)) for it in (1, 0.01, 0.5)]
    done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    return [it.result() for it in done], sorted(await asyncio.gather(*pending))


async def gets_all_threads_before_timeout(message):
    tasks = [asyncio.create_task(asyncio.to_thread(_sleep, 0.6)) for _ in range(5)]
    done, pending = await asyncio.wait(tasks, timeout=2.5)
    return len(done), len(pending)
