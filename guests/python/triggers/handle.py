"""Calls the functions that were written for Pumphouse: `handle(message)` and `handle_batch(messages)`."""

from collections.abc import Callable
from dataclasses import dataclass

import pumphouse

from ..engine import event_loop


@dataclass(frozen=True)
class Trigger:
    """How the engine calls one kind of function."""

    #: Takes a list of messages, and returns a list with an outcome for each.
    call: Callable
    #: Why the function takes only single messages, and what to do about it. None if it takes batches.
    why_no_batches: str | None = None
    #: Whether the function gets its messages from the host, as an event.
    reads_event: bool = False


def for_single_messages(handle: Callable, why_no_batches: str) -> Trigger:
    def call(messages: list[pumphouse.Message]) -> list[pumphouse.Outcome]:
        return [pumphouse.answer(lambda message: event_loop.resolve(handle(message)), messages[0])]

    text = f"its subscription has `batch`, but {why_no_batches}, or remove `batch`; see docs/guides/batches.md"
    return Trigger(call, text)


def for_batches(handle_batch: Callable) -> Trigger:
    def call(messages: list[pumphouse.Message]) -> list[pumphouse.Outcome]:
        return pumphouse.answer_batch(lambda batch: event_loop.resolve(handle_batch(batch)), messages)

    return Trigger(call)


def adapt(handle: Callable | None, handle_batch: Callable | None) -> Trigger:
    """A module has at least one of the two functions. If it has both, `handle` gets the calls with one message."""
    if not handle:
        return for_batches(handle_batch)

    single = for_single_messages(handle, "it has no handle_batch(); add that function")
    if not handle_batch:
        return single
    several = for_batches(handle_batch)
    return Trigger(lambda messages: (single if len(messages) == 1 else several).call(messages))
