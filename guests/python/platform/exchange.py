"""Sends HTTP requests through the host, for connection.py and fetch.py. An *exchange* is a request and its response.

A request whose body is complete and has at most `MAX_WHOLE_BODY` bytes goes to the host *whole*, in one call of
`pumphouse:requests`. Other requests are *streamed* through `wasi:http`, which needs about thirty calls.

The usual order is `send`, `flush`, `read_head`, and `read_body` until the end. These never block. If one can't continue,
the caller uses `wait` and tries again.

Some handlers send a request and don't want its response. Two rules keep such a request from getting lost:

- Such a handler sets a tiny read timeout, ignores the error, and assumes that the request was sent. So the timer must
  not start before the request really was sent. Only the host knows that moment, so the host runs the timer. The host
  needs the timeout when the request starts, but we learn the timeout only when the library reads. So we hold a *short*
  request back until the library reads. Short means that the body is complete, and has at most `MAX_SHORT_BODY` bytes.
- A library may never read. Its request is then *unread*, and may still be held back. We send it when the library closes
  the connection or waits for another request, and at the latest before the call ends. If that fails, the call fails.
"""

import errno
import math
import socket

from componentize_py_types import Err
from wit_world.imports import client, monotonic_clock, outgoing_handler, poll, streams
from wit_world.imports import wasi_http_types as http

from . import tls

READ_BYTES = 64 * 1024
#: Keeps a timeout within the 64 bits that the host has for nanoseconds.
MAX_SECONDS = 10**9
#: The longest timeout and the largest body that `client.start` accepts.
MAX_MILLISECONDS = 2**31 - 1
MAX_WHOLE_BODY = 64 * 1024

#: The largest body of a short request. The host can write this much to its socket in one step. A larger upload could
#: stall halfway and cause a read timeout, although the server doesn't have all of the request.
MAX_SHORT_BODY = 16 * 1024
#: After we have sent an unread request, we wait this many seconds to see whether it fails. For example, the host may
#: have reused a connection that the server has just closed.
UNREAD_TIMEOUT = 0.25

#: `wasi:http` refuses these headers in a streamed request. In a whole request, `client.start` would silently drop most
#: of them. To be consistent, we refuse them in every request.
FORBIDDEN_HEADERS = frozenset(
    ["connection", "host", "http2-settings", "keep-alive", "transfer-encoding", "upgrade"]
    + ["proxy-authenticate", "proxy-authorization", "proxy-connection"]
)

#: In a server's name, these would change the meaning of the URL.
URL_DELIMITERS = frozenset("/?#@")
#: Doesn't repeat the URL, because it may contain a secret.
INVALID_REQUEST = "invalid method or URL; look for spaces and other special characters"

SCHEMES = {"http": http.Scheme_Http(), "https": http.Scheme_Https()}

#: False while `pumphouse build` runs this code to import the libraries. There is no host then.
is_host_available = False

#: The errors of unread requests. No library will see them, so `send_unread` raises them.
_unseen_errors: list[OSError] = []

#: The exchanges that aren't closed. The garbage collector doesn't drop handles (see handles.py), so `close_all` does.
_open: set["Exchange"] = set()


class Exchange:
    # The next attributes are *handles*, which refer to objects in the host. Each is None until its object exists.
    #: For a whole request, the handle to wait on until its response arrives.
    _pending = None
    #: The body of a streamed request, and the stream that writes it. None again after the body's end.
    _request_body = _output = None
    #: For a streamed request: the response that is to come, the response, and its body.
    _future = _response = _response_body = None
    #: The stream that reads the response's body. Stays None if all of that has arrived with the headers.
    _input = None

    #: The part of a streamed request's body that the host hasn't taken yet.
    _unsent = b""
    #: The part of the response's body that has arrived with the headers, until it is read.
    _received = b""

    _is_started = _has_response = False
    #: Whether a poll has found `_pending` ready. That saves asking the host again.
    _is_ready = False
    #: Whether the library has written all of the request, but hasn't asked for the response.
    _is_unread = False
    #: The seconds to wait for the response, if the host runs that timer. Otherwise None.
    _first_byte_timeout = None

    def __init__(self, method, scheme, authority, path, headers, length, connect_timeout=None):
        """`headers` are pairs of a lowercase name and a value, in which each character is one byte.

        `length` is that of the body, or None if it is unknown. The request starts with the first `flush`.
        """
        if not URL_DELIMITERS.isdisjoint(authority):
            raise OSError(errno.EINVAL, INVALID_REQUEST)
        self.method, self._scheme, self._authority, self._path = method, scheme, authority, path
        self.server = f"{scheme}://{authority}"

        for name, value in headers:
            if name in FORBIDDEN_HEADERS:
                raise OSError(errno.EINVAL, f"handlers can't set the header `{name}`; remove it")
            # These separate the headers in `client.start`. The host checks the other characters.
            if ":" in name or "\n" in name or "\n" in value:
                raise self._header_error()

        self._headers, self._connect_timeout = headers, connect_timeout
        self._length = math.inf if length is None else length
        self._is_body_complete = length == 0
        #: The body, until the request starts.
        self._pieces = []
        _open.add(self)

    def _header_error(self) -> OSError:
        return OSError(errno.EINVAL, f"a header for {self.server} has an invalid character")

    def send(self, data: bytes, is_last: bool):
        """Adds a part of the body. Discards it if the request has ended early."""
        self._is_body_complete = is_last
        if not self._is_started:
            self._pieces.append(data)
            if is_last:
                self._length = sum(map(len, self._pieces))
        elif self._output:
            # A memoryview lets `_write` cut off pieces without copying the rest each time.
            self._unsent = memoryview(bytes(self._unsent) + data)

    def flush_or_hold(self) -> bool:
        """Like `flush`, but holds two kinds of request back.

        A short request waits so that `start_read` can still give it a timeout. A request that announces at most
        `MAX_WHOLE_BODY` bytes waits for all of them, so that it is sent whole. That matters because libraries write
        even small files in pieces.
        """
        is_collecting = not self._is_body_complete and self._length <= MAX_WHOLE_BODY and self._can_start()
        is_accepted = is_collecting or self._is_short_and_unstarted() or self.flush()
        self._is_unread = is_accepted and self._is_body_complete
        return is_accepted

    def _can_start(self) -> bool:
        return not self._is_started and self in _open

    def _is_short_and_unstarted(self) -> bool:
        return self._can_start() and self._is_body_complete and self._length <= MAX_SHORT_BODY

    def start_read(self, timeout: float | None) -> float | None:
        """Notes that the library wants the response. Returns the timeout for `wait`, or None if the host runs the
        timer.
        """
        self._is_unread = False
        if timeout and self._is_short_and_unstarted():
            self._first_byte_timeout = timeout
        return None if self._first_byte_timeout and not self._has_response else timeout

    def timeout_error(self) -> OSError:
        """Returns the error for a read whose `wait` has timed out.

        Our own timer includes the time for connecting. So before the response, we don't know whether the request was
        sent, and must not raise the `TimeoutError` that handlers take as proof of that.
        """
        if self._has_response:
            return TimeoutError("timed out")
        problem = "timed out, and may not have been sent completely"
        return ConnectionError(errno.ETIMEDOUT, f"{self.method} {self.server} {problem}")

    def send_and_close(self):
        """Closes the exchange. As a socket would, it first sends an unread request. Only this method blocks."""
        if self._is_unread and not self._has_response and self in _open:
            self.start_read(UNREAD_TIMEOUT)
            # If the host doesn't measure the time, we wait as long as the library would wait to connect.
            timeout = None if self._first_byte_timeout else self._connect_timeout or None
            try:
                while self.read_head() is None:
                    if not poll_exchanges([self], timeout):
                        raise self.timeout_error()
            except TimeoutError:
                pass  # sent, but not answered yet
            except OSError as error:
                _unseen_errors.append(error)
        self.close()

    def flush(self) -> bool:
        """Passes as much of the request to the host as it accepts. Returns whether that was everything."""
        if self not in _open:
            raise ConnectionAbortedError(errno.ECONNABORTED, "the request was closed, or its message was answered")

        if not self._is_started:
            self._is_started = True
            body, self._pieces = b"".join(self._pieces), None
            if self._is_body_complete and len(body) <= MAX_WHOLE_BODY:
                self._start_whole(body)
            else:
                self._start_streamed(body)
        elif self._output:
            self._write()
        return not (self._output and self._unsent)

    def _start_whole(self, body: bytes):
        self._pending = client.start(
            self.method,
            self.server + self._path,
            "".join([f"{name}:{value}\n" for name, value in self._headers]),
            client.Body_Bytes(body) if body else client.Body_Empty(),
            to_milliseconds(self._connect_timeout),
            to_milliseconds(self._first_byte_timeout),
        )

    def _start_streamed(self, body: bytes):
        # The host drops the header `te` from whole requests, but not from streamed ones. So we drop it here.
        headers = [(name, value.encode("latin-1")) for name, value in self._headers if name != "te"]
        try:
            fields = http.Fields.from_list(headers)
        except Err:
            self.close()
            raise self._header_error() from None

        request = http.OutgoingRequest(fields)
        try:
            request.set_method(http.Method_Other(self.method))
            request.set_scheme(SCHEMES[self._scheme])
            request.set_authority(self._authority)
            request.set_path_with_query(self._path)
        except Err:
            drop(request)
            self.close()
            raise OSError(errno.EINVAL, INVALID_REQUEST) from None

        # We write before we start the request, so that the headers and the start of the body leave in one packet.
        self._request_body = request.body()
        self._output = self._request_body.write()
        self._unsent = memoryview(body)
        self._write()

        options = None
        if self._connect_timeout:
            options = http.RequestOptions()
            options.set_connect_timeout(to_nanoseconds(self._connect_timeout))
        try:
            # Takes over both handles, even if it fails.
            self._future = outgoing_handler.handle(request, options)
        except Err as error:
            raise self._fail(error.value) from None

    def _write(self):
        try:
            while self._unsent:
                size = self._output.check_write()
                if not size:
                    return
                self._output.write(bytes(self._unsent[:size]))
                self._unsent = self._unsent[size:]

            if self._is_body_complete:
                drop(self._output)
                body, self._output, self._request_body = self._request_body, None, None
                http.OutgoingBody.finish(body, None)
        except Err as error:
            # The request has failed, or the server has answered early. The response says which.
            if isinstance(error.value, streams.StreamError_LastOperationFailed):
                # This kind of error contains a handle.
                drop(error.value.value)
            drop(self._output, self._request_body)
            self._output = self._request_body = None

    def read_head(self) -> tuple[int, list[tuple[str, bytes]]] | None:
        """Returns the response's status and headers, or None if they haven't arrived."""
        was_started = self._is_started
        if not self.flush() or not was_started:
            return None
        head = self._finish_whole() if self._pending else self._finish_streamed()
        self._has_response = head is not None
        return head

    def _finish_whole(self):
        if not self._is_ready and not self._pending.ready():
            return None
        # `finish` takes over the handle, even if it fails. We forget it first, so that `close` doesn't drop it.
        pending, self._pending = self._pending, None
        try:
            response = client.finish(pending)
        except Err as error:
            raise self._fail(error.value) from None

        self._received, self._input = response.body, response.rest
        lines = [line.partition(b":") for line in response.headers.encode("latin-1").splitlines()]
        return response.status, [(name.decode(), value) for name, _, value in lines]

    def _finish_streamed(self):
        if (result := self._future.get()) is None:
            return None
        # There are two results, one inside the other. The outer one fails only if we ask twice.
        if isinstance(result.value, Err):
            raise self._fail(result.value.value)

        response = self._response = result.value.value
        fields = response.headers()
        headers = fields.entries()
        drop(fields)

        self._response_body = response.consume()
        self._input = self._response_body.stream()
        return response.status(), headers

    def read_body(self) -> bytes | None:
        """Returns the next part of the response's body, None if it hasn't arrived, or b"" at its end."""
        self.flush()
        if self._received:
            data, self._received = self._received, b""
            return data
        if not self._input:
            self.close()
            return b""

        try:
            return self._input.read(READ_BYTES) or None
        except Err as error:
            if isinstance(error.value, streams.StreamError_Closed):
                self.close()
                return b""
            code = http.http_error_code(error.value.value)
            drop(error.value.value)
            raise self._fail(code or http.ErrorCode_HttpResponseIncomplete()) from None

    def subscribe(self) -> poll.Pollable:
        """Returns a pollable: a handle that becomes ready when this exchange can continue.

        That is when there is room for more of the request, or else when more of the response has arrived. If there is
        nothing to wait for, it is ready immediately. The caller passes it to `unsubscribe` afterwards.
        """
        if self._pending:
            return self._pending
        source = self._output if self._output and self._unsent else self._input or self._future
        return source.subscribe() if source else monotonic_clock.subscribe_duration(0)

    def unsubscribe(self, pollable: poll.Pollable, is_ready: bool):
        if pollable is self._pending:
            # Dropping it would abort the request.
            self._is_ready = is_ready
        else:
            drop(pollable)

    def close(self):
        if self in _open:
            _open.remove(self)
            # The order matters: the host ends the instance if a handle is dropped before those that were made from it.
            drop(self._input, self._response_body, self._response, self._future)
            drop(self._output, self._request_body, self._pending)
            self._input = self._future = self._output = self._pending = None

    def _fail(self, code) -> OSError:
        self.close()
        return to_error(code, self.method, self.server)


def wait(exchanges: list[Exchange], seconds: float | None) -> list[Exchange]:
    """Waits until some of the exchanges can continue, and returns them. Returns none if the time is over first."""
    start_unread()
    return poll_exchanges(exchanges, seconds)


def start_unread():
    """Starts the unread requests that we are still holding back."""
    # A handler may write several requests before it reads a response. If we still held the others back, they would run
    # one after another. We copy `_open`, because the garbage collector may close a `Connection` while we iterate.
    for other in [other for other in _open.copy() if other._is_unread and not other._is_started]:
        try:
            other.flush()
        except OSError as error:
            _unseen_errors.append(error)


def poll_exchanges(exchanges: list[Exchange], seconds: float | None) -> list[Exchange]:
    pollables = [exchange.subscribe() for exchange in exchanges]
    if seconds is not None:
        pollables.append(monotonic_clock.subscribe_duration(to_nanoseconds(seconds)))
    ready = []
    try:
        # `poll` returns the indexes of those that are ready. The timer's index is after those of the exchanges.
        ready = poll.poll(pollables)
        return [exchanges[index] for index in ready if index < len(exchanges)]
    finally:
        for index, exchange in enumerate(exchanges):
            exchange.unsubscribe(pollables[index], index in ready)
        if seconds is not None:
            drop(pollables[-1])


def send_unread():
    """Sends the unread requests before the call ends. Raises if one has failed, so that the message isn't acknowledged."""
    while _open:
        # Closing removes the exchange from `_open`, so a `for` loop over the set would raise.
        next(iter(_open)).send_and_close()
    if _unseen_errors:
        raise _unseen_errors[0]


def close_all():
    """Requests end with the call that started them."""
    _unseen_errors.clear()
    while _open:
        next(iter(_open)).close()


def drop(*resources):
    """Frees handles in the given order. `finalizer` is the `Finalizer` of handles.py."""
    for resource in resources:
        if resource is not None:
            resource.finalizer()


def to_nanoseconds(seconds: float) -> int:
    return int(min(max(seconds, 0), MAX_SECONDS) * 1e9)


def to_milliseconds(timeout: float | None) -> int:
    """The host takes 0 as no timeout, so a tiny one must not round to that."""
    if not timeout:
        return 0
    return math.ceil(min(max(timeout * 1000, 1), MAX_MILLISECONDS))


def to_error(code, method: str, server: str) -> OSError:
    """Returns the exception that a socket would raise, because libraries decide by its class whether they retry.

    `code` is the host's `error-code`. We add `is_unsent`, which tells our patches in ../libraries that the server got
    nothing.
    """
    name = type(code).__name__.removeprefix("ErrorCode_")
    kind, number, problem = ERRORS.get(name, (ConnectionError, errno.EIO, f"failed: {name}"))
    if name == "HttpRequestDenied":
        private = ", private = true" if looks_private(server) else ""
        problem += f' `{{ host = "{server.removeprefix("https://")}", methods = ["{method}"]{private} }}`'
    if name == "InternalError" and code.value:
        problem = f"failed: {code.value}"

    error = kind(number, f"{method} {server} {problem}")
    error.is_unsent = name in CONNECT_ERRORS
    return error


def looks_private(server: str) -> bool:
    # Few handlers need these modules, so we import them only here, which keeps them out of every instance's memory.
    from ipaddress import ip_address
    from urllib.parse import urlsplit

    try:
        host = urlsplit(server).hostname
        return host == "localhost" or not ip_address(host).is_global
    except ValueError:
        return False


#: The host's errors from before anything was sent. Each has the exception's class, its `errno`, and its text.
CONNECT_ERRORS = {
    "HttpRequestMethodInvalid": (OSError, errno.EINVAL, f"failed: {INVALID_REQUEST}"),
    "HttpRequestUriInvalid": (OSError, errno.EINVAL, f"failed: {INVALID_REQUEST}"),
    "HttpRequestDenied": (PermissionError, errno.EACCES, "is not granted; `grants.http` needs a rule like"),
    "DestinationIpProhibited": (
        PermissionError,
        errno.EACCES,
        "goes to a private or reserved address; no rule allows a cloud's metadata service or the host's admin address, "
        "and another private one needs `private = true` in its rule in `grants.http`",
    ),
    "DnsError": (socket.gaierror, socket.EAI_NONAME, "failed: the name wasn't found"),
    "DnsTimeout": (socket.gaierror, socket.EAI_AGAIN, "failed: looking up the name timed out"),
    "ConnectionRefused": (ConnectionRefusedError, errno.ECONNREFUSED, "failed: connection refused"),
    # Not a `TimeoutError`: a library gets this while it reads, and would report a read timeout.
    "ConnectionTimeout": (ConnectionError, errno.ETIMEDOUT, "timed out while connecting"),
    "DestinationUnavailable": (ConnectionError, errno.EHOSTUNREACH, "failed: the server is unreachable"),
    "DestinationIpUnroutable": (ConnectionError, errno.ENETUNREACH, "failed: the network is unreachable"),
    "TlsCertificateError": (tls.SSLCertVerificationError, 1, "failed: the host doesn't trust the certificate"),
    "TlsProtocolError": (tls.SSLError, 1, "failed in the TLS handshake"),
    "TlsAlertReceived": (tls.SSLError, 1, "failed: the server refused the TLS handshake"),
}

ERRORS = CONNECT_ERRORS | {
    "ConnectionReadTimeout": (TimeoutError, errno.ETIMEDOUT, "timed out"),
    "ConnectionWriteTimeout": (TimeoutError, errno.ETIMEDOUT, "timed out"),
    "HttpResponseTimeout": (TimeoutError, errno.ETIMEDOUT, "timed out"),
    "ConnectionTerminated": (ConnectionResetError, errno.ECONNRESET, "failed: the connection was closed"),
    "HttpResponseIncomplete": (ConnectionResetError, errno.ECONNRESET, "failed: the response is incomplete"),
}
