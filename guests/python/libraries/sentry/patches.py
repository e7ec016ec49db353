"""Lets Sentry send its events without a thread.

In a handler, starting a thread raises an error. Sentry ignores that error, and would send nothing.
"""

import logging

from .. import Hooks

#: Sentry's module for Lambda, once the handler has enabled its `AwsLambdaIntegration`.
sentry_lambda = None


def patch_sentry(worker):
    def submit(_worker, send) -> bool:
        send()
        return True

    worker.BackgroundWorker.submit = submit


def patch_sentry_lambda(module):
    """Makes Sentry's `AwsLambdaIntegration` work through the hooks below.

    The original looks for Lambda's runtime in order to patch it, and would silently do nothing here.
    """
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
    """Sends Sentry the exception from importing the handler. The runtime calls this inside its `except` block."""
    if sentry_lambda:
        sentry_lambda._wrap_init_error(lambda: None)()


def warn_without_lambda():
    if sentry_lambda:
        logging.warning("Sentry's AwsLambdaIntegration needs a Lambda function; use serverless_function")


HOOKS = Hooks(
    on_failed_import=report_failed_import,
    on_plain_handler=warn_without_lambda,
    wrap_lambda=call_lambda,
)
