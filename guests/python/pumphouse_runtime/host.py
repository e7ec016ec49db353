"""The host's services behind the module `pumphouse`, and its log."""

import logging

from componentize_py_types import Err
from wit_world.imports import logging as host_log
from wit_world.imports import secrets, store, subscription

import pumphouse

from . import exchange
from .errors import to_text
from .fetch import fetch


class Host:
    secret = staticmethod(secrets.get)
    hold = staticmethod(subscription.hold)
    fetch = staticmethod(fetch)

    def advice(self, name, grant):
        return f"add `{grant}` to the handler's configuration"

    def setting(self, name):
        try:
            return store.get(name)
        except Err:
            return None


class LogHandler(logging.Handler):
    def emit(self, record):
        if not exchange.is_host_available:
            return
        try:
            level = host_log.Level(min(record.levelno // 10, 5))
            host_log.log(level, "" if record.name == "root" else to_text(record.name), to_text(self.format(record)))
        except Exception:
            # As in other log handlers, a wrong format string doesn't stop the program.
            self.handleError(record)


def install():
    logging.basicConfig(handlers=[LogHandler()], format="%(message)s", level=logging.INFO)


def connect():
    """Allows calls to the host. During the build there is none."""
    exchange.is_host_available = True
    pumphouse._host = Host()
