"""Plays the server for a library that speaks HTTP/1.1, and passes its requests to the host.

A library writes bytes to a socket, but the host owns the real connections, and takes a request as a method, a URL,
headers and a body. So a `Connection` parses the library's bytes into an `Exchange`, and turns the response back into
bytes. That way, one layer serves all libraries.

Only `close` may block, so that both sockets.py and the asynchronous clients can use this. If `flush` or
`is_readable` returns False, the caller waits for `Connection.exchange` and asks again.
"""

import errno
import functools
from http import HTTPStatus

from .exchange import FORBIDDEN_HEADERS, Exchange

#: Libraries set these, but the host manages the real connection.
CONNECTION_HEADERS = frozenset(["connection", "expect", "host", "keep-alive", "te", "transfer-encoding"])

#: "No Content" and "Not Modified".
STATUSES_WITHOUT_BODY = (204, 304)
STATUS_LINES = {status.value: f"HTTP/1.1 {status.value} {status.phrase}".encode() for status in HTTPStatus}
NO_PROXIES = "a handler can't choose a proxy; the host uses the one in its own environment"


def unsupported(text: str) -> OSError:
    return OSError(errno.ENOTSUP, text)


class Connection:
    """Carries one request at a time. The *head* of a request or response is its first line and its headers."""

    #: The current request. None between requests.
    exchange = None
    #: The bytes that the library hasn't read yet.
    received = b""
    #: Whether we have a request's head, and expect more of its body.
    is_sending = False

    #: The error that has broken the connection. Every later write or read raises it.
    _error = None
    #: The start of a head, or of a line between chunks, whose end the library hasn't written yet.
    _unparsed = b""

    def __init__(self, host: str, port: int, connect_timeout: float | None):
        self.host = normalize(host)
        self.scheme = "http"
        self._port = port
        self._connect_timeout = connect_timeout

    def send(self, data: bytes):
        """Accepts the next bytes of a request. Call `flush` afterwards."""
        try:
            self._send(self._unparsed + data)
        except OSError as error:
            self._fail(error)

    def flush(self) -> bool:
        """Returns whether the host has taken everything that was sent."""
        if self._error:
            raise self._error
        try:
            return not self.exchange or not self._is_ready_to_start or self.exchange.flush_or_hold()
        except OSError as error:
            self._fail(error)

    def start_read(self, timeout: float | None) -> float | None:
        """Call this before a read that blocks. Returns how long to wait for `exchange`."""
        return self.exchange.start_read(timeout) if self.exchange else timeout

    def is_readable(self) -> bool:
        """Whether `take` has something to return or raise."""
        try:
            while not self.received and self.exchange and self._receive():
                pass
        except OSError as error:
            self.close()
            self._error = error
        return bool(self.received or self._error)

    def take(self, max_bytes: int) -> bytes:
        """Returns the next bytes of the response. Call it only if `is_readable`."""
        if not self.received:
            raise self._error
        data, self.received = self.received[:max_bytes], self.received[max_bytes:]
        return data

    def close(self):
        if self.exchange:
            self.exchange.send_and_close()
            self.exchange = None

    # Like a real socket, it closes when it is garbage collected. Otherwise its handles would stay until the call ends.
    __del__ = close

    def _fail(self, error: OSError):
        # We keep the error, because libraries ignore errors while they send, and expect to see them again when they
        # read.
        self.close()
        self._error = error
        raise error

    def _send(self, data: bytes):
        if self._error:
            raise self._error

        if not self.is_sending:
            head, separator, body = data.partition(b"\r\n\r\n")
            if not separator:
                self._unparsed = data
                return
            self._start(head)
            data = body

        if self._is_chunked:
            data = self._decode_chunks(data)
        else:
            self._unparsed = b""
            self._bytes_to_send -= len(data)
            self.is_sending = self._bytes_to_send > 0
            if self._bytes_to_send < 0:
                raise OSError(errno.EINVAL, "the request's body is longer than its Content-Length")

        # A request with a body starts only with the body's first bytes, so that those can be sent together with the
        # head. If the response has already ended, `exchange` is None, and we drop the rest of the body.
        if self.exchange and (data or not self.is_sending):
            self.exchange.send(data, is_last=not self.is_sending)
            self._is_ready_to_start = True

    def _start(self, head: bytes):
        """Creates the exchange for a request's head, and resets all that we know about the previous request."""
        first_line, *lines = head.split(b"\r\n")
        method, path, _version = first_line.decode("latin-1").split(" ")
        # These are the two ways in which a client talks to a proxy: it asks for a tunnel, or names a whole URL.
        if method == "CONNECT" or not path.startswith("/"):
            raise unsupported(NO_PROXIES)

        headers = list(map(parse_header, lines))
        by_name = dict(headers)
        if "upgrade" in by_name:
            raise unsupported("a handler can't upgrade a connection, for example to a WebSocket")
        if "transfer-encoding" in by_name and method in ("GET", "HEAD"):
            # The host would drop the body.
            raise unsupported(f"a {method} request with a body needs the header Content-Length")

        self.close()
        self._method, self._has_response_head, self._is_ready_to_start = method, False, False
        self.is_sending, self._is_last_chunk = True, False
        self._is_chunked = "transfer-encoding" in by_name
        # What is missing of the body, or of its current chunk.
        self._bytes_to_send = 0 if self._is_chunked else int(by_name.get("content-length", 0))
        # With `Expect`, a library waits for "100 Continue" before it sends the body. We don't forward that header, so
        # we must answer in place of the server.
        self.received = b"HTTP/1.1 100 Continue\r\n\r\n" if "expect" in by_name else b""

        authority = self._authority(by_name.get("host"))
        headers = [header for header in headers if header[0] not in CONNECTION_HEADERS]
        length = None if self._is_chunked else self._bytes_to_send
        path = path.partition("#")[0]
        self.exchange = Exchange(method, self.scheme, authority, path, headers, length, self._connect_timeout)

    def _authority(self, header: str | None) -> str:
        """Returns the server as a URL names it: `example.com` or `[::1]:8080`.

        The request's Host header always gets this value. If the library has set a different `header`, we raise an error
        instead of silently ignoring it.
        """
        hostname = f"[{self.host}]" if ":" in self.host else self.host
        with_port = f"{hostname}:{self._port}"
        authority = hostname if self._port == (443 if self.scheme == "https" else 80) else with_port

        if header is not None and header.lower().rstrip(".") not in (hostname, with_port):
            raise unsupported(f"the header Host must name the server of the URL, {authority}")
        return authority

    def _decode_chunks(self, data: bytes) -> bytes:
        """Returns the content of a chunked body, as far as `data` has it.

        A chunk is a line with its size in hexadecimal, that many bytes, and a line break. The last chunk has the size
        0, and is followed by an empty line. Headers before that line are called trailers.
        """
        pieces = []
        while self.is_sending:
            piece, data = data[: self._bytes_to_send], data[self._bytes_to_send :]
            pieces.append(piece)
            self._bytes_to_send -= len(piece)

            line, separator, rest = data.partition(b"\r\n")
            if not separator:
                break
            data = rest

            if self._is_last_chunk and line:
                raise unsupported("a handler can't send trailers")
            if self._is_last_chunk:
                self.is_sending = False
            elif line:
                self._bytes_to_send = int(line.partition(b";")[0], 16)
                self._is_last_chunk = self._bytes_to_send == 0

        self._unparsed = data
        return b"".join(pieces)

    def _receive(self) -> bool:
        """Moves the next part of the response into `received`. Returns False if none has arrived."""
        if not self._has_response_head:
            head = self.exchange.read_head()
            if head is not None:
                self.received = self._encode_head(*head)
            return head is not None

        data = self.exchange.read_body()
        if data is None:
            return False

        if self._bytes_to_receive is None:
            # The length is unknown, so `_encode_head` has announced chunks. An empty one ends the body.
            self.received = b"%x\r\n%b\r\n" % (len(data), data)
            is_complete = not data
        else:
            self._bytes_to_receive -= len(data)
            if self._bytes_to_receive < 0 or not data:
                raise ConnectionResetError(errno.ECONNRESET, "the response doesn't match its Content-Length")
            self.received = data
            is_complete = self._bytes_to_receive == 0

        if is_complete:
            self.close()
        return True

    def _encode_head(self, status: int, headers: list[tuple[str, bytes]]) -> bytes:
        lines = [STATUS_LINES.get(status) or b"HTTP/1.1 %d Unknown" % status]
        length = None
        for name, value in headers:
            # These describe the host's connection, not the one that the library sees.
            if name in FORBIDDEN_HEADERS:
                continue
            lines.append(name.encode() + b": " + value)
            if name == "content-length" and value.isdigit():
                length = int(value)

        if self._method == "HEAD" or status in STATUSES_WITHOUT_BODY or length == 0:
            self.close()
        elif length is None:
            lines.append(b"transfer-encoding: chunked")

        self._has_response_head, self._bytes_to_receive = True, length
        return b"\r\n".join(lines) + b"\r\n\r\n"


@functools.lru_cache(64)
def parse_header(line: bytes) -> tuple[str, str]:
    name, _, value = line.partition(b":")
    return name.decode("latin-1").lower(), value.strip().decode("latin-1")


def normalize(host: str | bytes) -> str:
    """Returns one spelling for each name or address, so that they can be compared: ASCII, lowercase, no brackets."""
    host = host.decode() if isinstance(host, bytes) else host
    return (host if host.isascii() else host.encode("idna").decode()).lower().strip("[]").rstrip(".")
