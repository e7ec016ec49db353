"""A TCP connection of the host, with the timeouts and exceptions of a socket. It stays open between calls.

Timeouts are in seconds. None waits forever, and 0 raises `BlockingIOError` instead of waiting. Nothing is buffered
here, so no unencrypted input can be left over when TLS starts.
"""

import asyncio
import errno
import gc
import socket
import time

from componentize_py_types import Err
from wit_world.imports import connections, monotonic_clock
from wit_world.imports.connections import Direction, FailureKind

from . import exchange, tls
from .connection import normalize

READ, WRITE = Direction.READ, Direction.WRITE

#: The host transfers at most this much in one step.
MAX_BYTES = 64 * 1024
#: With this many open streams, we collect garbage before we open another.
MANY_STREAMS = 8

ERRORS = {
    FailureKind.DENIED: (PermissionError, errno.EACCES),
    FailureKind.DNS: (socket.gaierror, socket.EAI_NONAME),
    FailureKind.REFUSED: (ConnectionRefusedError, errno.ECONNREFUSED),
    FailureKind.UNREACHABLE: (OSError, errno.EHOSTUNREACH),
    FailureKind.TIMEOUT: (TimeoutError, errno.ETIMEDOUT),
    FailureKind.LIMIT: (OSError, errno.EMFILE),
    FailureKind.RESET: (ConnectionResetError, errno.ECONNRESET),
    FailureKind.CERTIFICATE: (tls.SSLCertVerificationError, tls.SSL_ERROR_SSL),
    FailureKind.TLS: (tls.SSLError, tls.SSL_ERROR_SSL),
}

_open_streams = 0


class Stream:
    _handle = None
    #: Whether the client has asked for TLS without verification.
    _is_unverified = False
    #: Whether the client has connected or written, and the server has sent nothing since.
    expects_input = True
    #: Before a call ends, engine/life_cycle.py waits a while for that input. When it starts to wait, it stores here the
    #: time at which it gives up, on the monotonic clock.
    silence_end = None
    #: The asyncio task that has connected or written last, or None if that happened outside of a task.
    writer = None

    def __init__(self, host: str, port: int):
        """Starts to connect."""
        global _open_streams
        if not 0 <= port <= 65535:
            raise OverflowError("port must be 0-65535")
        # Some handlers create a client for each message, and never close it. Collecting garbage closes their streams.
        # Left to itself, the collector may run only after the host's limit on connections is reached.
        if _open_streams >= MANY_STREAMS:
            gc.collect()

        self._handle = connections.connect(normalize(host or "localhost"), port)
        _open_streams += 1
        self._note_output()

    @property
    def handle(self) -> connections.Connection:
        if self._handle is None:
            raise OSError(errno.EBADF, "the socket is closed")
        return self._handle

    def start_tls(self, context: tls.SSLContext, server_name: str | None):
        context.check_supported()
        self._is_unverified = context.verify_mode == tls.CERT_NONE or not context.check_hostname

        authorities = context.authorities or None
        # In Python, loading certificate authorities adds to the default ones, but in the host it replaces them. So we
        # append the host's default ones.
        if authorities and context.has_default_authorities:
            authorities += "".join(map(tls.DER_cert_to_PEM_cert, connections.get_certificate_authorities()))
        name = normalize(server_name) if server_name else None
        self.handle.start_tls(connections.TlsOptions(name, authorities, context.identity))

    def is_established(self) -> bool:
        """Whether connecting and the handshake are complete. Raises if they have failed."""
        return self._call(self.handle.is_established)

    def establish(self, timeout: float | None):
        deadline = to_deadline(timeout)
        while not self.is_established():
            self._wait(WRITE, deadline)

    def read(self, max_bytes: int, timeout: float | None) -> bytes:
        """Returns no bytes if the server has closed the connection."""
        if max_bytes < 0:
            raise ValueError("negative buffersize in recv")
        if max_bytes == 0:
            return b""

        deadline = to_deadline(timeout)
        while (data := self._call(self.handle.read, min(max_bytes, MAX_BYTES))) == b"":
            self._wait(READ, deadline)
        self.expects_input, self.silence_end = False, None
        return data or b""

    def write(self, data, timeout: float | None) -> int:
        """Returns how many bytes the host has accepted."""
        return self._write(memoryview(data).cast("B"), to_deadline(timeout))

    def write_all(self, data, timeout: float | None):
        rest, deadline = memoryview(data).cast("B"), to_deadline(timeout)
        while rest:
            rest = rest[self._write(rest, deadline) :]

    def _note_output(self):
        self.expects_input = True
        self.writer = asyncio._get_running_loop() and asyncio.current_task()

    def _write(self, data: memoryview, deadline: float | None) -> int:
        self._note_output()
        piece = bytes(data[:MAX_BYTES])
        while (size := self._call(self.handle.write, piece)) == 0 and piece:
            self._wait(WRITE, deadline)
        return size

    def end_output(self):
        self.handle.end_output()

    def is_ready(self, direction: Direction) -> bool:
        return self.handle.wait(direction, 0)

    def _wait(self, direction: Direction, deadline: float | None):
        if deadline == 0:
            raise BlockingIOError(errno.EAGAIN, "Resource temporarily unavailable")

        exchange.start_unread()
        milliseconds = None if deadline is None else exchange.to_milliseconds(max(deadline - time.monotonic(), 0))
        if not self.handle.wait(direction, milliseconds):
            raise TimeoutError("timed out")

    def _call(self, function, *args):
        try:
            return function(*args)
        except Err as error:
            failure = error.value

        text = failure.message
        if failure.kind is FailureKind.CERTIFICATE:
            if self._is_unverified:
                text += "; the host always verifies certificates, although this client didn't ask for that"
            if tls.CA_FILE not in text:
                text += f"; to trust a private authority, pass it to the client or add it to `{tls.CA_FILE}`"
        kind, number = ERRORS[failure.kind]
        raise kind(number, text)

    def close(self):
        global _open_streams
        if self._handle is not None:
            exchange.drop(self._handle)
            self._handle = None
            _open_streams -= 1

    # The garbage collector doesn't drop handles (see handles.py).
    __del__ = close


class Interest:
    """Something to wait for: a stream becoming readable or writable. It has the methods that `exchange.wait` needs."""

    def __init__(self, stream: Stream, direction: Direction):
        self._stream, self._direction = stream, direction

    def subscribe(self):
        if self._stream._handle is None:
            # Another task has closed the socket.
            return monotonic_clock.subscribe_duration(0)
        return self._stream.handle.subscribe(self._direction)

    def unsubscribe(self, pollable, _is_ready: bool):
        exchange.drop(pollable)


def to_deadline(timeout: float | None) -> float | None:
    """Returns the time at which a timeout ends. None (wait forever) and 0 (don't wait) stay as they are."""
    return time.monotonic() + timeout if timeout else timeout
