"""An event loop for tasks, timers, HTTP requests and sockets.

asyncio's standard loop can't work here: it needs a pair of sockets through which threads wake it, and it does its own
TLS. We still use its transports. An *exchange* is one HTTP request with its response (../platform/exchange.py).

An instance has one loop for its whole life, and `asyncio.run` uses that loop too. So a client, a lock or a task that
one message has created still works for the next. The *owner* of a task is the message that has started it (owners.py).
life_cycle.py decides how long the loop runs in each call.
"""

import asyncio
import heapq
import math
import selectors
import signal
import time
import weakref
from asyncio.constants import SSL_HANDSHAKE_TIMEOUT
from asyncio.selector_events import BaseSelectorEventLoop
from collections import deque

from ..platform import exchange, sockets, tcp, threads, tls
from . import owners

#: How many rounds of the loop a thread's result gets to wake its tasks, before the next result comes.
MAX_ROUNDS_PER_RESULT = 8
#: A timer that is due within this many seconds may fire in the loop's next round.
TIMER_MARGIN = 0.05

#: The transports of all loops, by the number of their socket.
_transports = weakref.WeakValueDictionary()


class Selector(selectors.SelectSelector):
    """Waits for sockets and exchanges together."""

    def __init__(self):
        super().__init__()
        #: For each exchange, the future that a task awaits.
        self.waiting = {}
        #: For each of those exchanges, the owner of the waiting task.
        self.owners = {}

    def select(self, timeout=None):
        if threads.deferred and threads.may_run_tasks() and timeout != 0:
            # The functions of thread pools are deferred until somebody waits (threads.py). One of the loop's tasks may
            # be waiting for such a function, so we run them instead of blocking.
            asyncio.get_running_loop().run_deferred()
            return []
        if self._readers or self._writers:
            return super().select(timeout)

        if self.waiting:
            self._wake(exchange.wait(list(self.waiting), timeout))
        elif timeout is None:
            raise RuntimeError("deadlock: every task waits for another one")
        elif timeout > 0:
            time.sleep(timeout)
        return []

    def _select(self, readers, writers, _errors, timeout):
        readable, writable, exchanges = sockets.wait(list(readers), list(writers), list(self.waiting), timeout)
        self._wake(exchanges)
        return readable, writable, []

    def _wake(self, exchanges):
        for pending in exchanges:
            if not self.waiting[pending].done():
                self.waiting[pending].set_result(None)


class EventLoop(BaseSelectorEventLoop):
    _transports = _transports

    def __init__(self):
        # Skips the direct base class, which would create the pair of sockets.
        asyncio.BaseEventLoop.__init__(self)
        self._selector = Selector()
        #: The callbacks of threads that `_pass_on` still holds back.
        self._results: deque[asyncio.Handle] = deque()

    def close(self):
        asyncio.BaseEventLoop.close(self)
        # Breaks a reference cycle, so that the selector is freed without waiting for the garbage collector.
        self._selector.close()

    async def wait_for(self, pending: exchange.Exchange | tcp.Interest):
        """Waits until the HTTP request or the TCP connection `pending` can continue."""
        future = self._selector.waiting[pending] = self.create_future()
        self._selector.owners[pending] = owners.owner.get()
        try:
            await future
        finally:
            del self._selector.waiting[pending], self._selector.owners[pending]

    def next_due(self) -> float | None:
        """Returns when the next timer is due, on the monotonic clock, or None if there is no timer."""
        while self._scheduled and self._scheduled[0].cancelled():
            self._timer_cancelled_count -= 1
            heapq.heappop(self._scheduled)._scheduled = False
        return self._scheduled[0].when() if self._scheduled else None

    def run_deferred(self):
        """Runs the functions that were submitted to thread pools, and that threads.py has put off until now.

        Such a function blocks this loop. If it then waits for one of the loop's tasks, that is a deadlock. To detect
        it, threads.py needs to know when one of the loop's tasks could continue: now (0), at the next timer, or never.
        """
        if threads.deferred and threads.may_run_tasks():
            is_busy = self._selector.waiting or any(it._callback != self.run_deferred for it in self._ready)
            earlier = len(self._ready)
            threads.run_deferred(0 if is_busy else self.next_due() or math.inf)
            added = [self._ready.pop() for _ in range(len(self._ready) - earlier)]
            is_passing_on = bool(self._results)
            self._results.extend(sorted(reversed(added), key=find_end))
            if not is_passing_on:
                self._pass_on(0)

    def _pass_on(self, rounds: int) -> None:
        """Passes results on one by one, in the order in which threads would have finished. So a task that waits for the
        first result, as in `asyncio.wait`, sees only that one. `rounds` limits the wait for the previous one's tasks.
        """
        results = self._results
        if results and (not self._ready or rounds == 0):
            self._ready.append(results.popleft())
            rounds = MAX_ROUNDS_PER_RESULT

        # A timeout must not overtake the results that would have come before it. Other callbacks needn't wait at all.
        due = self.next_due()
        is_due = due is not None and due < time.monotonic() + TIMER_MARGIN
        while results and find_end(results[0]) <= (due if is_due else -math.inf):
            self._ready.append(results.popleft())

        if results:
            self.call_soon(self._pass_on, rounds - 1, context=results[0].get_context())

    def add_signal_handler(self, sig, callback, *args):
        """The only signal that ever arrives is SIGTERM, which life_cycle.py simulates before the instance stops."""
        signal.signal(sig, lambda *_: self.call_soon(callback, *args))

    def remove_signal_handler(self, sig):
        return callable(signal.signal(sig, signal.SIG_DFL))

    def _write_to_self(self):
        """Other threads wake the loop with this, but there are none."""

    async def shutdown_default_executor(self, timeout=None):
        """Does nothing. The standard method starts a thread to wait for the executor's threads, but we have no
        threads.
        """

    async def getaddrinfo(self, host, port, **options):
        """The standard method uses an executor, where `socket.getaddrinfo` can't see who has asked."""
        if sockets.is_called_by_project():
            return sockets.list_addresses(host, port)
        return await super().getaddrinfo(host, port, **options)

    async def sock_connect(self, sock, address):
        """The standard method would report only an error's number, without the host's advice."""
        try:
            sock.connect(address)
        except BlockingIOError:
            await self._establish(sock.stream)

    async def _create_connection_transport(self, sock, factory, ssl, server_hostname, ssl_handshake_timeout=None, **_):
        """The last step of `create_connection`. The host encrypts, so the transport is always a plain one."""
        context = tls.create_default_context() if ssl is True else ssl
        if context:
            try:
                await self._shake_hands(sock.stream, context, server_hostname, ssl_handshake_timeout)
            except BaseException:
                sock.close()
                raise

        transport, protocol = await super()._create_connection_transport(sock, factory, None, None)
        transport._extra["sslcontext"] = context or None
        return transport, protocol

    async def start_tls(self, transport, protocol, sslcontext, *, server_side=False, server_hostname=None, **options):
        if server_side:
            sockets.refuse()
        transport.pause_reading()
        try:
            flush(transport)
            stream = transport._sock.stream
            await self._shake_hands(stream, sslcontext, server_hostname, options.get("ssl_handshake_timeout"))
        except BaseException:
            transport.close()
            raise

        # Discard the input from before the handshake. It wasn't encrypted, so an attacker could have inserted it.
        if isinstance(protocol, asyncio.StreamReaderProtocol) and protocol._stream_reader:
            protocol._stream_reader._buffer.clear()
        transport._extra["sslcontext"] = sslcontext
        transport.set_protocol(protocol)
        transport.resume_reading()
        return transport

    async def _shake_hands(self, stream: tcp.Stream, context, server_name, timeout):
        stream.start_tls(context, server_name)
        await asyncio.wait_for(self._establish(stream), timeout or SSL_HANDSHAKE_TIMEOUT)

    async def _establish(self, stream: tcp.Stream):
        while not stream.is_established():
            await self.wait_for(tcp.Interest(stream, tcp.WRITE))

    create_server = create_datagram_endpoint = create_unix_connection = create_unix_server = sockets.refuse


def find_end(callback: asyncio.Handle) -> float:
    """If a callback passes on the result of an executor's function, returns when a thread would have finished that."""
    futures = (it for it in callback._args or () if isinstance(it, threads.DeferredFuture))
    return next((future.would_end for future in futures), -math.inf)


class InstanceLoop(EventLoop):
    """The instance's permanent loop. It adds the methods with which life_cycle.py runs it for a limited time."""

    def __init__(self):
        super().__init__()
        #: The tasks that have failed in this call, and whose exception no code had read when they ended.
        self.failed_tasks = []

    def create_task(self, coro, **options):
        task = super().create_task(coro, **options)
        task.add_done_callback(self._note_failure)
        return task

    def _note_failure(self, task):
        # asyncio sets this flag when a task fails, and clears it when code reads the exception.
        if task._log_traceback:
            self.failed_tasks.append(task)

    def close(self):
        """Stays open for the next `asyncio.run`."""
        self._asyncgens_shutdown_called = False

    def is_ready(self) -> bool:
        return bool(self._ready)

    def has_own_ready_work(self) -> bool:
        """Whether a task or callback of the current message is ready to run."""
        return owners.current is not None and any(
            it.get_context().get(owners.owner) == owners.current for it in self._ready
        )

    def count_requests(self) -> int:
        """How many requests and new connections the tasks wait for."""
        return len(self._selector.waiting)

    def has_own_requests(self) -> bool:
        """Whether a task of the current message waits for a request or a new connection."""
        return owners.current is not None and owners.current in self._selector.owners.values()

    def list_background_requests(self) -> list[exchange.Exchange]:
        """The open requests that the current message hasn't started."""
        if not self._selector.owners:
            return []
        waiting = self._selector.owners.items()
        others = [pending for pending, owner in waiting if owners.current is None or owner != owners.current]
        return [it for it in others if isinstance(it, exchange.Exchange)]

    def wake_waiting(self):
        """Wakes the tasks whose requests the end of the previous call has cut off, so that they get their errors."""
        if self._selector.waiting:
            self._selector._wake(list(self._selector.waiting))

    def run_until(self, is_done, end: float | None = None) -> bool:
        """Runs the loop until `is_done()` is true. Returns False if the monotonic clock reaches `end` first."""
        limit = None if end is None else self.call_at(end, lambda: None)
        self._run_forever_setup()
        try:
            while not (result := is_done()) and (end is None or time.monotonic() < end):
                self._run_once()
            return result
        finally:
            self._run_forever_cleanup()
            if limit:
                limit.cancel()

    def run_ready(self, max_rounds: int):
        """Runs the callbacks that are ready, and those that they schedule, for at most `max_rounds` rounds.

        It fires no timers, because a timer with a short interval would keep the loop running.
        """
        self._run_forever_setup()
        try:
            for _ in range(max_rounds):
                if not self._ready:
                    break
                for _ in range(len(self._ready)):
                    if not (handle := self._ready.popleft()).cancelled():
                        handle._run()
        finally:
            self._run_forever_cleanup()

    def run_due_timers(self):
        self.call_soon(self.stop)
        self.run_forever()


instance_loop = InstanceLoop()


def new_event_loop() -> EventLoop:
    """Returns the instance's loop, or a new one if that is already running.

    A new one is needed only in a thread pool's function, while the instance's loop waits for that function.
    """
    return EventLoop() if instance_loop.is_running() else instance_loop


def resolve(result):
    """Runs `result` if it is a coroutine, and returns its value. Returns any other `result` unchanged.

    Unlike `asyncio.run`, this doesn't cancel the tasks that are left.
    """
    if not asyncio.iscoroutine(result):
        return result
    # We bypass `create_task`, which would record a failure for a later report. This task's exception is raised here.
    return instance_loop.run_until_complete(asyncio.Task(result, loop=instance_loop))


def cancel_own_tasks(loop):
    """Replaces the last step of `asyncio.run`, which would also cancel the tasks that earlier messages have left."""
    tasks = [it for it in asyncio.all_tasks(loop) if it.get_context().get(owners.owner) == owners.owner.get()]
    for task in tasks:
        task.cancel()
    if tasks:
        loop.run_until_complete(asyncio.gather(*tasks, return_exceptions=True))


def list_streams() -> list[tcp.Stream]:
    """The connections whose input a task may be waiting for."""
    if not _transports.data or not asyncio.all_tasks(instance_loop):
        return []
    streams = [it._sock.stream for it in _transports.values() if it._loop is instance_loop and it.is_reading()]
    return [stream for stream in streams if stream]


def read_transports():
    """Reads the input that has arrived between calls, while no loop was running.

    That lets a client notice that the server has closed a connection, before the client uses it again.
    """
    if _transports.data:
        for transport in list(_transports.values()):
            if transport.is_reading() and transport._sock.is_ready(tcp.READ):
                transport._read_ready()


def flush_transports():
    """Sends the bytes that the handler has written, but that are still in asyncio's buffers."""
    if _transports.data:
        for transport in list(_transports.values()):
            flush(transport)


def flush(transport):
    while transport.get_write_buffer_size():
        sockets.wait([], [transport._sock], [], None)
        transport._write_ready()


def install():
    # componentize-py has marked its own loop as running. That one needs WASI 0.3, and `asyncio.run` refuses to start
    # while another loop runs.
    asyncio._set_running_loop(None)
    asyncio.new_event_loop = asyncio.events.new_event_loop = new_event_loop
    asyncio.events._get_event_loop_policy()._loop_factory = new_event_loop
    asyncio.runners._cancel_all_tasks = cancel_own_tasks
    # Code for Python before 3.14 expects `get_event_loop()` to create a loop. It now raises unless one is set.
    asyncio.set_event_loop(instance_loop)
