"""Implements `pumphouse.fetch`."""

import gzip
import io
import re
import time
import zlib
from itertools import chain

from pumphouse import FetchError, FetchTimeout, Response

from ..engine.errors import to_text
from .exchange import Exchange, wait

#: The groups are the scheme, the server, and the path with its query, which has no spaces and ends before a `#`.
URL = re.compile(r"(https?)://([\w.:\[\]-]+)([/?][^\x00-\x20#]*)?(?:#.*)?", re.ASCII | re.IGNORECASE)

#: Doesn't repeat the URL, because it may contain a password.
INVALID_URL = "invalid URL; expected one like https://api.example.com/path, without spaces or a user name"

#: Limits the buffer that we reserve for a body. A server's Content-Length may be too large for Python to allocate.
MAX_RESERVED_BYTES = 2**30


def fetch(method: str, url: str, headers: dict[str, str], body: bytes, timeout: float | None) -> Response:
    try:
        response = send(to_text(method), to_text(url), headers, body, timeout)
    except TimeoutError as error:
        raise FetchTimeout(error.strerror or f"no complete response within {timeout} s") from None
    except OSError as error:
        raise FetchError(error.strerror or str(error)) from None

    is_packed = response.body and (response.header("content-encoding") or "").lower() in ("gzip", "x-gzip")
    return unpack(response) if is_packed else response


def send(method, url, headers, body, timeout) -> Response:
    if not (parts := URL.fullmatch(url)):
        raise OSError(INVALID_URL)
    scheme, authority, path = parts.groups(default="/")
    path = path if path[0] == "/" else f"/{path}"

    headers.pop("content-length", None)
    if body:
        headers["content-length"] = len(body)
    # Values are sent as UTF-8. `Exchange` wants one character for each byte, which decoding as Latin-1 gives.
    fields = [(to_text(name), to_text(value).encode().decode("latin-1")) for name, value in headers.items()]

    deadline = None if timeout is None else time.monotonic() + timeout
    exchange = Exchange(method, scheme.lower(), authority, path, fields, len(body))
    try:
        exchange.send(body, is_last=True)
        status, fields = repeat_until_done(exchange.read_head, exchange, deadline)
        content = read_body(exchange, fields, deadline)
    finally:
        exchange.close()

    return Response(status, content, [(name, value.decode(errors="replace")) for name, value in fields])


def read_body(exchange: Exchange, fields: list[tuple[str, bytes]], deadline: float | None) -> bytes:
    first = repeat_until_done(exchange.read_body, exchange, deadline)
    if not first or not (piece := repeat_until_done(exchange.read_body, exchange, deadline)):
        return first

    length = dict(fields).get("content-length", b"")
    pieces = chain([first, piece], iter(lambda: repeat_until_done(exchange.read_body, exchange, deadline), b""))
    if not length.isdigit():
        return b"".join(pieces)

    # Joining the pieces needs memory for twice the body's size, and so may a growing buffer. So we reserve the
    # announced size once. `BytesIO` fills that buffer in place, and returns it without a copy.
    buffer = io.BytesIO(bytes(min(int(length), MAX_RESERVED_BYTES)))
    buffer.writelines(pieces)
    buffer.truncate()
    return buffer.getvalue()


def repeat_until_done(step, exchange: Exchange, deadline: float | None):
    """Repeats `step` until it returns something, and waits for the exchange in between."""
    while (result := step()) is None:
        seconds = None if deadline is None else deadline - time.monotonic()
        if (seconds is not None and seconds <= 0) or not wait([exchange], seconds):
            raise TimeoutError
    return result


def unpack(response: Response) -> Response:
    try:
        body = gzip.decompress(response.body)
    except (OSError, EOFError, zlib.error) as error:
        raise FetchError(f"the response isn't valid gzip: {error}") from None

    headers = [header for header in response.headers if header[0] not in ("content-encoding", "content-length")]
    return Response(response.status, body, headers)
