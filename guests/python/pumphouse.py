"""The messages that a Pumphouse handler receives and the answers that it gives.

This module is plain Python, so you can test a handler without building it. In the built component, app.py connects it
to Pumphouse.
"""

import json
import traceback
from dataclasses import dataclass, field
from typing import Any, Callable, Optional, Union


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

    milliseconds: Optional[int] = None


@dataclass(frozen=True)
class Reject:
    """Give up. `reason` is "unacceptable", "delivery-error" or "none"."""

    description: str
    reason: str = "none"


Outcome = Union[Ack, Defer, Reject]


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
    content_type: Optional[str] = None
    ordering_key: Optional[str] = None
    #: Milliseconds since 1970 (UTC).
    published_at: Optional[int] = None

    def header(self, name: str) -> Optional[str]:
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
        try:
            return json.loads(self.text())
        except ValueError as error:
            raise Unacceptable(f"the body isn't JSON: {error}") from error


def answer(handle: Callable[[Message], Outcome], message: Message) -> Outcome:
    """Calls the handler and turns an exception into an answer.

    Any exception other than Unacceptable and DeliveryError counts as temporary: the message is tried again later.
    """
    try:
        outcome = handle(message)
        if isinstance(outcome, (Ack, Defer, Reject)):
            return outcome
        raise TypeError(f"the handler must return Ack, Defer or Reject, not {outcome!r}")
    except Unacceptable as error:
        return Reject(str(error), "unacceptable")
    except DeliveryError as error:
        return Reject(str(error), "delivery-error")
    except Exception:
        traceback.print_exc()
        return Defer()
