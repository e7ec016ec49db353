"""Lets Pub/Sub's publisher send its batches without threads.

We *defer* its threads: their functions run later, on the only thread (platform/threads.py). So a batch is sent when it
is full, when the handler waits, or when the call ends.
"""

import contextlib
import logging
import threading
import time

import pumphouse

from ...engine import life_cycle, owners
from ...engine.unusable import PartialModule
from ...platform import threads
from .. import Hooks

#: The futures that `publish` has returned in this call, and whose result the handler hasn't read. It is a dict to keep
#: their order.
unread = {}
#: The client, topic and ordering key of each message in this call.
destinations = set()


def call_and_flush(answer, function, messages) -> list[pumphouse.Outcome]:
    """Calls the handler, and then sends the remaining batches.

    If a publish has failed and the handler hasn't checked its future, an ack turns into an error.
    """
    try:
        outcomes = answer(function, messages)
    finally:
        errors = flush() if destinations else []
    if errors and any(isinstance(outcome, pumphouse.Ack) for outcome in outcomes):
        raise RuntimeError(f"a publish to Pub/Sub failed, and nothing handled that: {errors[0]}") from errors[0]
    if errors:
        logging.error("publish to Pub/Sub failed: %s", errors[0])
    return outcomes


def flush() -> list[BaseException]:
    try:
        threads.run_deferred()
        return [error for future in list(unread) if (error := future.exception())]
    finally:
        # After a failed publish, the client pauses its ordering key. We resume the key, or every retry of the message
        # in this instance would fail too.
        for client, topic, key in destinations:
            if key:
                with contextlib.suppress(RuntimeError):  # it isn't paused
                    client.resume_publish(topic, key)
        destinations.clear()
        unread.clear()


def report_background_failure(future):
    if error := future.exception():
        life_cycle.report_failure(error)


def defer_threads(module):
    module.threading = PartialModule(threading, {"Thread": threads.DeferredThread})
    # The client's thread sleeps so that its batch can fill. A deferred thread runs late anyway, so we skip the sleep.
    module.time = PartialModule(time, {"sleep": lambda _seconds: None})


def patch_client(module):
    defer_threads(module)
    publish = module.Client.publish

    def publish_and_track(self, topic, data, *arguments, **options):
        # One deferred thread is the client's timer. Any others are there to send full batches, so we run them now.
        # Otherwise the batches would pile up in memory.
        if len(threads.deferred) > 1:
            threads.yield_to_deferred()
        # With an infinite latency, the client starts no timer, and the last batch would never be sent.
        if self.batch_settings.max_latency == float("inf"):
            self.batch_settings = self.batch_settings._replace(max_latency=0)

        future = publish(self, topic, data, *arguments, **options)
        if owners.is_own_work():
            unread[future] = None
        else:
            future.add_done_callback(report_background_failure)
        destinations.add((self, topic, arguments[0] if arguments else options.get("ordering_key")))
        return future

    module.Client.publish = publish_and_track


def patch_batch(module):
    defer_threads(module)
    commit = module.Batch._commit

    def commit_or_fail(self):
        """Fails the batch's futures after any error.

        The original catches only gRPC's errors. After an error of `requests`, the futures would never finish.
        """
        try:
            commit(self)
        except Exception as error:
            self._status = module.base.BatchStatus.ERROR
            if on_done := getattr(self, "_batch_done_callback", None):
                on_done(False)
            for future in self._futures:
                if not future.done():
                    future.set_exception(error)

    module.Batch._commit = commit_or_fail


def patch_futures(module):
    class Future(module.Future):
        def done(self):
            # The handler may call `done` in a loop, which would never end unless we let the deferred threads run.
            if not super().done():
                threads.yield_to_deferred()
            return super().done()

        def result(self, timeout=None):
            self.exception(timeout)
            return super().result(timeout)

        def exception(self, timeout=None):
            error = super().exception(timeout)
            unread.pop(self, None)
            return error

        def add_done_callback(self, callback):
            def call(future):
                try:
                    callback(future)
                except Exception:
                    # The callback may have called `result()`, which marks the future as read, without catching the
                    # error. Then nothing has handled the failure.
                    unread[self] = None
                    logging.exception("callback of a publish failed")

            # Older releases call `done` here and in `set_exception`, while the client holds its lock. `done` must not
            # run the deferred threads then, because they need that lock too.
            with threads.yielding(False):
                super().add_done_callback(call)

        def set_exception(self, exception):
            with threads.yielding(False):
                super().set_exception(exception)

    module.Future = Future


def patch_subscriber(client):
    def refuse(*_arguments, **_options):
        raise NotImplementedError(
            "`subscribe` needs gRPC, which a handler can't use; let the host receive the messages"
        )

    client.Client.subscribe = refuse


HOOKS = Hooks(wrap_call=call_and_flush)
