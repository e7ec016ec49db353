"""Decides how long the event loop runs in each call. The rules are the same for all kinds of functions, and for
JavaScript and Go. ADR 118 has the reasons.

1. A call starts with the background work that has become due.
2. After the handler's answer, it finishes the work that is under way. It doesn't wait for timers.
3. The last call waits for the timers that are due soon, and runs the exit hooks.
"""

import asyncio
import atexit
import contextlib
import opcode
import signal
import sys
import time

from wit_world.imports import lambda_, work

from ..platform import exchange, threads
from . import errors, event_loop, owners
from .event_loop import instance_loop as loop

#: Limits `run_ready`, because each step may schedule another.
MAX_READY_ROUNDS = 1000
#: How many seconds a call waits for requests that don't decide about its ack.
MAX_BACKGROUND_WAIT = 5
#: How many seconds it waits for a server that hasn't answered an unawaited command. Some protocols have no replies.
MAX_SILENCE = 1
#: We stop waiting this many seconds before the deadline, because the host's error would have no advice.
DEADLINE_MARGIN = 0.25

JUMP_BACKWARD = opcode.opmap["JUMP_BACKWARD"]

#: What we last told the host.
_reported_due = None


def time_left() -> float:
    """The seconds that the call may still wait."""
    until_deadline = lambda_.get_context().remaining_milliseconds / 1000
    return max(until_deadline - DEADLINE_MARGIN, until_deadline / 2)


def run_due_work():
    """Catches up with what has happened since the last call. Otherwise the handler could see an expired cache entry."""
    # Input comes first. Otherwise a timeout would fire although its reply has long arrived.
    event_loop.read_transports()
    loop.wake_waiting()
    run_ready()
    if (due := loop.next_due()) is not None and due <= time.monotonic():
        loop.run_due_timers()
        run_ready()


def run_ready():
    """Runs the tasks that needn't wait for anything."""
    threads.run_deferred()
    if loop.is_ready():
        loop.run_ready(MAX_READY_ROUNDS)


def finish_work(is_ack: bool):
    """Finishes the work that is under way after the handler's answer: tasks that are ready to run, requests, and the
    commands of sockets. Before an ack, the message's own requests must finish. Others get a limited time.
    """
    end = None
    while True:
        run_ready()
        if is_ack and loop.has_own_requests():
            wait_for_own_requests()
            continue
        if not loop.has_requests() and not is_reply_owed() and not (loop.is_ready() and loop.has_own_ready_work()):
            return

        end = end or time.monotonic() + min(MAX_BACKGROUND_WAIT, time_left() / 2)
        if time.monotonic() >= end:
            return
        if loop.has_requests():
            loop.run_until(lambda: not loop.has_requests(), end)
        else:
            loop.run_until(lambda: not is_reply_owed(), min(time.monotonic() + MAX_SILENCE, end))


def wait_for_own_requests():
    if not loop.run_until(lambda: not loop.has_own_requests(), time.monotonic() + time_left()):
        raise TimeoutError(
            "the handler answered, but one of its requests didn't finish before the deadline; "
            "await its task, or give it a timeout"
        )


def is_reply_owed() -> bool:
    """Whether a connection waits for its server, and hasn't been silent for too long."""
    for stream in event_loop.list_waiting_streams():
        stream.silence_end = stream.silence_end or time.monotonic() + MAX_SILENCE
        if time.monotonic() < stream.silence_end:
            return True
    return False


def end_call():
    """Ends what the host doesn't keep between calls. Timers and tasks stay."""
    # The tasks get their errors in the next call.
    for server in loop.list_background_servers():
        work.report_failure(f"a request to {server} was cut off, because no call could wait that long for it")
    exchange.close_all()
    owners.leave_message()
    threads.forget_deadlock()

    # Lets the host report a loss if the instance gets no last call.
    global _reported_due
    if (due := loop.next_due()) != _reported_due:
        _reported_due = due
        work.set_next_due(None if due is None else int(min(max(due - time.monotonic(), 0), 2**32) * 1000))


def run_last_call(seconds: float):
    run_due_work()
    # Timers come first, because a hook may close the client that they need.
    finish_timers(seconds / 2)

    if callable(on_sigterm := signal.getsignal(signal.SIGTERM)):
        with contextlib.suppress(SystemExit):
            on_sigterm(signal.SIGTERM, None)
        finish_work(is_ack=False)

    # `atexit` passes the errors of its functions here.
    sys.unraisablehook = lambda failure: report_failure(failure.exc_value)
    atexit._run_exitfuncs()
    finish_work(is_ack=False)

    for task in asyncio.all_tasks(loop):
        if is_delayed_work(coroutine := task.get_coro()):
            work.report_failure(f"the task {coroutine.__qualname__} was cut off in a pause, because its instance ended")


def finish_timers(seconds: float):
    end = time.monotonic() + seconds

    def has_timers() -> bool:
        return (due := loop.next_due()) is not None and due <= end

    finish_work(is_ack=False)
    while has_timers():
        loop.run_until(lambda: not has_timers())
        finish_work(is_ack=False)


def is_delayed_work(coroutine) -> bool:
    """Whether the project's own code sleeps there. With a loop it is probably a heartbeat, which never finishes."""
    codes = []
    while code := getattr(coroutine, "cr_code", None):
        codes.append(code)
        coroutine = coroutine.cr_await
    if len(codes) < 2 or codes[-1] is not asyncio.sleep.__code__:
        return False
    # Every second byte is an instruction.
    has_loop = any(JUMP_BACKWARD in code.co_code[::2] for code in codes[:-1])
    return not has_loop and not codes[0].co_filename.startswith(errors.LIBRARY_FOLDERS)


def report_failure(error: BaseException):
    work.report_failure(errors.describe(error))


def report_uncaught(_loop, context: dict):
    """The loop's handler for errors. A plain worker would only log them, so they don't fail the call."""
    is_work = "handle" in context or isinstance(context.get("future"), asyncio.Task)
    if is_work and "exception" in context and exchange.is_host_available:
        report_failure(context["exception"])
    else:
        loop.default_exception_handler(context)


loop.set_exception_handler(report_uncaught)
