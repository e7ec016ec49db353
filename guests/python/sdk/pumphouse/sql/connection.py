"""Connections to the handler's database.

A `Connection` has no resources in the host, so creating one costs nothing, and it still works in later calls.

The host has the real connection, and the rules for transactions and savepoints. See wit/internal/sql.wit.
"""

import json
import logging
from collections.abc import Callable, Sequence
from contextlib import contextmanager
from itertools import count
from typing import Any

import pumphouse

from . import errors
from .cursor import Cursor, tuple_row
from .errors import Error, InterfaceError
from .parameters import Parameter

log = logging.getLogger("pumphouse.sql")

IDS = count()

#: The name of the savepoint of `Connection.transaction`.
BLOCK = "pumphouse_block"


class Connection:
    """A connection to the handler's database.

    Its changes last if the handler answers Ack(), even without commit(). They are undone by rollback(), by close() before
    commit(), and by an exception that leaves `with`. The connection stays open after `with`.

    With `grants.database.transactions = "manual"`, commit() makes them last, whatever the handler answers.
    """

    def __init__(self, autocommit: bool, row_factory: Callable, json_loads: Callable[[str], Any]):
        #: Whether each statement is a separate transaction, except after `BEGIN`.
        self.autocommit = autocommit
        self.row_factory = row_factory
        self.json_loads = json_loads
        self.closed = False
        self._id = next(IDS)
        #: The server, the database and the `options` that the program has named.
        self._address = ("", "", "")
        self._settings = ""

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, kind, error, traceback):
        if error is not None:
            self._undo_after_error(self.rollback)
        elif not self.closed:
            self.commit()

    def cursor(self, *, row_factory: Callable | None = None) -> Cursor:
        self._check_open()
        return Cursor(self, row_factory or self.row_factory)

    def execute(self, query: str, params=None) -> Cursor:
        """Runs a statement with a new cursor, and returns that."""
        return self.cursor().execute(query, params)

    def commit(self):
        """Protects the changes from a later rollback(). Unless transactions are manual, they still need an Ack()."""
        self._check_open()
        if self._is_in_transaction():
            self._run("COMMIT")

    def rollback(self):
        """Undoes this call's statements since the last commit(). Doesn't undo publish()."""
        self._check_open()
        if self._is_in_transaction():
            self._run("ROLLBACK")

    def close(self):
        """Rolls back, as PEP 249 requires."""
        if self._is_in_transaction() and self._run("ROLLBACK")[0].row_count:
            log.warning("connection closed without commit(); its changes are rolled back")
        self.closed = True

    @contextmanager
    def transaction(self):
        """Undoes the block's statements if an exception leaves it. Blocks can be nested."""
        self._check_open()
        if pumphouse._host.is_test:
            yield
        elif not self._is_in_transaction():
            self._run("BEGIN")
            with self:
                yield
        else:
            self._run(f"SAVEPOINT {BLOCK}")
            try:
                yield
                self._run(f"RELEASE {BLOCK}")
            except BaseException:
                if self._is_in_transaction():
                    self._undo_after_error(lambda: self._run(f"ROLLBACK TO {BLOCK}; RELEASE {BLOCK}", is_script=True))
                raise

    def _undo_after_error(self, undo: Callable):
        """Runs `undo`, and only logs if that fails, so that the caller sees the original error.

        That is safe, because the host can't commit the call's transaction after a failed rollback.
        """
        try:
            undo()
        except Error as error:
            if not self.closed:
                log.warning("rollback failed: %s", error)

    def _abandon(self):
        """Leaves the open transaction without ending it, so that the end of the call decides about its changes."""
        self._id = next(IDS)

    def _check_open(self):
        if self.closed:
            raise InterfaceError("the connection is closed")

    def _status(self) -> str:
        """Background work sees no open transaction, so it can neither join nor end that of the current message."""
        host = pumphouse._host
        return "IDLE" if host.is_test or not host.is_in_call else host.connection_status(self._id)

    def _is_in_transaction(self) -> bool:
        return self._status() != "IDLE"

    def _run(self, text: str, parameters: Sequence[Parameter] = (), is_script: bool = False) -> list:
        """Returns the host's result for each statement."""
        host = pumphouse._host
        if not host.is_in_call:
            raise InterfaceError(
                "statements can't run while the handler is imported, or in background work; run them in its function"
            )

        connection = (self._id, *self._address, self._settings)
        reply = host.run_sql(connection, self.autocommit, text, parameters, is_script)
        self._settings = reply.settings
        if reply.error:
            raise errors.from_host(reply.error)
        return reply.results


def connect(
    dsn: str = "",
    *,
    autocommit: bool = False,
    row_factory: Callable = tuple_row,
    json_loads: Callable[[str], Any] = json.loads,
) -> Connection:
    """Returns a connection to the database of `grants.database`. With `row_factory=sql.dict_row`, rows are dicts."""
    if dsn:
        raise InterfaceError("connect() takes no address; put it into `grants.database.url` in the configuration")
    return Connection(autocommit, row_factory, json_loads)
