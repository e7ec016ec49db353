"""Answers the host's calls. The build imports this module, and stores the interpreter's memory as a snapshot."""

import importlib
import json
import os
import sys

import wit_world.exports
from componentize_py_types import Err
from wit_world.imports import pumphouse_handler_types as types

import pumphouse

from ..platform import exchange, threads
from ..triggers import aws_lambda, cloud_run
from . import ENTRY_FILE, LIBRARIES, STANDARD_LIBRARY, errors, event_loop, hooks, host, life_cycle, owners, snapshot
from .errors import to_text

#: The host takes a delay as an unsigned number of 64 bits.
MAX_DELAY_MILLISECONDS = 2**64 - 1


class IncomingHandler(wit_world.exports.IncomingHandler):
    """The host calls `handle` for each message. componentize-py finds this class and the next two by their names."""

    #: The content of `ENTRY_FILE`, and the handler's function. Both are loaded for the first message.
    entry = None
    function = None

    def handle(self, message: types.Message) -> types.Outcome:
        try:
            if self.entry is None:
                self.entry = start_instance()
            # If the import fails, the next message tries it again.
            if self.function is None:
                self.function = load(self.entry["module"], self.entry["function"], self.entry["signature_type"])
            life_cycle.run_due_work()
            outcome = pumphouse._host.call(self.function, from_wit(message))
            # A request whose response the handler never read may not have been sent yet, and would be lost.
            exchange.send_unread()
            event_loop.flush_transports()
            return to_wit(outcome)
        except BaseException as error:
            description = errors.describe(error)
        finally:
            life_cycle.end_call()
        # `Err` returns the description to the host as the call's error. Any other exception would crash the instance.
        raise Err(description)


class Loader(wit_world.exports.Loader):
    def load(self):
        """The host calls this to check that a new version imports. It uses an instance that gets no messages."""
        try:
            entry = start_instance()
            load(entry["module"], entry["function"], entry["signature_type"])
            return
        except BaseException as error:
            description = errors.describe(error)
        finally:
            exchange.close_all()
        raise Err(description)


class LastCall(wit_world.exports.LastCall):
    def run(self, time_limit: int):
        """The host calls this before a planned end of the instance. The limit is in milliseconds."""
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


def load(module: str, name: str, signature_type: str | None):
    """Imports the handler, and returns a function that takes a message.

    `handle(message)` uses our API. A function with another name, or with two required arguments, is a Lambda function.
    A Cloud Run function has a `signature_type` from the build, or a decorator.
    """
    owners.enter_modules()
    if signature_type:
        cloud_run.set_variables(name, signature_type)
    elif name != "handle":
        host.log_as_on_lambda()
    try:
        function = getattr(importlib.import_module(module), name)
    except Exception:
        hooks.run(hooks.on_failed_import)
        raise

    if signature_type or cloud_run.declared_type(function, name):
        return cloud_run.adapt(function, name)
    if name != "handle" or aws_lambda.needs_context(function):
        return aws_lambda.adapt(function)
    hooks.run(hooks.on_plain_handler)
    return function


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
