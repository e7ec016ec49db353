"""Stands in for sockets and `select`. A `Socket` works in one of two ways, depending on who connects it.

For an HTTP client, it connects to nothing. It gives its bytes to a `Connection` (connection.py), and adds the blocking
and the timeouts that clients expect. For other callers, it has a `Stream` (tcp.py), which needs `grants.tcp`.
"""

import errno
import ipaddress
import itertools
import select
import selectors
import socket
import sys
import time
import weakref
from types import FrameType
from typing import NoReturn

from ..engine import LIBRARIES, RUNTIME, STANDARD_LIBRARY, imports
from ..libraries import ALL_LIBRARIES
from . import exchange, system, tcp, tls
from .connection import Connection, normalize, unsupported

ONLY_TCP = "a handler can't listen, bind, or use UDP or Unix sockets; connect to a server in `grants.tcp`"

#: These modules use `grants.http`. Their `connect` succeeds without reaching the server.
HTTP_CLIENTS = [module for library in ALL_LIBRARIES for module in library.http_clients]

#: The options that are 0 for a new socket on every system. We don't know the defaults of the others.
ZERO_OPTIONS = {(socket.SOL_SOCKET, it) for it in (socket.SO_ERROR, socket.SO_KEEPALIVE, socket.SO_REUSEADDR)}
ZERO_OPTIONS.add((socket.IPPROTO_TCP, socket.TCP_NODELAY))

#: Made-up file descriptors, far above those of real files. `find_socket` finds a socket by its number.
_numbers = itertools.count(1_000_000)
_by_number = weakref.WeakValueDictionary()


def refuse(*_args, **_kwargs):
    raise unsupported(ONLY_TCP)


class Socket:
    #: A connected socket has either a `Connection`, for an HTTP client, or a TCP `Stream`.
    connection = stream = None
    #: Set by `start_tls`.
    context = server_hostname = None

    _number = None
    #: Whether the project's code has connected an HTTP client, and hasn't sent a request yet.
    _is_probe = False
    # The standard library's `makefile` needs these two names. The first counts the socket's open files.
    _io_refs = 0
    _closed = False

    def __init__(self, family=socket.AF_INET, type=socket.SOCK_STREAM, proto=0, fileno=None):
        if fileno is not None:
            raise unsupported("a handler can't create a socket from a file descriptor")
        self.family, self.proto = family, proto
        self.type = type & ~(socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        self.timeout = 0.0 if type & socket.SOCK_NONBLOCK else socket.getdefaulttimeout()
        self._options = {(socket.SOL_SOCKET, socket.SO_TYPE): self.type}

    def connect(self, address):
        if self.type != socket.SOCK_STREAM or isinstance(address, (str, bytes)):
            refuse()
        if not exchange.is_host_available:
            # A library connects while the build imports it. That may work in an instance, so each imports it again.
            imports.depend_on_instance()
            raise OSError(errno.ENETDOWN, "there is no network during the build")
        if self._closed:
            raise self._unconnected_error()
        if self.stream:
            raise OSError(errno.EISCONN if self.stream.is_established() else errno.EALREADY, "already connected")

        self._address = address[:2]
        if is_called_by_http_client():
            self.connection = Connection(address[0], int(address[1]), self.timeout)
            self._is_probe = is_connected_by_project()
            if self.context:
                self._start_https()
        else:
            self._connect_stream(address[0], int(address[1]))

    def _connect_stream(self, host: str, port: int):
        stream = tcp.Stream(host, port)
        try:
            if self.context:
                stream.start_tls(self.context, self.server_hostname)
            if self.timeout != 0:
                stream.establish(self.timeout)
        except BaseException:
            stream.close()
            raise

        self.stream = stream
        if self.timeout == 0:
            raise BlockingIOError(errno.EINPROGRESS, "Operation now in progress")

    def connect_ex(self, address):
        return error_number(self.connect, address)

    def start_tls(self, context, server_name, should_wait: bool):
        """Called by tls.py, before or after `connect`. The host does the handshake."""
        if self.context:
            raise unsupported("a handler can't use TLS inside TLS")
        self.context, self.server_hostname = context, server_name
        try:
            if self.connection:
                self._start_https()
            elif self.stream:
                self.stream.start_tls(context, server_name)
                if should_wait:
                    self.do_handshake()
        except BaseException:
            # A client that ignores the error must not continue without TLS.
            self._io_refs, self._is_probe = 0, False
            self.close()
            raise

    def _start_https(self):
        self.connection.scheme = "https"
        self.context.check_supported_for_http()
        if self.server_hostname and normalize(self.server_hostname) != self.connection.host:
            raise unsupported(f"the name for TLS must be the server of the URL, {self.connection.host}")

    def do_handshake(self):
        if self.stream:
            self._call_stream(tcp.WRITE, self.stream.establish)
        else:
            self._connected()

    def _call_stream(self, direction, method, *args, flags=0):
        if flags and flags & ~(socket.MSG_DONTWAIT | socket.MSG_NOSIGNAL):
            raise unsupported("a handler's sockets support only the flags MSG_DONTWAIT and MSG_NOSIGNAL")
        try:
            return method(*args, 0 if flags and flags & socket.MSG_DONTWAIT else self.timeout)
        except BlockingIOError:
            if not self.context:
                raise
        if direction is tcp.READ:
            raise tls.SSLWantReadError(tls.SSL_ERROR_WANT_READ, "The operation did not complete (read)")
        raise tls.SSLWantWriteError(tls.SSL_ERROR_WANT_WRITE, "The operation did not complete (write)")

    def sendall(self, data, flags=0):
        if self.stream:
            return self._call_stream(tcp.WRITE, self.stream.write_all, data, flags=flags)
        connection, self._is_probe = self._connected(), False
        connection.send(bytes(data))
        while not connection.flush():
            if not self._wait(self.timeout):
                raise TimeoutError("timed out")

    def send(self, data, flags=0):
        if self.stream:
            return self._call_stream(tcp.WRITE, self.stream.write, data, flags=flags)
        self.sendall(data)
        return memoryview(data).nbytes

    def recv(self, max_bytes, flags=0):
        if self.stream:
            return self._call_stream(tcp.READ, self.stream.read, max_bytes, flags=flags)
        connection = self._connected()
        seconds = connection.start_read(self.timeout)
        while not connection.is_readable():
            if not self._wait(seconds):
                raise connection.exchange.timeout_error()
        return connection.take(max_bytes)

    def recv_into(self, buffer, max_bytes=0, flags=0):
        data = self.recv(max_bytes or len(buffer), flags)
        buffer[: len(data)] = data
        return len(data)

    def _connected(self) -> Connection:
        if self.connection is None:
            raise self._unconnected_error()
        return self.connection

    def _unconnected_error(self) -> OSError:
        if self._closed:
            return OSError(errno.EBADF, "the socket is closed")
        return OSError(errno.ENOTCONN, "the socket isn't connected")

    def is_ready(self, direction) -> bool:
        if self.stream:
            return self.stream.is_ready(direction)
        return direction is tcp.WRITE or self.connection is None or self.connection.is_readable()

    def _wait(self, seconds) -> bool:
        if self.connection.exchange is None:
            raise unsupported("a handler must send a request before it can read")
        return bool(exchange.wait([self.connection.exchange], seconds))

    # `http.client` reads a response through a file, and may close the socket first. These methods of the real class
    # count the files, and call `close` again after the last.
    makefile = socket.socket.makefile
    _decref_socketios = socket.socket._decref_socketios

    def close(self):
        self._closed = True
        if self._io_refs <= 0 and self.connection:
            self.connection.close()
            self.connection = None
        if self._io_refs <= 0 and self.stream:
            self.stream.close()
            self.stream = None
        was_probe, self._is_probe = self._is_probe, False
        if was_probe and sys.exception() is None:
            # Not an `OSError`, which the caller would take as proof that the server is down.
            raise RuntimeError("connect() doesn't test a server, because the host connects later; send a request")

    def shutdown(self, how):
        if how != socket.SHUT_RD and self.stream:
            self.stream.end_output()
        if how != socket.SHUT_WR and self.connection:
            self.connection.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def fileno(self):
        if self._number is None:
            self._number = next(_numbers)
            _by_number[self._number] = self
        return self._number if self.connection or self.stream or not self._closed else -1

    def settimeout(self, seconds):
        self.timeout = seconds

    def gettimeout(self):
        return self.timeout

    def setblocking(self, is_blocking):
        self.timeout = None if is_blocking else 0.0

    def getblocking(self):
        return self.timeout != 0

    def setsockopt(self, level, option, value, _length=None):
        """Only remembers the value for `getsockopt`. The host sets the real options, such as TCP_NODELAY."""
        if level == socket.SOL_SOCKET and option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            raise unsupported("a handler can't set a socket's timeout as an option; use settimeout()")
        self._options[level, option] = value

    def getsockopt(self, level, option, _length=None):
        if (level, option) == (socket.SOL_SOCKET, socket.SO_ERROR) and self.stream:
            return error_number(self.stream.is_established)
        if (level, option) not in self._options and (level, option) not in ZERO_OPTIONS:
            raise unsupported("a handler can't read this option of a socket, because the host sets it")
        return self._options.get((level, option), 0)

    def getsockname(self):
        raise unsupported("a handler can't see its local address")

    def getpeername(self):
        if not self.stream:
            self._connected()
        return self._address

    def getpeercert(self, binary_form=False):
        """Makes up a certificate with the server's name, because libraries check that name.

        That is safe: the host checks the real certificate, and sends nothing unless it has this name. The
        project's own code would ask for more, such as the date of expiry.
        """
        if binary_form or is_called_by_project():
            raise unsupported("a handler can't see the server's certificate; the host verifies it")
        host = normalize(self.server_hostname or self.getpeername()[0])
        is_address = ":" in host or host.replace(".", "").isdigit()
        return {"subjectAltName": (("IP Address" if is_address else "DNS", host),)}

    def selected_alpn_protocol(self):
        return None

    def pending(self):
        """Reports that no decrypted bytes are buffered here. They wait in the host, where `select` sees them."""
        return 0

    def unwrap(self):
        raise unsupported("a handler can't end TLS without closing the socket")

    accept = bind = listen = recvfrom = sendto = refuse


def error_number(function, *args) -> int:
    """Calls the function, and returns 0 or the `errno` of its error, as `connect_ex` does."""
    try:
        function(*args)
        return 0
    except OSError as error:
        # We raise these errors anyway. As mere numbers they would lose their advice, and look like a closed port.
        if error.errno in (errno.EACCES, errno.ENOTSUP) or isinstance(error, (socket.gaierror, tls.SSLError)):
            raise
        return error.errno or errno.EAGAIN


def peek(file: socket.SocketIO, _size: int) -> bytes:
    """Becomes `SocketIO.peek`. Without it, `readline` reads single bytes from the unbuffered file that botocore
    uses.
    """
    connection = file._sock and file._sock.connection
    return connection.received if connection else b""


def is_called_by_http_client() -> bool:
    # Skips this function, its caller in this file, and helpers such as `socket.create_connection`.
    frame = sys._getframe(2)
    while frame.f_globals is vars(socket):
        frame = frame.f_back
    module = frame.f_globals.get("__name__", "")
    return any(client in module for client in HTTP_CLIENTS)


def is_connected_by_project() -> bool:
    """Whether the project's own code has called an HTTP client's `connect`."""
    frame = sys._getframe(2)
    while frame.f_globals is vars(socket) or (frame.f_code.co_name == "connect" and not is_in_project(frame)):
        frame = frame.f_back
    return is_in_project(frame) and frame.f_code.co_name != "connect"


def is_called_by_project() -> bool:
    """Whether the project's own code has called the function that calls this."""
    return is_in_project(sys._getframe(2))


def is_in_project(frame: FrameType) -> bool:
    return not frame.f_code.co_filename.startswith((f"{LIBRARIES}/", f"{RUNTIME}/", f"{STANDARD_LIBRARY}/"))


def getaddrinfo(host, port, family=0, type=0, proto=0, flags=0):
    """A library that passes a port is about to connect. It gets the name in place of an address, because grants list
    names, and the host looks them up when it connects. Other callers want the address itself.
    """
    if type == socket.SOCK_DGRAM:
        raise socket.gaierror(socket.EAI_SOCKTYPE, ONLY_TCP)
    if port and not is_called_by_project():
        return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (host, port))]
    return list_addresses(host, port)


def list_addresses(host: str | bytes | None, port: int | str | None) -> list[tuple]:
    address = (look_up(host or "localhost"), int(port or 0))
    family, address = (socket.AF_INET6, (*address, 0, 0)) if ":" in address[0] else (socket.AF_INET, address)
    return [(family, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", address)]


def look_up(name: str | bytes) -> str:
    """Answers only if that needs no name server."""
    name = normalize(name)
    try:
        return str(ipaddress.ip_address("127.0.0.1" if name == "localhost" else name))
    except ValueError:
        pass
    refuse_lookup(name)


def refuse_lookup(name: str | bytes) -> NoReturn:
    name = normalize(name)
    # No name server knows these. Libraries such as smtplib look up their own machine, and expect that this may fail.
    if name in (system.host_name, "localhost", "127.0.0.1", "0.0.0.0", "::1") or name.endswith(".invalid"):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
    # Not an `OSError`, which the caller would take as proof that the name doesn't exist.
    raise RuntimeError(f"a handler can't look up {name}; connect to the name, as with socket.create_connection()")


def find_socket(file) -> Socket | None:
    if isinstance(file, Socket):
        return file
    return _by_number.get(file if isinstance(file, int) else file.fileno())


def filter_ready(files, direction) -> list:
    """Returns the items that are ready in this direction. Real files and closed sockets always are, as on Linux."""
    return [file for file in files if (sock := find_socket(file)) is None or sock.is_ready(direction)]


def list_interests(files, direction) -> list:
    """Returns the objects that `exchange.wait` must wait on for these sockets."""
    interests = []
    for sock in filter(None, map(find_socket, files)):
        if sock.stream:
            interests.append(tcp.Interest(sock.stream, direction))
        elif sock.connection and sock.connection.exchange:
            interests.append(sock.connection.exchange)
    return interests


def wait(readers, writers, exchanges: list, timeout: float | None) -> tuple[list, list, list]:
    """Waits until an item of the three lists is ready, and returns the ready items of each."""
    deadline = tcp.to_deadline(timeout)
    while True:
        readable, writable = filter_ready(readers, tcp.READ), filter_ready(writers, tcp.WRITE)
        if readable or writable or timeout == 0:
            return readable, writable, exchange.wait(exchanges, 0) if exchanges else []

        interests = exchanges + list_interests(readers, tcp.READ) + list_interests(writers, tcp.WRITE)
        if not interests and timeout is None:
            raise unsupported("a handler must send a request before it can read")
        if not interests:
            time.sleep(timeout)
            return [], [], []

        ready = exchange.wait(interests, None if deadline is None else deadline - time.monotonic())
        ready_exchanges = [it for it in ready if it in exchanges]
        if ready_exchanges or not ready:
            return [], [], ready_exchanges


def select_sockets(readers, writers, _errors, timeout=None):
    """Replaces `select.select`, which doesn't know our sockets."""
    return wait(readers, writers, [], timeout)


def install():
    socket.socket = socket.SocketType = Socket
    socket.SocketIO.peek = peek
    # Otherwise urllib3 would try to bind a socket, to find out whether IPv6 works.
    socket.has_ipv6 = False
    socket.getaddrinfo = getaddrinfo
    socket.gethostbyname, socket.gethostbyaddr = look_up, refuse_lookup
    socket.gethostbyname_ex = lambda name: (name, [], [look_up(name)])
    socket.getnameinfo = lambda address, _flags: refuse_lookup(address[0])

    # Libraries fall back to `select` if there is no `poll`.
    select.select = select_sockets
    del select.poll, selectors.PollSelector
    selectors.SelectSelector._select = staticmethod(select_sockets)
    selectors.DefaultSelector = selectors.SelectSelector
