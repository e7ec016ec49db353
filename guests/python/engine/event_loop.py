"""An event loop for tasks, timers, HTTP requests and sockets.

The standard one needs a pair of sockets for threads, and does its own TLS. We keep its transports.
"""

import asyncio
import selectors
import time
import weakref
from asyncio.constants import SSL_HANDSHAKE_TIMEOUT
from asyncio.selector_events import BaseSelectorEventLoop

from ..platform import exchange, sockets, tcp, tls

#: The transports of all loops, by the number of their socket.
_transports = weakref.WeakValueDictionary()

#: The loops that `close` has kept for `new_event_loop`.
_kept_loops = []


class Selector(selectors.SelectSelector):
    """Waits for sockets and exchanges together."""

    def __init__(self):
        super().__init__()
        #: For each exchange, the future that a task awaits.
        self.waiting = {}

    def select(self, timeout=None):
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
    _has_connected = False

    def __init__(self):
        # Skips the direct base class, which would create the pair of sockets.
        asyncio.BaseEventLoop.__init__(self)
        self._selector = Selector()

    def close(self):
        """Keeps a loop that has made a connection.

        Each message has its own `asyncio.run`, but a client's connections work only in the loop that made them.
        """
        if not self._has_connected or self.is_running():
            asyncio.BaseEventLoop.close(self)
            # Breaks a cycle, which would wait for the garbage collector.
            self._selector.close()
        elif self not in _kept_loops:
            for timer in self._scheduled:
                timer.cancel()
            self._asyncgens_shutdown_called = False
            _kept_loops.append(self)

    async def wait_for(self, pending: exchange.Exchange | tcp.Interest):
        """Waits until it can continue."""
        future = self._selector.waiting[pending] = self.create_future()
        try:
            await future
        finally:
            del self._selector.waiting[pending]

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
        self._has_connected = True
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


def new_event_loop() -> EventLoop:
    return _kept_loops.pop() if _kept_loops else EventLoop()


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
    # Code for Python before 3.14 expects `get_event_loop()` to create a loop. It now raises unless one is set.
    asyncio.set_event_loop(EventLoop())
