"""The decorators for asynchronous functions."""

from . import cloud_event, http
