"""Stands in for threads, because Python for WebAssembly can't start any.

Code that uses a `ThreadPoolExecutor`, as boto3 does for transfers, still works: each task runs when it is submitted.
Other uses of threads raise an error that says what to do, instead of waiting forever.
"""

import asyncio
import contextvars
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor


def submit(self, function, /, *args, **kwargs):
    """Replaces `ThreadPoolExecutor.submit`. Returns a future that is already done."""
    if self._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    # Like a thread, the task sees neither the caller's event loop nor its context variables. Otherwise, `asyncio.run`
    # in the task would fail because a loop is already running.
    loop = asyncio._get_running_loop()
    task = loop and asyncio.tasks._swap_current_task(loop, None)
    asyncio._set_running_loop(None)

    future = Future()
    future.set_running_or_notify_cancel()
    try:
        future.set_result(context_for_task(self).run(function, *args, **kwargs))
    except BaseException as error:
        future.set_exception(error)
    finally:
        asyncio._set_running_loop(loop)
        if loop:
            asyncio.tasks._swap_current_task(loop, task)
    return future


def context_for_task(executor) -> contextvars.Context:
    """Returns the context variables for a task. The first call runs the executor's `initializer`, as a new thread
    would.
    """
    if not hasattr(executor, "_initial_context"):
        context = contextvars.Context()
        context.run(executor._create_worker_context().initialize)
        executor._initial_context = context
    return executor._initial_context.copy()


def start(_thread):
    raise RuntimeError("a handler can't start threads; call the function, or use ThreadPoolExecutor or asyncio")


def wait(_condition, timeout=None):
    """Replaces `Condition.wait`, in which events, queues, semaphores and futures wait. No other thread can end the
    wait.
    """
    if timeout is None:
        raise RuntimeError("deadlock: this waits for another thread, but a handler has only one")
    time.sleep(max(timeout, 0))
    return False


def install():
    ThreadPoolExecutor.submit = submit
    threading.Thread.start = start
    threading.Condition.wait = wait
