"""Implements the module `pumphouse` by calling the host, and sends the records of `logging` to the host's log."""

import logging

from componentize_py_types import Err
from wit_world.imports import batch_publisher, publisher, secrets, session, sql, store, subscription
from wit_world.imports import logging as host_log

import pumphouse

from ..platform import exchange, threads
from ..platform.fetch import fetch
from . import hooks, life_cycle, owners
from .errors import to_text


def has_ack(outcomes: list[pumphouse.Outcome]) -> bool:
    return any(isinstance(outcome, pumphouse.Ack) for outcome in outcomes)


def answer_and_finish(function, messages: list[pumphouse.Message]) -> list[pumphouse.Outcome]:
    """Calls the handler's function, and then finishes the tasks and requests that it has started.

    Those tasks and requests continue even if the function raises or doesn't acknowledge, as they would in a plain
    worker.
    """
    outcomes = []
    try:
        outcomes = function(messages)
    finally:
        life_cycle.finish_work(is_ack=has_ack(outcomes))
    threads.raise_deadlock()
    return outcomes


answer = hooks.wrap(answer_and_finish, hooks.wrap_call)


class Host:
    """Becomes `pumphouse._host` in an instance. In a project's tests, that is a `_TestHost`."""

    is_test = False
    #: Counts the calls, so that a database driver's connection notices when a new call has begun.
    call_number = 0
    #: The objects that the handler has got in this call, in their order: messages, or the records of a Lambda event.
    messages = ()

    secret = staticmethod(secrets.get)
    hold = staticmethod(subscription.hold)
    fetch = staticmethod(fetch)

    @property
    def is_in_call(self) -> bool:
        """Whether the running code belongs to the current message.

        False while the handler is imported, and in background work: tasks and timers that this message hasn't started.
        Publishing and SQL are refused then, because the outcome of an unrelated message would commit or drop their
        effects.
        """
        return owners.is_own_work()

    def advice(self, name):
        # Only `_TestHost` needs to advise on a missing setting or secret. The real host adds that advice to the error.
        return ""

    def setting(self, name):
        try:
            return store.get(name)
        except Err:
            return None

    def publish(self, message: pumphouse.Published):
        if not self.is_in_call:
            raise pumphouse.PublishError(
                "can't publish while the handler is imported, or in background work; publish in its function"
            )

        fields = message.body, message.headers, message.content_type, message.ordering_key, message.delay
        outgoing = publisher.OutgoingMessage(*fields)
        try:
            if message.caused_by is None:
                publisher.publish(message.destination, outgoing)
            else:
                batch_publisher.publish(self.find_position(message.caused_by), message.destination, outgoing)
        except Err as error:
            raise pumphouse.PublishError(error.value) from None

    def find_position(self, message) -> int:
        # Two messages of a batch may be equal, so we compare identities.
        for position, other in enumerate(self.messages):
            if other is message:
                return position
        raise TypeError("caused_by must be one of the messages that this call has got")

    def query(self, statement, parameters):
        """Returns the result and the error, one of which is None."""
        try:
            return sql.query(statement, [sql.Parameter(*it) for it in parameters]), None
        except Err as error:
            return None, error.value

    def run_sql(self, connection: tuple, autocommit: bool, text: str, parameters, is_script: bool):
        mode = session.Autocommit.REQUESTED if autocommit else session.Autocommit.OFF
        return session.run(
            session.Connection(*connection, mode), text, [sql.Parameter(*it) for it in parameters], is_script
        )

    def connection_status(self, connection_id: int) -> str:
        return session.status(connection_id).name

    def call(self, function, messages: list[pumphouse.Message]) -> list[pumphouse.Outcome]:
        self.call_number += 1
        self.messages = messages
        owners.enter_message(self.call_number)
        try:
            return answer(function, messages)
        finally:
            self.messages = ()


class LogHandler(logging.Handler):
    """Passes the records of `logging` to the host, with their level."""

    def emit(self, record):
        if not exchange.is_host_available:
            return
        try:
            # Python's levels are 0, 10 (debug) and so on up to 50 (critical). The host's are 0 to 5.
            level = host_log.Level(min(record.levelno // 10, 5))
            host_log.log(level, "" if record.name == "root" else to_text(record.name), to_text(self.format(record)))
        except Exception:
            # As in other log handlers, a wrong format string doesn't stop the program.
            self.handleError(record)


original_basic_config = logging.basicConfig


def basic_config(**options):
    """Replaces `logging.basicConfig`, whose default is standard error. There, the host would see no levels."""
    if not any(options.get(name) for name in ("filename", "handlers", "stream")):
        options["handlers"] = [LogHandler()]
        if "style" not in options:
            options.setdefault("format", "%(message)s")
    original_basic_config(**options)


def install():
    # Gets the records that no other handler gets. On the root logger, it would repeat those of the program's handlers.
    logging.lastResort = LogHandler()
    logging.basicConfig = basic_config


def log_as_on_lambda():
    """Gives the root logger a handler, as Lambda does. `logging.basicConfig` then does nothing.

    Otherwise a forgotten `level=DEBUG`, which was harmless on Lambda, would log botocore's requests.
    """
    if not logging.root.handlers:
        logging.root.addHandler(LogHandler())


def connect():
    """Allows calls to the host. During the build there is none."""
    exchange.is_host_available = True
    pumphouse._host = Host()
