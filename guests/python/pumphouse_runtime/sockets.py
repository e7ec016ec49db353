"""Stands in for sockets, as far as HTTP clients need them. The sandbox has none, so every client would fail.

A `Socket` connects to nothing. It gives its bytes to a `Connection` (connection.py), and adds the blocking and the
timeouts that clients expect.
"""

import errno
import itertools
import select
import socket
import sys
import time
import weakref

from . import exchange, imports
from .connection import Connection, normalize, unsupported

ONLY_HTTP = "a handler has no sockets, only HTTP: use urllib, requests, httpx, boto3 or pumphouse.fetch; for PostgreSQL, pumphouse.sql"

#: Only these modules may connect. `connect` succeeds without reaching the server, which would mislead other callers: a
#: check for open ports would find all of them open.
HTTP_CLIENTS = ("http.client", "urllib3", "httpcore", "httplib2")

#: Made-up file descriptors, far above those of real files. `select_sockets` finds a socket by its number.
_numbers = itertools.count(1_000_000)
_by_number = weakref.WeakValueDictionary()


def refuse(*_args, **_kwargs):
    raise unsupported(ONLY_HTTP)


class Socket:
    connection = None

    _number = None
    # The standard library's `makefile` needs these two names. The first counts the socket's open files.
    _io_refs = 0
    _closed = False

    def __init__(self, family=socket.AF_INET, type=socket.SOCK_STREAM, proto=0, fileno=None):
        self.family, self.type, self.proto = family, type, proto
        self.timeout = socket.getdefaulttimeout()

    def connect(self, address):
        if not is_called_by_http_client():
            raise unsupported(f"can't connect to {address}: {ONLY_HTTP}")
        if not exchange.is_host_available:
            imports.depend_on_instance()
            raise OSError(errno.ENETDOWN, "there is no network during the build")

        self._address = address[:2]
        self.connection = Connection(address[0], int(address[1]), self.timeout)

    def start_tls(self, server_name):
        """Called by tls.py. The host does the handshake, so this only changes the scheme of later requests."""
        if self.connection is None or self.connection.scheme == "https":
            refuse()
        if server_name and normalize(server_name) != self.connection.host:
            raise unsupported(f"the name for TLS must be the server of the URL, {self.connection.host}")
        self.connection.scheme = "https"

    def sendall(self, data, flags=0):
        connection = self._connected()
        connection.send(bytes(data))
        while not connection.flush():
            if not self._wait(self.timeout):
                raise TimeoutError("timed out")

    def send(self, data, flags=0):
        self.sendall(data)
        return memoryview(data).nbytes

    def recv(self, max_bytes, flags=0):
        connection = self._connected()
        seconds = connection.start_read(self.timeout)
        while not connection.is_readable():
            if not self._wait(seconds):
                raise connection.exchange.timeout_error()
        return connection.take(max_bytes)

    def recv_into(self, buffer, max_bytes=0, flags=0):
        data = self.recv(max_bytes or len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def _connected(self) -> Connection:
        if self.connection is None:
            raise OSError(errno.EBADF, "the socket is closed") if self._closed else unsupported(ONLY_HTTP)
        return self.connection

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

    def shutdown(self, how):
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
        return self._number if self.connection else -1

    def settimeout(self, seconds):
        self.timeout = seconds

    def gettimeout(self):
        return self.timeout

    def setblocking(self, is_blocking):
        self.timeout = None if is_blocking else 0.0

    def setsockopt(self, *_):
        """Options such as TCP_NODELAY are the host's business."""

    def getpeername(self):
        self._connected()
        return self._address

    def getpeercert(self, binary_form=False):
        """Makes up a certificate with the server's name, because libraries check that name.

        That is safe: the host checks the real certificate, and sends nothing unless it has this name.
        """
        if binary_form:
            raise unsupported("a handler can't see the server's certificate, so it can't check a fingerprint")
        host = self._connected().host
        is_address = ":" in host or host.replace(".", "").isdigit()
        return {"subjectAltName": (("IP Address" if is_address else "DNS", host),)}

    def selected_alpn_protocol(self):
        return None

    accept = bind = connect_ex = getsockname = getsockopt = listen = recvfrom = sendto = refuse


def peek(file: socket.SocketIO, _size: int) -> bytes:
    """Without this method, `readline` reads single bytes from the unbuffered file that botocore uses."""
    connection = file._sock and file._sock.connection
    return connection.received if connection else b""


def is_called_by_http_client() -> bool:
    # Skips this function, its caller in this file, and helpers such as `socket.create_connection`.
    frame = sys._getframe(2)
    while frame.f_globals is vars(socket):
        frame = frame.f_back
    module = frame.f_globals.get("__name__", "")
    return any(client in module for client in HTTP_CLIENTS)


def getaddrinfo(host, port, family=0, type=0, proto=0, flags=0):
    """The host looks up the name when it sends the request, so the name stands in for the address."""
    if not is_called_by_http_client():
        raise socket.gaierror(socket.EAI_FAIL, f"can't reach {host}:{port}: {ONLY_HTTP}")
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (host, port))]


def refuse_lookup(name, *_):
    raise socket.gaierror(socket.EAI_FAIL, f"can't look up {name}: {ONLY_HTTP}")


def select_sockets(readers, writers, _errors, timeout=None):
    """Replaces `select.select`, which doesn't know our sockets. They are always ready for writing.

    Libraries use it to ask whether an idle connection was closed, and to wait for "100 Continue".
    """
    connections = [(_by_number.get(reader) if isinstance(reader, int) else reader) for reader in readers]
    connections = [getattr(reader, "connection", None) for reader in connections]

    while True:
        # As on other systems, files and closed sockets are always ready.
        ready = [reader for reader, it in zip(readers, connections) if it is None or it.is_readable()]
        if ready or writers or timeout == 0:
            return ready, list(writers), []

        exchanges = [connection.exchange for connection in connections if connection.exchange]
        if not exchanges and timeout is None:
            raise unsupported("a handler must send a request before it can read")
        if not exchanges:
            time.sleep(timeout)
        if not exchanges or not exchange.wait(exchanges, timeout):
            return [], [], []


def install():
    socket.socket = socket.SocketType = Socket
    socket.SocketIO.peek = peek
    # Otherwise urllib3 would try to bind a socket, to find out whether IPv6 works.
    socket.has_ipv6 = False
    socket.getaddrinfo = getaddrinfo
    socket.gethostbyname = socket.gethostbyname_ex = socket.gethostbyaddr = socket.getnameinfo = refuse_lookup

    # Libraries fall back to `select` if there is no `poll`.
    select.select = select_sockets
    del select.poll
