"""Stands in for threads, because Python for WebAssembly can't start any.

Code that uses a `ThreadPoolExecutor`, as boto3 does for transfers, still works: each task runs when it is submitted.
Pub/Sub's publisher gets a `DeferredThread`, which runs when the handler waits.
Other uses of threads raise an error that says what to do, instead of waiting forever.
"""

import asyncio
import contextlib
import contextvars
import threading
import time
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor

#: The functions of the deferred threads that have been started, but haven't run.
deferred = deque()
may_yield = True

original_sleep = time.sleep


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


class DeferredThread(threading.Thread):
    """Only for a function that ends without waiting for other threads."""

    def start(self):
        deferred.append(self.run)
        if loop := asyncio._get_running_loop():
            loop.call_soon(yield_to_deferred)


def run_deferred():
    with not_yielding():
        while deferred:
            deferred.popleft()()


def yield_to_deferred():
    if may_yield:
        run_deferred()


@contextlib.contextmanager
def not_yielding():
    """For code that may hold a lock which a deferred thread needs."""
    global may_yield
    previous, may_yield = may_yield, False
    try:
        yield
    finally:
        may_yield = previous


def sleep(seconds):
    """Replaces `time.sleep` if there can be deferred threads. Code may sleep in a loop until they have finished."""
    yield_to_deferred()
    original_sleep(seconds)


def wait_for_deferred(condition) -> bool:
    """Runs the deferred threads, and returns whether they have notified the condition."""
    # `notify` releases this lock, and removes it from the list.
    waiter = threading.Lock()
    waiter.acquire()
    condition._waiters.append(waiter)
    state = condition._release_save()
    try:
        run_deferred()
    finally:
        condition._acquire_restore(state)
        if waiter.locked():
            condition._waiters.remove(waiter)
    return not waiter.locked()


def wait(condition, timeout=None):
    """Replaces `Condition.wait`, in which events, queues, semaphores and futures wait."""
    if deferred and wait_for_deferred(condition):
        return True
    if timeout is None:
        raise RuntimeError("deadlock: this waits for another thread, but a handler has only one")
    time.sleep(max(timeout, 0))
    return False


def install():
    ThreadPoolExecutor.submit = submit
    threading.Thread.start = start
    threading.Condition.wait = wait
