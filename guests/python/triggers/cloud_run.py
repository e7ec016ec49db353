"""Calls a function that was written for the Pub/Sub trigger of Cloud Run functions, as the Functions Framework does."""

import contextlib
import inspect
import json
import os
import sys
import types

from wit_world.imports import events, lambda_

from pumphouse import Ack, Defer, Outcome, Reject

from ..engine import event_loop

#: For each decorated function's name, its *signature type*, which is Google's term for the arguments that it takes:
#: "cloudevent" or "http". A function without a decorator usually has the type "event", and takes `(event, context)`.
signature_types: dict[str, str] = {}


def cloud_event(function):
    signature_types[function.__name__] = "cloudevent"
    return function


def http(function):
    signature_types[function.__name__] = "http"
    return function


def declared_type(function, name: str) -> str | None:
    return signature_types.get(name) or signature_types.get(getattr(function, "__name__", name))


class Context:
    """The second argument of a function that takes `(event, context)`."""

    def __init__(self, eventId="", timestamp="", eventType="", resource=""):
        self.event_id = eventId
        self.timestamp = timestamp
        self.event_type = eventType
        self.resource = resource

    def __str__(self):
        return "{" + ", ".join(f"{name}: {value}" for name, value in vars(self).items()) + "}"


def set_variables(name: str, signature_type: str):
    context = lambda_.get_context()
    os.environ.setdefault("K_SERVICE", context.function_name)
    os.environ.setdefault("K_REVISION", context.function_version)
    os.environ.setdefault("FUNCTION_TARGET", name)
    os.environ.setdefault("FUNCTION_SIGNATURE_TYPE", signature_type)


def adapt(function, name: str):
    """Returns a function that takes a message and returns an outcome."""
    signature_type = declared_type(function, name) or os.environ.get("FUNCTION_SIGNATURE_TYPE", "event")
    if signature_type == "cloudevent":
        to_arguments = to_cloud_event
    elif signature_type == "event" and takes_two_arguments(function):
        to_arguments = to_event_and_context
    else:
        raise TypeError(
            f"{name} looks like an HTTP function; for messages, use `@functions_framework.cloud_event`, or take "
            "`(event, context)`"
        )

    set_variables(name, signature_type)
    os.environ["FUNCTION_SIGNATURE_TYPE"] = signature_type

    # On Google, a function runs in a Flask application. `jsonify` and `render_template` need that.
    app_context = contextlib.nullcontext
    if flask := sys.modules.get("flask"):
        app_context = flask.Flask(name, root_path="/").app_context

    def handle(_message) -> Outcome:
        with app_context():
            return to_outcome(function(*to_arguments(json.loads(events.cloud_event()))))

    return handle


def takes_two_arguments(function) -> bool:
    try:
        inspect.signature(function, follow_wrapped=False).bind("event", "context")
        return True
    except TypeError:
        return False


def to_cloud_event(event: dict) -> tuple:
    from functions_framework import CloudEvent

    data = event.pop("data")
    return (CloudEvent(event, data),)


def to_event_and_context(event: dict) -> tuple:
    message = event["data"]["message"]
    del message["messageId"], message["publishTime"]

    service, _, name = event["source"].removeprefix("//").partition("/")
    resource = {"service": service, "name": name, "type": "type.googleapis.com/google.pubsub.v1.PubsubMessage"}
    return message, Context(event["id"], event["time"], "google.pubsub.topic.publish", resource)


def to_outcome(result) -> Outcome:
    """Google ignores a function's result. We check that its code has really run, because an ack can't be undone."""
    if isinstance(result, (Ack, Defer, Reject)):
        return result
    if isinstance(result, types.CoroutineType):
        return to_outcome(event_loop.resolve(result))
    if isinstance(result, (types.GeneratorType, types.AsyncGeneratorType)):
        raise TypeError("the function contains `yield`, so its code didn't run")
    if isinstance(result, dict) and "batchItemFailures" in result:
        raise TypeError("the function answers as on Lambda, but got Google's event; use `--entry MODULE.FUNCTION`")
    return Ack()
