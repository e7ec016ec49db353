"""Calls a function that was written for AWS Lambda's SQS or SNS trigger."""

import decimal
import json
import os
import types
import uuid

from componentize_py_types import Err
from wit_world.imports import lambda_

import pumphouse
from pumphouse import Ack, Defer, Outcome, Reject

from ..engine import event_loop, hooks


class LambdaContext:
    """The function's second argument, with the attributes that it has on Lambda."""

    identity = types.SimpleNamespace(cognito_identity_id=None, cognito_identity_pool_id=None)
    client_context = None
    tenant_id = None

    def __init__(self, context: lambda_.Context):
        self.aws_request_id = str(uuid.uuid4())
        self.function_name = self.log_group_name = context.function_name
        self.function_version = self.log_stream_name = context.function_version
        self.memory_limit_in_mb = str(context.memory_limit)

        region, account = os.environ.get("AWS_REGION", ""), os.environ.get("AWS_ACCOUNT_ID", "set-AWS_ACCOUNT_ID")
        self.invoked_function_arn = f"arn:pumphouse:lambda:{region}:{account}:function:{context.function_name}"

    def get_remaining_time_in_millis(self) -> int:
        return lambda_.get_context().remaining_milliseconds


def needs_context(function) -> bool:
    """Whether the function requires `event` and `context`. This detects a Lambda function that is named `handle`."""
    if not isinstance(function, types.FunctionType):
        return False
    return function.__code__.co_argcount - len(function.__defaults__ or ()) == 2


def adapt(function):
    """Returns a function that works like `handle_batch`."""
    context = lambda_.get_context()
    function = hooks.wrap(function, hooks.wrap_lambda)

    def handle_batch(messages) -> Outcome | list[Outcome]:
        try:
            # The host knows the call's messages, and writes them as an event.
            event = json.loads(lambda_.event())
        except Err as error:
            return Reject(error.value, "unacceptable")

        pumphouse._host.messages = tuple(event["Records"])
        return to_outcome(function(event, LambdaContext(context)), [message.id for message in messages])

    return handle_batch


def to_outcome(result, ids: list[str]) -> Outcome | list[Outcome]:
    """Turns the function's result into an outcome for all messages, or a list with one for each of the `ids`.

    Lambda treats almost any result as success. We also check that the function's code has really run, because an ack
    can't be undone.
    """
    if isinstance(result, (Ack, Defer, Reject)):
        return result
    if isinstance(result, types.CoroutineType):
        return to_outcome(event_loop.resolve(result), ids)
    if isinstance(result, (types.GeneratorType, types.AsyncGeneratorType)):
        raise TypeError("the function contains `yield`, so its code didn't run")
    # The function may return its `batchItemFailures` as a JSON string. If we didn't parse that, we would acknowledge a
    # failed message.
    if isinstance(result, (str, bytes)) and "batchItemFailures" in str(result):
        result = json.loads(result)
    if result is not None:
        # Only a check: it raises if the result can't be converted.
        json.dumps(result, default=check_convertible)

    # `batchItemFailures` lists the records to retry. After a malformed report, Lambda retries all of them.
    failures = result.get("batchItemFailures") if isinstance(result, dict) else None
    if failures in (None, [], ()):
        return Ack()
    if len(ids) == 1:
        return Defer()

    entries = failures if isinstance(failures, (list, tuple)) else [None]
    failed = [entry.get("itemIdentifier") if isinstance(entry, dict) else None for entry in entries]
    if not all(id_ in ids for id_ in failed):
        raise TypeError("each entry of batchItemFailures needs an itemIdentifier that is a record's messageId")
    return [Defer() if id_ in failed else Ack() for id_ in ids]


def check_convertible(value):
    """`json.dumps` calls this for a value that it can't convert. Raises unless Lambda accepts the value's type.

    Such a value may be an exception that the function has returned instead of raising it, or a coroutine that hasn't
    run. It must not count as success.
    """
    if not isinstance(value, (bytes, decimal.Decimal)):
        raise TypeError(f"the function's result must be JSON, but it has a value of the type {type(value).__name__}")
