"""Implements `pumphouse.fetch`.

The host offers HTTP in two ways. Its own `fetch` is cheaper, but has no timeout and limits the body. So requests with a
timeout or a large body use `wasi:http`, through exchange.py.
"""

import gzip
import re
import time
import zlib

from componentize_py_types import Err
from wit_world.imports import http

from pumphouse import FetchError, FetchTimeout, Response

from .errors import to_text
from .exchange import Exchange, wait

#: One call to the host may carry 1 MiB, including the URL and the headers.
MAX_SIMPLE_BODY = 512 * 1024

#: The groups are the scheme, the server, and the path with its query, which is visible ASCII up to a `#`.
URL = re.compile(r"(https?)://([\w.:\[\]-]+)([/?][!\"$-~]*)?(?:#.*)?", re.ASCII | re.IGNORECASE)

#: Doesn't repeat the URL, because it may contain a password.
INVALID_URL = "invalid URL; expected one like https://api.example.com/path, without spaces or a user name"


def fetch(method: str, url: str, headers: dict[str, str], body: bytes, timeout: float | None) -> Response:
    is_simple = timeout is None and len(body) <= MAX_SIMPLE_BODY
    try:
        response = send_simple(method, url, headers, body) if is_simple else send(method, url, headers, body, timeout)
    except TimeoutError as error:
        raise FetchTimeout(error.strerror or f"no complete response within {timeout} s") from None
    except OSError as error:
        raise FetchError(error.strerror or str(error)) from None

    is_packed = response.body and (response.header("content-encoding") or "").lower() in ("gzip", "x-gzip")
    return unpack(response) if is_packed else response


def send_simple(method, url, headers, body) -> Response:
    """Needs one call to the host, where `wasi:http` needs about thirty."""
    fields = [(to_text(name), to_text(value)) for name, value in headers.items()]
    try:
        response = http.fetch(http.Request(to_text(method), to_text(url), fields, body))
    except Err as error:
        raise OSError(error.value) from None
    return Response(response.status, response.body, response.headers)


def send(method, url, headers, body, timeout) -> Response:
    if not (parts := URL.fullmatch(url)):
        raise OSError(INVALID_URL)
    scheme, authority, path = parts.groups(default="/")
    path = path if path[0] == "/" else f"/{path}"

    headers.pop("content-length", None)
    if body or method in ("POST", "PUT", "PATCH"):
        headers["content-length"] = len(body)
    fields = [(name, str(value).encode()) for name, value in headers.items()]

    deadline = None if timeout is None else time.monotonic() + timeout
    exchange = Exchange(method, scheme.lower(), authority, path, fields, has_body=bool(body))
    try:
        exchange.send(body, is_last=True)
        status, fields = repeat_until_done(exchange.read_head, exchange, deadline)
        pieces = []
        while piece := repeat_until_done(exchange.read_body, exchange, deadline):
            pieces.append(piece)
    finally:
        exchange.close()

    return Response(status, b"".join(pieces), [(name, value.decode(errors="replace")) for name, value in fields])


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
