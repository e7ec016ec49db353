"""Real transactions, for `grants.database.transactions = "manual"`.

All `Connection` objects share the call's one real connection to the server. So while one of them has a transaction, the
others raise an error, because their statements would become a part of that transaction.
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
    """A real transaction, with the same methods as `Transaction` in savepoints.py.

    It doesn't track whether it is open or has failed, because the host reports that.
    """

    #: A weak reference to the newest transaction, which is the only one that can be open.
    newest: Callable[[], "Transaction | None"]
    #: Whether the newest transaction has changed data. It is a class attribute, so that we still know after the handler
    #: has dropped that transaction's connection.
    has_changes = False

    def __init__(self, autocommit: bool = False):
        if is_server_in_transaction():
            # Another transaction is open. We roll it back if it has only read, and the handler has dropped its
            # connection. Otherwise that forgotten reader would block all connections for the rest of the call.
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
            # An earlier statement has failed, so the server has rolled back instead. The usual drivers never report
            # that, and programs don't expect an error. So we raise one only if changes are lost.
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
