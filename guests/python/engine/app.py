"""Answers the host's calls: loads the handler's function, passes it the messages, and returns its outcomes.

The build imports this module, and stores the interpreter's memory as a *snapshot*. Every instance starts from that.
"""

import importlib
import json
import os
import sys
from dataclasses import replace

import wit_world.exports
from componentize_py_types import Err
from wit_world.imports import events
from wit_world.imports import pumphouse_handler_types as types

import pumphouse

from ..platform import exchange, threads
from ..triggers import aws_lambda, cloud_run, handle
from . import ENTRY_FILE, LIBRARIES, STANDARD_LIBRARY, errors, event_loop, hooks, host, life_cycle, owners, snapshot
from .errors import to_text

#: The host takes a delay as an unsigned number of 64 bits.
MAX_DELAY_MILLISECONDS = 2**64 - 1
OWN_FUNCTIONS = ("handle", "handle_batch")


class Handler:
    """The instance's handler. Both attributes are loaded for the first message."""

    #: The content of `ENTRY_FILE`.
    entry = None
    #: Adapts the handler's function, of whichever kind, so that it takes messages and returns outcomes.
    trigger = None

    @classmethod
    def load(cls) -> handle.Trigger:
        if cls.entry is None:
            cls.entry = start_instance()
        # If the import fails, the next message tries it again.
        if cls.trigger is None:
            cls.trigger = load(cls.entry["module"], cls.entry["function"], cls.entry["signature_type"])
        return cls.trigger

    @classmethod
    def run(cls, messages: list[types.Message]) -> list[types.Outcome]:
        """Calls the handler, and then finishes the tasks and requests that it has started."""
        try:
            trigger = cls.trigger or cls.load()
            if len(messages) > 1 and trigger.why_no_batches:
                raise RuntimeError(trigger.why_no_batches)
            life_cycle.run_due_work()
            outcomes = pumphouse._host.call(trigger.call, [from_wit(message) for message in messages])
            # A request whose response the handler never read may not have been sent yet, and would be lost.
            exchange.send_unread()
            event_loop.flush_transports()
            return [to_wit(outcome) for outcome in outcomes]
        except BaseException as error:
            description = errors.describe(error)
        finally:
            life_cycle.end_call()
        # `Err` returns the description to the host as the call's error. Any other exception would crash the instance.
        raise Err(description)


class IncomingHandler(wit_world.exports.IncomingHandler):
    """componentize-py finds this class and the next three by their names."""

    def handle(self, message: types.Message) -> types.Outcome:
        """The host calls this for each message that runs alone."""
        return Handler.run([message])[0]


class BatchHandler(wit_world.exports.BatchHandler):
    def handle_batch(self, messages: list[types.Message]) -> list[types.Outcome]:
        """The host calls this for a batch. After `load`, it passes an empty one to ask if the handler takes batches."""
        if messages:
            return Handler.run(messages)
        if Handler.trigger.why_no_batches:
            raise Err(Handler.trigger.why_no_batches)
        return []


class Loader(wit_world.exports.Loader):
    def load(self):
        """The host calls this to check that a new version imports. It uses an instance that gets no messages."""
        try:
            if Handler.load().reads_event:
                # Behind middleware, the host refuses every kind of event. Asking for one now fails the deployment, and
                # not each message.
                events.cloud_event()
            return
        except BaseException as error:
            description = errors.describe(error)
        finally:
            exchange.close_all()
        raise Err(description)


class LastCall(wit_world.exports.LastCall):
    def run(self, time_limit: int):
        """The host calls this before it ends the instance, so that timers and exit hooks can still run.

        The limit is in milliseconds.
        """
        try:
            life_cycle.run_last_call(time_limit / 1000)
            exchange.send_unread()
            event_loop.flush_transports()
            threads.raise_deadlock()
            return
        except BaseException as error:
            description = errors.describe(error)
        finally:
            life_cycle.end_call()
        raise Err(description)


def start_instance() -> dict:
    """Prepares an instance for its first message, and returns what the build found out about the project."""
    snapshot.resume()
    host.connect()
    life_cycle.start_instance()

    # The interpreter ignores TZ, so the handler would silently compute with other times than its author expects.
    if os.environ.get("TZ", "UTC").removeprefix(":").removeprefix("Etc/") != "UTC":
        raise RuntimeError("a handler's local time is always UTC; remove the variable TZ, and use zoneinfo")

    with open(ENTRY_FILE, "rb", buffering=0) as file:
        entry = json.loads(file.read())

    # The project's modules come first. If it has a `secrets.py`, and the snapshot has already imported the standard
    # module of that name, `import secrets` would find the wrong one in `sys.modules`.
    sys.path[:] = ["/", STANDARD_LIBRARY, LIBRARIES]
    for name in sys.modules.keys() & entry["own_modules"]:
        for hidden in [module for module in sys.modules if module.partition(".")[0] == name]:
            del sys.modules[hidden]
    return entry


def load(module: str, name: str, signature_type: str | None) -> handle.Trigger:
    """Imports the handler.

    `handle(message)` and `handle_batch(messages)` use our API. A function with another name, or with two required
    arguments, is a Lambda function. A Cloud Run function has a `signature_type` from the build, or a decorator.
    """
    owners.enter_modules()
    if signature_type:
        cloud_run.set_variables(name, signature_type)
    elif name not in OWN_FUNCTIONS:
        host.log_as_on_lambda()
    try:
        imported = importlib.import_module(module)
        function = getattr(imported, name)
    except Exception:
        hooks.run(hooks.on_failed_import)
        raise

    if signature_type or cloud_run.declared_type(function, name):
        why_no_batches = "a Cloud Run function takes one event; write handle_batch() instead"
        return replace(handle.for_single_messages(cloud_run.adapt(function, name), why_no_batches), reads_event=True)
    if name not in OWN_FUNCTIONS or aws_lambda.needs_context(function):
        return replace(handle.for_batches(aws_lambda.adapt(function)), reads_event=True)
    hooks.run(hooks.on_plain_handler)
    # If `handle_batch` is the entry point, we ignore a function named `handle`, because that may be only a helper.
    return handle.adapt(function if name == "handle" else None, getattr(imported, "handle_batch", None))


def from_wit(message: types.Message) -> pumphouse.Message:
    return pumphouse.Message(**vars(message))


def to_wit(outcome: pumphouse.Outcome) -> types.Outcome:
    match outcome:
        case pumphouse.Ack():
            return types.Outcome_Ack()
        case pumphouse.Defer(None):
            return types.Outcome_Defer(None)
        case pumphouse.Defer(milliseconds):
            return types.Outcome_Defer(int(min(max(milliseconds, 0), MAX_DELAY_MILLISECONDS)))
        case pumphouse.Reject(description, reason):
            wit_reason = types.RejectionReason[reason.upper().replace("-", "_")]
            return types.Outcome_Reject(types.Rejection(wit_reason, to_text(description)))


# Runs once, during the build. In an instance, this module is already imported.
snapshot.prepare()
