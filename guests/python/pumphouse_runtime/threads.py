"""A handler has one thread. Executors run a task when it is submitted, and everything else fails clearly."""

import asyncio
import contextvars
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor


def submit(self, function, /, *args, **kwargs):
    if self._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    # Like a thread, the task sees neither the caller's event loop nor its context variables.
    loop = asyncio._get_running_loop()
    task = loop and asyncio.tasks._swap_current_task(loop, None)
    asyncio._set_running_loop(None)

    future = Future()
    future.set_running_or_notify_cancel()
    try:
        future.set_result(initialize(self).run(function, *args, **kwargs))
    except BaseException as error:
        future.set_exception(error)
    finally:
        asyncio._set_running_loop(loop)
        if loop:
            asyncio.tasks._swap_current_task(loop, task)
    return future


def initialize(executor) -> contextvars.Context:
    if not hasattr(executor, "_initial_context"):
        context = contextvars.Context()
        context.run(executor._create_worker_context().initialize)
        executor._initial_context = context
    return executor._initial_context.copy()


def start(_thread):
    raise RuntimeError("a handler can't start threads; call the function, or use ThreadPoolExecutor or asyncio")


def wait(_condition, timeout=None):
    """Events, queues, semaphores and futures all wait here."""
    if timeout is None:
        raise RuntimeError("deadlock: this waits for another thread, but a handler has only one")
    time.sleep(max(timeout, 0))
    return False


def install():
    ThreadPoolExecutor.submit = submit
    threading.Thread.start = start
    threading.Condition.wait = wait
