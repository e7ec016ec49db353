"""Decides how long the event loop runs in each call. The rules are the same for all kinds of functions, and for
JavaScript and Go. ADR 118 has the reasons.

1. A call starts with the background work that has become due.
2. After the handler's answer, it finishes the work that is under way. It doesn't wait for timers.
3. Before an instance stops, the host makes a *last call* without a message. That call waits for the timers that are due
   soon, and runs the exit hooks.

A message's *own* work is the tasks and timers that it has started. All other work is *background work*. A *request*
uses HTTP, and a *command* is something that a client has written to a TCP connection, such as a query.
"""

import _signal
import asyncio
import atexit
import contextlib
import signal
import sys
import time
import weakref

from wit_world.imports import lambda_, work

from ..platform import exchange, tcp, threads
from . import errors, event_loop, owners, tasks
from .event_loop import instance_loop as loop

#: Limits `run_ready`. Each callback may schedule another, so it might otherwise never end.
MAX_READY_ROUNDS = 1000
#: How many seconds a call waits for requests that needn't finish: background requests, and any request if the outcome
#: isn't an ack.
MAX_BACKGROUND_WAIT = 5
#: A background GET that outlasts its call is cut off, and was probably a long poll. For this many seconds afterwards,
#: calls don't wait for background GETs to the same server.
LONG_POLL_SECONDS = 60
#: How many seconds a call waits for a server if it can't tell whether a reply will come. In some protocols, a command
#: gets no reply.
MAX_SILENCE = 1
#: We stop waiting this many seconds before the deadline, so that we can raise an error with advice. The host's own
#: error for a missed deadline has none.
DEADLINE_MARGIN = 0.25

#: The time of the next timer, as we have last reported it to the host.
_reported_due = None
#: For each server whose background GET was cut off, the time at which its `LONG_POLL_SECONDS` end.
_long_poll_ends = {}
_is_last_call = False
#: The result of `count_atexit_functions` before the handler's own code ran. Modules such as `logging` register such a
#: function when they are imported, whether or not they have work.
_atexit_functions_at_start = 0


def start_instance():
    global _atexit_functions_at_start
    _atexit_functions_at_start = count_atexit_functions()


def count_atexit_functions() -> int:
    """Leaves out the one that `weakref` registers at its first use, which only frees resources."""
    return atexit._ncallbacks() - weakref.finalize._registered_with_atexit


def has_exit_hook() -> bool:
    # This runs for each message, and `signal.getsignal` is much slower, because it converts its result to an enum.
    return count_atexit_functions() > _atexit_functions_at_start or callable(_signal.getsignal(_signal.SIGTERM))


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
    commands of sockets. Before an ack, the message's own requests and commands must finish. All others get a limited
    time.
    """
    end = None
    while True:
        run_ready()
        if is_ack and has_own_work():
            wait_for_own_work()
            continue
        if not has_requests() and not is_reply_owed() and not (loop.is_ready() and loop.has_own_ready_work()):
            return

        end = end or time.monotonic() + min(MAX_BACKGROUND_WAIT, time_left() / 2)
        if time.monotonic() >= end:
            return
        if has_requests():
            loop.run_until(lambda: not has_requests(), end)
        else:
            loop.run_until(lambda: not is_reply_owed(), min(time.monotonic() + MAX_SILENCE, end))


def has_own_work() -> bool:
    """Whether one of the message's tasks waits for a request or a command."""
    return loop.has_own_requests() or any(
        has_open_command(stream) and tasks.is_own(stream.writer) for stream in event_loop.list_streams()
    )


def wait_for_own_work():
    if not loop.run_until(lambda: not has_own_work(), time.monotonic() + time_left()):
        raise TimeoutError(
            "the handler answered, but one of its requests or commands didn't finish before the deadline; "
            "await its task, or give it a timeout"
        )


def has_requests() -> bool:
    """Whether a task waits for a request or a new connection. Long polls in the background don't count."""
    count = loop.count_requests()
    return count > 0 and count > sum(map(is_long_poll, loop.list_background_requests()))


def is_long_poll(request: exchange.Exchange) -> bool:
    """Whether a background request is probably a long poll, for which calls don't wait.

    A client that polls starts its next request immediately, so waiting for those would delay every answer.
    """
    return request.method == "GET" and _long_poll_ends.get(request.server, 0) > time.monotonic()


def has_open_command(stream: tcp.Stream) -> bool:
    """Whether the task that has written to the connection still waits, and nothing has arrived since."""
    return stream.expects_input and tasks.may_wait_for_server(stream.writer)


def is_reply_owed() -> bool:
    """Whether a connection may be waiting for its server, and hasn't been silent for too long."""
    for stream in event_loop.list_streams():
        # In the last call, we wait however long the server is silent, because no later call could read the reply.
        if _is_last_call and has_open_command(stream):
            return True
        # A reply may arrive in parts, so a task that still waits may need more input although some has arrived.
        may_need_more = tasks.may_wait_for_server(stream.writer) and (_is_last_call or tasks.is_own(stream.writer))
        if stream.expects_input or may_need_more:
            stream.silence_end = stream.silence_end or time.monotonic() + MAX_SILENCE
            if time.monotonic() < stream.silence_end:
                return True
    return False


def end_call():
    """Closes the HTTP requests, which can't outlast a call, and reports failed work. Timers and tasks stay."""
    # `close_all` below cuts these requests off. The tasks that wait for them get their errors in the next call.
    for request in loop.list_background_requests():
        work.report_failure(f"a request to {request.server} was cut off, because no call could wait that long for it")
        if request.method == "GET" and not is_long_poll(request):
            _long_poll_ends[request.server] = time.monotonic() + LONG_POLL_SECONDS
    # Python itself would report a task's unread exception only when nothing refers to the task any more.
    while loop.failed_tasks:
        if (task := loop.failed_tasks.pop())._log_traceback:
            report_failure(task.exception())
    exchange.close_all()
    owners.leave_message()
    if threads.take_deadlock():
        # A deadlock has ended a thread pool's task. That may have been a worker loop that later messages need, so we
        # ask the host to replace this instance.
        work.retire()

    # Tell the host when the next timer is due. An exit hook counts as due now. If the instance then ends without a last
    # call, the host can report that work was lost.
    global _reported_due
    if (due := 0 if has_exit_hook() else loop.next_due()) != _reported_due:
        _reported_due = due
        work.set_next_due(None if due is None else int(min(max(due - time.monotonic(), 0), 2**32) * 1000))


def run_last_call(seconds: float):
    global _is_last_call
    _is_last_call = True
    run_due_work()
    # Timers come first, because an exit hook may close the client that they need.
    finish_timers(seconds / 2)

    if callable(on_sigterm := signal.getsignal(signal.SIGTERM)):
        with contextlib.suppress(SystemExit):
            on_sigterm(signal.SIGTERM, None)
            # The signal handler may have started a task, or have told one to end.
            finish_timers(time_left() / 2)
        finish_work(is_ack=False)

    # `atexit` passes the errors of its functions here.
    sys.unraisablehook = lambda failure: report_failure(failure.exc_value)
    atexit._run_exitfuncs()
    finish_work(is_ack=False)

    if any(map(has_open_command, event_loop.list_streams())):
        work.report_failure("a command was cut off, because its server hadn't answered when the instance ended")
    for task in filter(tasks.is_delayed_work, asyncio.all_tasks(loop)):
        name = task.get_coro().__qualname__
        work.report_failure(f"the task {name} was cut off in a pause, because its instance ended")


def finish_timers(seconds: float):
    end = time.monotonic() + seconds

    def has_timers() -> bool:
        return (due := loop.next_due()) is not None and due <= end

    finish_work(is_ack=False)
    while has_timers():
        loop.run_until(lambda: not has_timers())
        finish_work(is_ack=False)


def report_failure(error: BaseException):
    work.report_failure(errors.describe(error))


def report_uncaught(_loop, context: dict):
    """The loop's handler for errors. They don't fail the call, because asyncio normally only logs them."""
    is_work = "handle" in context or isinstance(context.get("future"), asyncio.Task)
    if is_work and "exception" in context and exchange.is_host_available:
        report_failure(context["exception"])
    else:
        loop.default_exception_handler(context)


loop.set_exception_handler(report_uncaught)
