"""Real transactions, for `grants.database.transactions = "manual"`.

All connections share the call's one connection to the server. So while one has a transaction, the others raise an error:
their statements would become a part of it.
"""

import weakref
from collections.abc import Callable

import pumphouse

from . import errors
from .parameters import Parameter
from .savepoints import FAILED_COMMIT, is_change, query

BUSY = (
    "another connection has an open transaction, and a call can have only one at a time; "
    "call its commit() or rollback() first, even if it has only read"
)


def is_enabled() -> bool:
    host = pumphouse._host
    return not host.is_test and host.is_in_call and host.transaction_status() != "PER_CALL"


def is_server_in_transaction() -> bool:
    return pumphouse._host.transaction_status() in ("OPEN", "FAILED")


class Transaction:
    """Has the same methods as the class in savepoints.py. The server knows whether it is open or has failed."""

    #: A weak reference to the newest one. Only that can be open.
    newest: Callable[[], "Transaction | None"]
    #: Whether the newest one has changes. It is in the class, so that it outlasts a dropped connection.
    has_changes = False

    def __init__(self, autocommit: bool = False):
        if is_server_in_transaction():
            # A reader that nobody has closed would otherwise block all connections for the rest of the call.
            if Transaction.newest() is not None or Transaction.has_changes:
                raise errors.NotSupportedError(BUSY)
            query("ROLLBACK")

        Transaction.newest, Transaction.has_changes = weakref.ref(self), False
        if not autocommit:
            query("BEGIN")

    @property
    def is_open(self) -> bool:
        return Transaction.newest() is self and pumphouse._host.is_in_call and is_server_in_transaction()

    def run(self, statement: str, parameters: list[Parameter]):
        result = query(statement, parameters)
        Transaction.has_changes = Transaction.has_changes or is_change(statement, result)
        return result

    def commit(self):
        try:
            query("COMMIT")
        except errors.InFailedSqlTransaction:
            # The server has rolled back. PostgreSQL's own drivers never report that, so we do only if changes are lost.
            if self.has_changes:
                raise errors.InFailedSqlTransaction(FAILED_COMMIT) from None

    def roll_back(self):
        query("ROLLBACK")

    def add_savepoint(self, name: str):
        query("SAVEPOINT " + name)

    def release(self, name: str):
        query("RELEASE " + name)

    def roll_back_to(self, name: str):
        query("ROLLBACK TO " + name)
