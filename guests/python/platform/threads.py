"""Stands in for threads, because Python for WebAssembly can't start any.

Code that uses a `ThreadPoolExecutor`, as boto3 does for transfers, still works. Its tasks are *deferred*: they run one
after another, when the caller waits or returns. Pub/Sub's publisher gets a `DeferredThread`, which runs then too.

A deferred task is called by the code that waits, on the same stack. That code is then *suspended*: it can't continue
until the task has ended. If the task in turn waits for the suspended code, that is a deadlock, and the call fails.
Other uses of threads raise an error that says what to do.

Each task records when it would have started and ended on a thread. Timeouts and the order of results follow those times.
"""

import _threading_local
import asyncio
import concurrent.futures
import contextlib
import contextvars
import heapq
import itertools
import math
import queue
import threading
import time
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from concurrent.futures import ALL_COMPLETED, FIRST_COMPLETED, FIRST_EXCEPTION, Future, ThreadPoolExecutor

from ..engine import owners

DEADLOCK = "deadlock: this waits for another thread, but a handler has only one"

#: The functions of the tasks and threads that have been started, but haven't run.
deferred = deque()
#: Whether the running code may *yield*, which means running deferred functions when it merely sleeps or polls. False
#: while that code may hold a lock which a deferred function needs.
may_yield = True

#: An entry for each piece of suspended code on the stack. The entry is a function. Its result is the time, on the
#: monotonic clock, at which that code would continue if there were threads. The result is 0 if the code could continue
#: now.
_suspended = []
#: The executor of each task that has started, but hasn't ended.
_running = []
#: The error of a task that has run into a deadlock. The task's future may never be read, so `raise_deadlock` fails the
#: call with this error.
_deadlock = None

original_sleep = time.sleep
original_shutdown = ThreadPoolExecutor.shutdown
original_as_completed, original_wait = concurrent.futures.as_completed, concurrent.futures.wait


class DeferredFuture(Future):
    #: When a thread would have finished the task, on the monotonic clock.
    would_end = -math.inf
    _would_start = None
    _numbers = itertools.count()

    def __init__(self, executor: ThreadPoolExecutor) -> None:
        super().__init__()
        self.number, self.submitted = next(self._numbers), time.monotonic()
        if not hasattr(executor, "_free_times"):
            executor._free_times = [-math.inf] * executor._max_workers
        #: A heap with the time at which each of the executor's threads would be free. Running tasks take theirs out.
        self.free_times: list[float] = executor._free_times

    def would_start(self) -> float:
        """When a thread would have started the task. Until it runs, assumes that it is its executor's next one."""
        return self._would_start or max([self.submitted, *self.free_times[:1]])

    @contextlib.contextmanager
    def timed(self) -> Iterator[None]:
        """Surrounds the task's function, and sets `would_end`."""
        self._would_start = self.would_start()
        delay = time.monotonic() - self._would_start
        has_thread = self.free_times and heapq.heappop(self.free_times) is not None
        try:
            yield
        finally:
            self.would_end = time.monotonic() - delay
            if has_thread:
                heapq.heappush(self.free_times, self.would_end)

    def result(self, timeout=None):
        # `exception` runs the task to its end, whatever the timeout. If a thread would have needed longer than the
        # timeout, the caller must still get a `TimeoutError`.
        end = math.inf if timeout is None else time.monotonic() + timeout
        self.exception(timeout)
        if self.would_end > end:
            raise TimeoutError
        return super().result()

    def done(self):
        # The caller may call `done` in a loop, which would never end unless we let the deferred tasks run.
        if not super().done():
            yield_to_deferred()
        return super().done()


class Task:
    """A function that was submitted to an executor."""

    def __init__(self, executor, function, args, kwargs):
        self.executor, self.future = executor, DeferredFuture(executor)
        self._call = function, args, kwargs
        self._owner = owners.owner.get()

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
            with yielding(True), self.future.timed():
                result = context.run(function, *args, **kwargs)
            self.future.set_result(result)
        except BaseException as error:
            self.future.set_exception(error)
        finally:
            _running.pop()
            asyncio._set_running_loop(loop)
            if loop:
                asyncio.tasks._swap_current_task(loop, task)


def submit(self, function, /, *args, **kwargs):
    """Replaces `ThreadPoolExecutor.submit`."""
    if self._shutdown:
        raise RuntimeError("cannot schedule new futures after shutdown")

    task = Task(self, function, args, kwargs)
    if _suspended:
        # The caller is itself a deferred function, so we run the new task immediately. In boto3's downloads, a task
        # submits another task for each part of the file. Deferring those would pile the parts up in memory.
        with suspended(lambda: 0):
            task()
    else:
        defer(task)
    return task.future


def shutdown(self, wait=True, *, cancel_futures=False):
    """Replaces `ThreadPoolExecutor.shutdown`."""
    futures = [task.future for task in deferred if getattr(task, "executor", None) is self]
    if cancel_futures:
        # With threads, the first `max_workers` tasks would have started, and couldn't be cancelled any more.
        for future in futures[self._max_workers :]:
            future.cancel()
    for future in futures:
        if wait and not future.cancelled():
            future.exception()
    original_shutdown(self, wait)


def as_completed(fs: Iterable[Future], timeout: float | None = None) -> Iterator[Future]:
    """Replaces `concurrent.futures.as_completed`, which would yield the futures in the order in which their tasks run.

    Before it yields a future, it runs only the tasks that threads would have started by then.
    """
    futures = set(fs)
    if not are_deferred(futures):
        yield from original_as_completed(futures, timeout)
        return

    end = math.inf if timeout is None else time.monotonic() + timeout
    # The loop below takes the futures out, so that it doesn't keep the results that the caller has finished with.
    queues, ended, unfinished, total = defaultdict(list), [], len(futures), len(futures)
    for future in sorted(futures, key=lambda it: -it.number):
        queues[id(future.free_times)].append(future)
    del fs, futures

    while unfinished:
        waiting = min(filter(None, queues.values()), key=lambda it: it[-1].would_start(), default=None)
        start = waiting[-1].would_start() if waiting else math.inf
        if ended and ended[0][0] <= min(start, end):
            unfinished -= 1
            yield heapq.heappop(ended)[-1]
        elif start <= end and waiting:
            future = waiting.pop()
            if not future.cancelled():
                future.exception(None if timeout is None else max(end - time.monotonic(), 0))
            heapq.heappush(ended, (future.would_end, future.number, future))
        else:
            raise TimeoutError(f"{unfinished} (of {total}) futures unfinished")


def wait_for_futures(
    fs: Iterable[Future], timeout: float | None = None, return_when: str = ALL_COMPLETED
) -> tuple[set[Future], set[Future]]:
    """Replaces `concurrent.futures.wait`."""
    futures = set(fs)
    if not are_deferred(futures) or return_when not in (ALL_COMPLETED, FIRST_COMPLETED, FIRST_EXCEPTION):
        return original_wait(futures, timeout, return_when)

    start = would_return = time.monotonic()
    try:
        for future in as_completed(futures, timeout):
            would_return = max(would_return, future.would_end)
            has_failed = not future.cancelled() and future.exception() is not None
            if return_when == FIRST_COMPLETED or (return_when == FIRST_EXCEPTION and has_failed):
                break
    except TimeoutError:
        would_return = max(would_return, start + timeout)

    # `DeferredFuture.done` would run more tasks.
    done = {it for it in futures if Future.done(it) and it.would_end <= would_return}
    return concurrent.futures._base.DoneAndNotDoneFutures(done, futures - done)


def are_deferred(futures: set[Future]) -> bool:
    return all(isinstance(future, DeferredFuture) for future in futures)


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
    """A thread whose function is deferred. Use it only for a function that ends without waiting for other threads."""

    def start(self):
        defer(self.run)


def defer(function):
    # A thread that a running task starts goes to the front of the queue. If the task waits for that thread, it then
    # needn't run all other tasks first.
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
    """Whether code that sleeps or polls may run the deferred tasks of executors.

    Inside another task that isn't allowed, because the tasks would pile up on the stack, and exceed `max_workers`.
    """
    return may_yield and not _running


def yield_to_deferred(seconds: float = 0):
    """Runs deferred functions while the caller pauses for `seconds`. Inside a task, it runs only deferred threads."""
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
        # Inside a task, we record this wait as if it had no timeout. Suppose that two tasks each poll an empty queue
        # with a timeout. The first runs the second here. If we recorded the first's timeout, `wait` would see that it
        # ends before the second's, and would report a deadlock.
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
    """Whether a deferred function may start. A task may not if its executor already runs `max_workers` tasks."""
    return not isinstance(function, Task) or _running.count(function.executor) < function.executor._max_workers


def wait(condition, timeout=None):
    """Replaces `Condition.wait`, in which events, queues, semaphores and futures wait."""
    global _deadlock
    end = math.inf if timeout is None else time.monotonic() + timeout
    if deferred and wait_for_deferred(condition, end):
        return True

    # No deferred function has notified the condition. Without a timeout, the wait would never end. With one, it is a
    # deadlock if suspended code would continue before the timeout: with threads, that code might notify us in time.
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
    concurrent.futures.as_completed, concurrent.futures.wait = as_completed, wait_for_futures
    threading.Thread.start = start
    threading.Condition.wait = wait
    # `staticmethod` keeps the function from getting a `self` if a class stores it as an attribute. The built-in `sleep`
    # doesn't get one either.
    time.sleep = staticmethod(sleep)
    # The native `threading.local` would have the same values in a task as in its caller. We use the one in plain
    # Python, and make each executor count as one thread.
    _threading_local.current_thread = lambda: _running[-1] if _running else threading.main_thread()
    threading.local = _threading_local.local
    # The native `SimpleQueue` doesn't wait in a `Condition`, so it would never run the deferred functions.
    queue.SimpleQueue = queue._PySimpleQueue
