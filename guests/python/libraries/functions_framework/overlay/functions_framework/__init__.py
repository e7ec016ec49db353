"""Stands in for Google's Functions Framework, without its web server. triggers/cloud_run.py calls functions."""

import logging  # firebase-functions imports it from here

from cloudevents.http import CloudEvent
from pumphouse_runtime.triggers.cloud_run import cloud_event, http


def typed(argument):
    """Marks a kind of HTTP function, as `@typed` or as `@typed(Input)`."""
    return http if isinstance(argument, type) else http(argument)


def errorhandler(_error):
    """An error handler writes an HTTP response. We never call it, so the error fails the call."""
    return lambda function: function
