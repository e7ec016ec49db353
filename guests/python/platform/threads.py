"""Stands in for threads, because Python for WebAssembly can't start any.

Code that uses a `ThreadPoolExecutor`, as boto3 does for transfers, still works. Its tasks are *deferred*: they run one
after another, when the caller waits or returns. Pub/Sub's publisher gets a `DeferredThread`, which runs then too.

A deferred task runs on top of the code that waits, so that code can't continue until the task has ended. If the task
needs it to continue, the call fails. Other uses of threads raise an error that says what to do.
"""

import _threading_local
import asyncio
import contextlib
import contextvars
import math
import queue
import threading
import time
from collections import deque
from concurrent.futures import Future, ThreadPoolExecutor

from ..engine import owners

DEADLOCK = "deadlock: this waits for another thread, but a handler has only one"

#: The functions of the tasks and threads that have been started, but haven't run.
deferred = deque()
#: False while the running code may hold a lock which a deferred function needs.
may_yield = True

#: For each wait below the running task, a function that returns when that wait could end, on the monotonic clock.
#: That is 0 if it could end now.
_suspended = []
#: The executor of each task that has started, but hasn't ended.
_running = []
#: A task's deadlock. Its future may never be read, so `raise_deadlock` fails the call with it.
_deadlock = None

original_sleep = time.sleep
original_shutdown = ThreadPoolExecutor.shutdown


class DeferredFuture(Future):
    #: When a thread would have finished the task, on the monotonic clock.
    would_end = -math.inf

    def result(self, timeout=None):
        # The task runs to its end while we wait. The caller must still learn that it took too long.
        end = math.inf if timeout is None else time.monotonic() + timeout
        self.exception(timeout)
        if self.would_end > end:
            raise TimeoutError
        return super().result()

    def done(self):
        # The caller may ask in a loop.
        if not super().done():
            yield_to_deferred()
        return super().done()


class Task:
    """A function that was submitted to an executor."""

    def __init__(self, executor, function, args, kwargs):
        self.executor, self.future = executor, DeferredFuture()
        self._call = function, args, kwargs
        self._owner = owners.owner.get()
        self._submitted = time.monotonic()

    def __call__(self):
        if not self.future.set_running_or_notify_cancel():
            return

        # Like a thread, the task sees neither the caller's event loop nor its context variables. Otherwise,
        # `asyncio.run` in the task would fail because a loop is already running.
        loop = asyncio._get_running_loop()
        task = loop and asyncio.tasks._swap_current_task(loop, None)
        asyncio._set_running_loop(None)

        function, args, kwargs = self._call
        _running.append(self.executor)
        try:
            context = context_for_task(self.executor)
            context.run(owners.owner.set, self._owner)
            with yielding(True), self._timed():
                result = context.run(function, *args, **kwargs)
            self.future.set_result(result)
        except BaseException as error:
            self.future.set_exception(error)
        finally:
            _running.pop()
            asyncio._set_running_loop(loop)
            if loop:
                asyncio.tasks._swap_current_task(loop, task)

    @contextlib.contextmanager
    def _timed(self):
        delay = time.monotonic() - self._submitted
        try:
            yield
        finally:
            self.future.would_end = time.monotonic() - delay


def submit(self, function, /, *args, **kwargs):
    """Replaces `ThreadPoolExecutor.submit`."""
    if self._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    task = Task(self, function, args, kwargs)
    if _suspended:
        # One task submits another. In a download, each has a part of the file, and those must not pile up.
        with suspended(lambda: 0):
            task()
    else:
        defer(task)
    return task.future


def shutdown(self, wait=True, *, cancel_futures=False):
    """Replaces `ThreadPoolExecutor.shutdown`."""
    futures = [task.future for task in deferred if getattr(task, "executor", None) is self]
    if cancel_futures:
        # With threads, the first ones would have started.
        for future in futures[self._max_workers :]:
            future.cancel()
    for future in futures:
        if wait and not future.cancelled():
            future.exception()
    original_shutdown(self, wait)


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
        defer(self.run)


def defer(function):
    # A task that waits for its own thread must not have to run all other tasks first.
    (deferred.appendleft if _suspended else deferred.append)(function)
    if loop := asyncio._get_running_loop():
        loop.call_soon(loop.run_deferred)


@contextlib.contextmanager
def suspended(find_end):
    _suspended.append(find_end)
    try:
        with yielding(False):
            yield
    finally:
        _suspended.pop()


def run_deferred(end: float = math.inf):
    """Runs all deferred functions. `end` is the time at which the caller would continue if they had threads."""
    if deferred:
        with suspended(lambda: end):
            while deferred:
                deferred.popleft()()


def may_run_tasks() -> bool:
    """A task that merely pauses runs no other task. They would pile up on the stack, and ignore `max_workers`."""
    return may_yield and not _running


def yield_to_deferred(seconds: float = 0):
    if not deferred or not may_yield:
        return
    if may_run_tasks():
        run_deferred(time.monotonic() + seconds)
        return
    with suspended(lambda: math.inf):
        while thread := next((it for it in deferred if not isinstance(it, Task)), None):
            deferred.remove(thread)
            thread()


@contextlib.contextmanager
def yielding(is_allowed: bool):
    global may_yield
    previous, may_yield = may_yield, is_allowed
    try:
        yield
    finally:
        may_yield = previous


def sleep(seconds):
    """Replaces `time.sleep`. Code may sleep in a loop until its tasks have finished."""
    yield_to_deferred(seconds)
    original_sleep(seconds)


def wait_for_deferred(condition, end: float) -> bool:
    """Runs deferred functions until one notifies the condition, and returns whether one did."""
    # `notify` releases this lock, and removes it from the list.
    waiter = threading.Lock()
    waiter.acquire()
    condition._waiters.append(waiter)
    state = condition._release_save()
    try:
        # Workers often end with a timeout on an empty queue. Each would then be a deadlock for the next.
        end = math.inf if _running else end
        with suspended(lambda: end if waiter.locked() else 0):
            while waiter.locked() and (function := next(filter(has_free_worker, deferred), None)):
                deferred.remove(function)
                function()
    finally:
        condition._acquire_restore(state)
        if waiter.locked():
            condition._waiters.remove(waiter)
    return not waiter.locked()


def has_free_worker(function) -> bool:
    """A task may wait while it runs, but the others must still respect their executor's `max_workers`."""
    return not isinstance(function, Task) or _running.count(function.executor) < function.executor._max_workers


def wait(condition, timeout=None):
    """Replaces `Condition.wait`, in which events, queues, semaphores and futures wait."""
    global _deadlock
    end = math.inf if timeout is None else time.monotonic() + timeout
    if deferred and wait_for_deferred(condition, end):
        return True

    # With threads, the code below this task would continue before the timeout, and might end the wait.
    if timeout is None or (timeout > 0 and any(find_end() < end for find_end in _suspended)):
        error = RuntimeError(DEADLOCK)
        if _suspended:
            _deadlock = error
        raise error
    original_sleep(max(timeout, 0))
    return False


def raise_deadlock():
    if _deadlock:
        raise _deadlock


def take_deadlock() -> RuntimeError | None:
    global _deadlock
    deadlock, _deadlock = _deadlock, None
    return deadlock


def install():
    ThreadPoolExecutor.submit = submit
    ThreadPoolExecutor.shutdown = shutdown
    threading.Thread.start = start
    threading.Condition.wait = wait
    # Like the original, it must not become a method if a class keeps it.
    time.sleep = staticmethod(sleep)
    # The native `local` would have the same values in a task as in its caller. With this one, each pool is a thread.
    _threading_local.current_thread = lambda: _running[-1] if _running else threading.main_thread()
    threading.local = _threading_local.local
    # The native class doesn't wait in a `Condition`.
    queue.SimpleQueue = queue._PySimpleQueue
