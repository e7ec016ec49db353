"""Connections to the handler's database.

A `Connection` has no resources in the host, so creating one costs nothing, and it still works in later calls.

The host has the real connection, with one transaction for the whole call. So BEGIN, COMMIT and ROLLBACK must not reach
the server. A connection recognizes them, and savepoints.py imitates their effect. Only with
`grants.database.transactions = "manual"` do they reach the server, through manual.py.
"""

import json
import logging
import re
from collections.abc import Callable
from contextlib import contextmanager
from typing import Any

import pumphouse

from . import manual
from .cursor import Cursor, tuple_row
from .errors import Error, InterfaceError, NotSupportedError
from .parameters import Parameter
from .savepoints import Transaction
from .settings import SPACE

log = logging.getLogger("pumphouse.sql")

#: A plain name, or one in double quotes.
_NAME = r'(?:\w+|"(?:[^"]|"")+")'

#: The statements that we don't send, because they control a transaction. A form that this pattern doesn't match reaches
#: the host, which refuses it if it would end the call's real transaction.
CONTROL = re.compile(
    rf"""{SPACE} (?:
        (?P<begin> BEGIN (?:\s+WORK|\s+TRANSACTION)? | START\s+TRANSACTION ) (?P<modes>\s+\w[\w\s,]*)?
      | (?: (?P<commit>COMMIT|END) | (?P<rollback>ROLLBACK|ABORT) ) (?:\s+WORK|\s+TRANSACTION)?
        (?: \s+AND\s+NO\s+CHAIN | (?P<chain>\s+AND\s+CHAIN) )?
      | SAVEPOINT \s+ (?P<savepoint>{_NAME})
      | RELEASE (?:\s+SAVEPOINT)? \s+ (?P<release>{_NAME})
      | ROLLBACK (?:\s+WORK|\s+TRANSACTION)? \s+TO (?:\s+SAVEPOINT)? \s+ (?P<rollback_to>{_NAME})
    ) {SPACE} (?:;{SPACE})?""",
    re.IGNORECASE | re.VERBOSE | re.DOTALL,
)
#: The options of BEGIN that we can accept, because the call's transaction has them anyway.
DEFAULT_MODES = re.compile(r"(?:[\s,]|ISOLATION\s+LEVEL\s+READ\s+COMMITTED|READ\s+WRITE)*", re.IGNORECASE)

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
        self._transaction: Transaction | manual.Transaction | None = None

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
        if transaction := self._open_transaction():
            transaction.commit()

    def rollback(self):
        """Undoes this call's statements since the last commit(). Doesn't undo publish()."""
        self._check_open()
        if transaction := self._open_transaction():
            transaction.roll_back()

    def close(self):
        """Rolls back, as PEP 249 requires."""
        if transaction := self._open_transaction():
            if transaction.has_changes:
                log.warning("connection closed without commit(); its changes are rolled back")
            self.rollback()
        self.closed = True

    @contextmanager
    def transaction(self):
        """Undoes the block's statements if an exception leaves it. Blocks can be nested."""
        self._check_open()
        if pumphouse._host.is_test:
            yield
        elif not (transaction := self._open_transaction()):
            self._begin()
            with self:
                yield
        else:
            transaction.add_savepoint(BLOCK)
            try:
                yield
                transaction.release(BLOCK)
            except BaseException:
                if transaction.is_open:
                    self._undo_after_error(lambda: (transaction.roll_back_to(BLOCK), transaction.release(BLOCK)))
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
        """Forgets the open transaction without ending it, so that the end of the call decides about its changes."""
        self._transaction = None

    def _check_open(self):
        if self.closed:
            raise InterfaceError("the connection is closed")

    def _is_in_transaction(self) -> bool:
        return self._open_transaction() is not None

    def _open_transaction(self) -> Transaction | manual.Transaction | None:
        return self._transaction if self._transaction and self._transaction.is_open else None

    def _begin(self) -> Transaction | manual.Transaction:
        if not (transaction := self._open_transaction()):
            transaction = self._transaction = manual.Transaction() if manual.is_enabled() else Transaction()
        return transaction

    def _run(self, statement: str, parameters: list[Parameter]):
        """Returns the host's result, or None if we have imitated the statement."""
        match = CONTROL.fullmatch(statement)
        if manual.is_enabled():
            if not (transaction := self._open_transaction()):
                transaction = self._transaction = manual.Transaction(self.autocommit)
            elif match and match["commit"] and not match["chain"]:
                # psycopg commits by sending COMMIT as a statement. After any failed statement, the host would answer
                # that COMMIT with an error. So we call `commit` instead, which raises only if changes are lost.
                self.commit()
                return None
            return transaction.run(statement, parameters)

        if match:
            self._control(match)
            return None
        if self.autocommit and not self._is_in_transaction():
            with self:
                return self._begin().run(statement, parameters)
        return self._begin().run(statement, parameters)

    def _control(self, match: re.Match):
        if not DEFAULT_MODES.fullmatch(match["modes"] or ""):
            raise NotSupportedError(f"can't apply `{match['modes'].strip()}`: the call's transaction has already begun")

        if match["commit"]:
            self.commit()
        elif match["rollback"]:
            self.rollback()
        elif match["savepoint"]:
            self._begin().add_savepoint(unquote(match["savepoint"]))
        elif match["release"]:
            self._begin().release(unquote(match["release"]))
        elif match["rollback_to"]:
            self._begin().roll_back_to(unquote(match["rollback_to"]))

        if match["begin"] or match["chain"]:
            self._begin()


def unquote(name: str) -> str:
    return name[1:-1] if name.startswith('"') else name.lower()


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
