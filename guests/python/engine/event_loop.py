"""An event loop for tasks, timers, HTTP requests and sockets.

The standard one needs a pair of sockets for threads, and does its own TLS. We keep its transports.

An instance has one loop for its whole life, which `asyncio.run` gets too. So a client, a lock or a task that one message
has created still works in the next. life_cycle.py decides how long the loop runs in each call.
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

from ..platform import exchange, sockets, tcp, threads, tls
from . import owners

#: The transports of all loops, by the number of their socket.
_transports = weakref.WeakValueDictionary()


class Selector(selectors.SelectSelector):
    """Waits for sockets and exchanges together."""

    def __init__(self):
        super().__init__()
        #: For each exchange, the future that a task awaits.
        self.waiting = {}
        #: For each of them, the owner of that task.
        self.owners = {}

    def select(self, timeout=None):
        if threads.deferred and threads.may_run_tasks() and timeout != 0:
            # A task may be waiting for one of them.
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

    def close(self):
        asyncio.BaseEventLoop.close(self)
        # Breaks a cycle, which would wait for the garbage collector.
        self._selector.close()

    async def wait_for(self, pending: exchange.Exchange | tcp.Interest):
        """Waits until it can continue."""
        future = self._selector.waiting[pending] = self.create_future()
        self._selector.owners[pending] = owners.owner.get()
        try:
            await future
        finally:
            del self._selector.waiting[pending], self._selector.owners[pending]

    def next_due(self) -> float | None:
        """When the next timer is due, on the monotonic clock."""
        while self._scheduled and self._scheduled[0].cancelled():
            self._timer_cancelled_count -= 1
            heapq.heappop(self._scheduled)._scheduled = False
        return self._scheduled[0].when() if self._scheduled else None

    def run_deferred(self):
        """Runs the tasks of thread pools, and tells them when one of the loop's own tasks could continue."""
        if threads.deferred and threads.may_run_tasks():
            is_busy = self._selector.waiting or any(it._callback != self.run_deferred for it in self._ready)
            threads.run_deferred(0 if is_busy else self.next_due() or math.inf)

    def add_signal_handler(self, sig, callback, *args):
        """Only the last call sends a signal."""
        signal.signal(sig, lambda *_: self.call_soon(callback, *args))

    def remove_signal_handler(self, sig):
        return callable(signal.signal(sig, signal.SIG_DFL))

    def _write_to_self(self):
        """Other threads wake the loop with this, but there are none."""

    async def shutdown_default_executor(self, timeout=None):
        """The standard method starts a thread to wait for tasks, but ours have finished."""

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

        # Input from before the handshake could be an attacker's.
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


class InstanceLoop(EventLoop):
    """Adds ways to run for a part of a call."""

    def __init__(self):
        super().__init__()
        #: The tasks that have ended with an exception in this call, which nothing had read by then.
        self.failed_tasks = []

    def create_task(self, coro, **options):
        task = super().create_task(coro, **options)
        task.add_done_callback(self._note_failure)
        return task

    def _note_failure(self, task):
        if task._log_traceback:
            self.failed_tasks.append(task)

    def close(self):
        """Stays open for the next `asyncio.run`."""
        self._asyncgens_shutdown_called = False

    def is_ready(self) -> bool:
        return bool(self._ready)

    def has_own_ready_work(self) -> bool:
        return owners.current is not None and any(
            it.get_context().get(owners.owner) == owners.current for it in self._ready
        )

    def count_requests(self) -> int:
        """How many requests and new connections the tasks wait for."""
        return len(self._selector.waiting)

    def has_own_requests(self) -> bool:
        return owners.current is not None and owners.current in self._selector.owners.values()

    def list_background_requests(self) -> list[exchange.Exchange]:
        """The open requests that the current message hasn't started."""
        if not self._selector.owners:
            return []
        waiting = self._selector.owners.items()
        others = [pending for pending, owner in waiting if owners.current is None or owner != owners.current]
        return [it for it in others if isinstance(it, exchange.Exchange)]

    def wake_waiting(self):
        """Lets tasks notice that their requests have ended with the previous call."""
        if self._selector.waiting:
            self._selector._wake(list(self._selector.waiting))

    def run_until(self, is_done, end: float | None = None) -> bool:
        """Returns false if the monotonic clock reaches `end` first."""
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
        """Fires no timer, so that a busy one can't prolong this."""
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
    """Only a pool's task can run a second loop, while the first one waits for it."""
    return EventLoop() if instance_loop.is_running() else instance_loop


def resolve(result):
    """Runs a coroutine. Unlike `asyncio.run`, it doesn't cancel the tasks that are left. Returns other values."""
    if not asyncio.iscoroutine(result):
        return result
    # Its exception is raised here, so it needs no callback from `create_task`.
    return instance_loop.run_until_complete(asyncio.Task(result, loop=instance_loop))


def cancel_own_tasks(loop):
    """`asyncio.run` ends with this. The original would also cancel the tasks that earlier messages have left."""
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
    """No loop runs between calls. This lets clients notice a closed connection before they use it."""
    if _transports.data:
        for transport in list(_transports.values()):
            if transport.is_reading() and transport._sock.is_ready(tcp.READ):
                transport._read_ready()


def flush_transports():
    """Sends what the handler has written without waiting for it."""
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
