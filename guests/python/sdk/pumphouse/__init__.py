"""The messages that a Pumphouse handler receives, the answers that it gives, and the services that it can use.

This package is plain Python, so you can test a handler without building it. `pumphouse build` uses its own copy,
and connects that to Pumphouse.
"""

import asyncio
import json as _json
import math
import os
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from itertools import accumulate
from typing import Any


class Unacceptable(Exception):
    """Rejects the message because it is invalid."""


class DeliveryError(Exception):
    """Rejects the message because handling it failed and another try won't help."""


@dataclass(frozen=True)
class Ack:
    """Success: the message is removed."""


@dataclass(frozen=True)
class Defer:
    """Try again later: after this many milliseconds, or after the subscription's `retry` delay."""

    milliseconds: int | None = None

    def __post_init__(self):
        if not isinstance(self.milliseconds, (int, float, type(None))):
            raise TypeError(f"Defer() takes a number of milliseconds, not {self.milliseconds!r}")


@dataclass(frozen=True)
class Reject:
    """Give up. `reason` is "unacceptable", "delivery-error" or "none"."""

    description: str
    reason: str = "none"


Outcome = Ack | Defer | Reject


def _refuse_constant(word: str):
    """Python's decoder would accept NaN and Infinity, which aren't JSON."""
    raise ValueError(f"{word} isn't a number")


_DECODER = _json.JSONDecoder(parse_constant=_refuse_constant)

#: Keeps the decoder from overflowing the sandbox's stack, which Python can't catch.
_MAX_DEPTH = 500
_BRACKETS_TO_STEPS = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")  # 1 and -1
_OTHER_BYTES = bytes(byte for byte in range(256) if byte not in b'[{]}"')


def _is_too_deep(document: bytes) -> bool:
    """Whether JSON is nested too deeply. Uses the methods of `bytes`, because a loop over each byte would be slow."""
    if document.count(b"[") + document.count(b"{") <= _MAX_DEPTH:
        return False

    # Without escaped backslashes and quotes, every quote starts or ends a string.
    if b"\\" in document:
        document = document.replace(b"\\\\", b"").replace(b'\\"', b"")

    # Each bracket becomes a step of 1 or -1. Every second part between quotes is a string, whose brackets don't count.
    steps_and_quotes = document.translate(_BRACKETS_TO_STEPS, _OTHER_BYTES).replace(b'""', b"")
    steps = b"".join(steps_and_quotes.split(b'"')[::2])

    # Only for speed: a closing bracket directly before an opening one, as in `},{`, doesn't affect the greatest depth.
    # Removing such pairs leaves fewer steps to add up.
    for _ in range(3):
        steps = steps.replace(b"\xff\x01", b"")

    # The running sum of the steps, as signed bytes, is the depth.
    return max(accumulate(memoryview(steps).cast("b")), default=0) > _MAX_DEPTH


@dataclass(frozen=True)
class Message:
    """A message, as the broker delivered it this time. In tests, set only the fields that you need."""

    body: bytes = b""
    #: The broker's ID. It stays the same when the message is delivered again.
    id: str = "test-1"
    #: The queue or subscription, by its name in the configuration.
    source: str = "test"
    #: How often the message was delivered before: 0 the first time.
    delivery_count: int = 0
    #: Pairs of name and value.
    headers: list[tuple[str, str]] = field(default_factory=list)
    content_type: str | None = None
    ordering_key: str | None = None
    #: Milliseconds since 1970 (UTC).
    published_at: int | None = None

    def header(self, name: str) -> str | None:
        """Returns the first header with this name."""
        return next((value for found, value in self.headers if found == name), None)

    def text(self) -> str:
        """Returns the body as text. Raises Unacceptable if it isn't UTF-8."""
        try:
            return self.body.decode()
        except UnicodeDecodeError as error:
            raise Unacceptable(f"the body isn't UTF-8: {error.reason}") from error

    def json(self) -> Any:
        """Parses the body as JSON. Raises Unacceptable if it isn't JSON."""
        if len(self.body) > _MAX_DEPTH and _is_too_deep(self.body):
            raise Unacceptable("the body's JSON is nested too deeply")
        try:
            # Skip a byte order mark, as a subscription's `when` does.
            return _DECODER.decode(self.text().removeprefix("\ufeff"))
        except ValueError as error:
            raise Unacceptable(f"the body isn't JSON: {error}") from error


def answer(handle: Callable, message: Message) -> Outcome:
    """Calls the handler, which may be async, and turns Unacceptable and DeliveryError into answers.

    Any other exception means that the handler has failed.
    """
    try:
        outcome = handle(message)
        if isinstance(outcome, (Ack, Defer, Reject)):
            return outcome
        if asyncio.iscoroutine(outcome):
            return answer(lambda _: asyncio.run(outcome), message)
        raise TypeError(f"handle() must return Ack(), Defer() or Reject(), not {type(outcome).__name__}")
    except Unacceptable as error:
        return Reject(str(error), "unacceptable")
    except DeliveryError as error:
        return Reject(str(error), "delivery-error")


def answer_batch(handle_batch: Callable, messages: Sequence[Message]) -> list[Outcome]:
    """Calls a handler for batches, which may be async, and returns an outcome for each message.

    The handler returns one outcome for all messages, or a list with one for each. If there are several messages, the
    call fails if the handler raises any exception, or returns one Reject for all of them. Pumphouse then calls the
    handler with each message alone.
    """
    try:
        # Outcomes are matched to messages by position. We pass a tuple, so that the handler can't sort the messages.
        result = handle_batch(tuple(messages))
        if asyncio.iscoroutine(result):
            result = asyncio.run(result)
    except (Unacceptable, DeliveryError) as error:
        if len(messages) > 1:
            raise
        return [Reject(str(error), "unacceptable" if isinstance(error, Unacceptable) else "delivery-error")]

    if isinstance(result, (Ack, Defer, Reject)):
        return _for_all(result, len(messages))
    if not isinstance(result, (list, tuple)) or not all(isinstance(it, (Ack, Defer, Reject)) for it in result):
        raise TypeError("handle_batch() must return Ack(), Defer() or Reject(), or a list with one for each message")
    if len(result) != len(messages):
        raise TypeError(f"handle_batch() returned a list of the length {len(result)} instead of {len(messages)}")
    return list(result)


def _for_all(outcome: Outcome, count: int) -> list[Outcome]:
    """Repeats one outcome for all messages of a batch, but raises instead of rejecting several.

    One rejection for several messages is usually meant for only one of them. If the call fails, Pumphouse passes each
    message to the handler alone.
    """
    if isinstance(outcome, Reject) and count > 1:
        raise RuntimeError(f"the whole batch was rejected: {outcome.description}")
    return [outcome] * count


#: Says that the caller gave no default. None can't say that, because it is a useful default.
_REQUIRED: Any = object()

#: Longer times, such as infinity, are cut to this, so that they fit the host's integers.
_MAX_MILLISECONDS = 2**53


def secret(name: str, default: Any = _REQUIRED) -> str:
    """Returns a secret from `grants.secrets`. In tests, returns the environment variable with this name."""
    value = _host.secret(str(name))
    if value is None and default is _REQUIRED:
        raise LookupError(f"no secret {name!r}{_host.advice(name)}")
    return default if value is None else value


def setting(name: str, default: Any = _REQUIRED) -> str:
    """Returns a setting from `grants.settings`. In tests, returns the environment variable with this name."""
    value = _host.setting(str(name))
    if value is None and default is _REQUIRED:
        raise LookupError(f"no setting {name!r}{_host.advice(name)}")
    return default if value is None else value


def hold(milliseconds: float) -> None:
    """Asks the subscription to start no calls for this long, at most 10 minutes. The hold begins when `handle` returns.

    After calling this, return Defer(). The handler gets the message again after the hold, and that doesn't count
    towards `max_deliveries`. In tests, appends the time to `holds_for_test`.
    """
    if not isinstance(milliseconds, (int, float)) or not milliseconds >= 0:
        raise TypeError(f"hold() takes a number of milliseconds, 0 or more, not {milliseconds!r}")
    _host.hold(math.ceil(min(milliseconds, _MAX_MILLISECONDS)))


holds_for_test: list[int] = []


class PublishError(Exception):
    """The destination isn't granted or would refuse the message, or the call has published too much."""


@dataclass(frozen=True)
class Published:
    """A message that the handler has published."""

    destination: str
    body: bytes
    headers: list[tuple[str, str]] = field(default_factory=list)
    content_type: str | None = None
    ordering_key: str | None = None
    #: In milliseconds.
    delay: int | None = None
    #: A message, or its record in a Lambda event.
    caused_by: Message | dict | None = field(default=None, compare=False)

    def json(self) -> Any:
        """Parses the body as JSON."""
        return _json.loads(self.body)


def publish(
    destination: str,
    body: bytes | str | dict | list,
    *,
    caused_by: Message | dict | None = None,
    headers: dict[str, str] | Iterable[tuple[str, str]] | None = None,
    content_type: str | None = None,
    ordering_key: str | None = None,
    delay: timedelta | float | None = None,
) -> None:
    """Publishes a message to a destination of `grants.publish`. It is sent only if the handler answers Ack().

    A dict or list is sent as JSON. `delay` is a timedelta or a number of milliseconds. Without an `ordering_key`, the
    new message gets the key of the message that is being handled. Raises PublishError. In tests, appends the message to
    `published_for_test`.

    In a batch, `caused_by` must be the message that has caused the new one, or its record in a Lambda event. The new
    message is sent only if that cause is acknowledged.
    """
    if isinstance(body, (dict, list)):
        body = _json.dumps(body, separators=(",", ":"), allow_nan=False)
        content_type = content_type or "application/json"
    if isinstance(body, str):
        body = body.encode()
    if not isinstance(body, (bytes, bytearray, memoryview)):
        raise TypeError(f"body must be bytes, str, dict or list, not {type(body).__name__}")

    if isinstance(delay, timedelta):
        delay /= timedelta(milliseconds=1)
    if delay is not None and not (isinstance(delay, (int, float)) and delay >= 0):
        raise TypeError(f"delay must be a timedelta or a number of milliseconds, 0 or more, not {delay!r}")

    pairs = headers.items() if headers is not None and hasattr(headers, "items") else headers or []
    message = Published(
        _text("destination", destination),
        bytes(body),
        [(_text("a header's name", name), _text(f"the header {name!r}", value)) for name, value in pairs],
        None if content_type is None else _text("content_type", content_type),
        None if ordering_key is None else _text("ordering_key", ordering_key),
        None if delay is None else math.ceil(min(delay, _MAX_MILLISECONDS)),
        caused_by,
    )
    _host.publish(message)


published_for_test: list[Published] = []


def _text(what: str, value: str) -> str:
    """Raises unless the value is a string of valid Unicode. Anything else would crash the instance on its way to the
    host.
    """
    if not isinstance(value, str):
        raise TypeError(f"{what} must be str, not {type(value).__name__}")
    return value.encode().decode()


class FetchError(OSError):
    """An HTTP request has failed."""


class FetchTimeout(FetchError, TimeoutError):
    """The response wasn't complete in time."""


@dataclass(frozen=True)
class Response:
    """A complete HTTP response."""

    status: int = 200
    body: bytes = b""
    #: Pairs of lowercase name and value.
    headers: list[tuple[str, str]] = field(default_factory=list)

    def header(self, name: str) -> str | None:
        """Returns the first header with this name, ignoring case."""
        return next((value for found, value in self.headers if found == name.lower()), None)

    def text(self) -> str:
        """Returns the body as text."""
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """Parses the body as JSON. Raises FetchError if it isn't JSON."""
        try:
            return _json.loads(self.body)
        except ValueError as error:
            raise FetchError(f"the response with status {self.status} isn't JSON: {error}") from None

    def raise_for_status(self) -> None:
        """Raises FetchError unless the status is between 200 and 299."""
        if not 200 <= self.status <= 299:
            raise FetchError(f"the service answered with status {self.status}")


def fetch(
    url: str,
    *,
    method: str | None = None,
    headers: dict[str, str] | None = None,
    body: bytes | str | None = None,
    json: Any = None,
    timeout: float | None = None,
) -> Response:
    """Sends a request and waits for the response. Needs `grants.http`. Raises FetchError if there is no response.

    `json` is a value to send as JSON. The method defaults to GET, or to POST if there is something to send. `timeout`
    is the time for the whole request, in seconds. A response in gzip is unpacked.
    """
    headers = {name.lower(): value for name, value in dict(headers or {}).items()}
    if json is not None:
        body = _json.dumps(json)
        headers.setdefault("content-type", "application/json")
    if isinstance(body, str):
        body = body.encode()
    if not isinstance(body, (bytes, bytearray, type(None))):
        raise TypeError(f"body must be bytes or str, not {type(body).__name__}; use json= to send JSON")
    method = method or ("GET" if body is None else "POST")
    return _host.fetch(method.upper(), url, headers, bytes(body or b""), timeout)


class _TestHost:
    """Serves this module's functions in tests. In a component, the runtime replaces `_host` with the real one."""

    is_test = True
    publish = staticmethod(published_for_test.append)
    secret = setting = staticmethod(os.getenv)
    hold = staticmethod(holds_for_test.append)

    def advice(self, variable):
        return f"; in tests, set the environment variable {variable}"

    def fetch(self, method, url, headers, body, timeout):
        raise FetchError("tests don't send requests; replace fetch with unittest.mock.patch")


_host: Any = _TestHost()
