"""Lets monitoring agents send their events without a thread.

They ignore that their thread doesn't start. So Sentry would silently send nothing, and Elastic APM would wait ten
seconds after each message. `BY_MODULE` works as in patches.py.
"""

import logging
import os

MAX_WAITING_SPANS = 1000

#: Sentry's module for Lambda, once the handler has enabled its `AwsLambdaIntegration`.
sentry_lambda = None


def patch_sentry(worker):
    def submit(_worker, send) -> bool:
        send()
        return True

    worker.BackgroundWorker.submit = submit


def patch_sentry_lambda(module):
    """The integration would look for Lambda's runtime to patch it, and silently do nothing here."""
    integration = module.AwsLambdaIntegration
    initialize = integration.__init__

    def initialize_without_thread(self, timeout_warning=False):
        if timeout_warning:
            logging.warning("Sentry's timeout_warning needs a thread, so it has no effect")
        initialize(self)

    def enable():
        global sentry_lambda
        sentry_lambda = module

    integration.__init__ = initialize_without_thread
    integration.setup_once = staticmethod(enable)


def call_lambda(function, event, context):
    if sentry_lambda is None:
        return function(event, context)
    try:
        return sentry_lambda._wrap_handler(function)(event, context)
    finally:
        sentry_lambda._drain_queue()


def report_failed_import():
    """Sends the exception that is being handled."""
    if sentry_lambda:
        sentry_lambda._wrap_init_error(lambda: None)()


def warn_without_lambda():
    if sentry_lambda:
        logging.warning("Sentry's AwsLambdaIntegration needs a Lambda function; use serverless_function")


def patch_elastic_transport(base):
    queue = base.Transport.queue

    def queue_and_send(transport, event_type, data, flush=False):
        queue(transport, event_type, data, flush)
        # Spans wait for their transaction, but must not fill the queue: it would drop our "close".
        if event_type != "span" or transport._event_queue.qsize() >= MAX_WAITING_SPANS:
            # The thread's function sends what is in the queue, and returns when it finds "close".
            queue(transport, "close", None)
            transport._process_queue()

    base.Transport.queue = queue_and_send
    # The agent reports this with each request. A handler has no parent process.
    os.getppid = lambda: 0


def patch_elastic_options(disttracing):
    """The original is a union from `ctypes`, and every trace needs it."""

    class TracingOptions:
        def __init__(self, recorded=False, asByte=0):
            self.asByte = asByte | bool(recorded)

        @property
        def recorded(self) -> int:
            return self.asByte & 1

        def __eq__(self, other):
            return self.asByte == other.asByte

    disttracing.TracingOptions = TracingOptions


BY_MODULE = {
    "elasticapm.transport.base": patch_elastic_transport,
    "elasticapm.utils.disttracing": patch_elastic_options,
    "sentry_sdk.integrations.aws_lambda": patch_sentry_lambda,
    "sentry_sdk.worker": patch_sentry,
}
