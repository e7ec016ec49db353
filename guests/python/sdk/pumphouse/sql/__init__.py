"""The handler's PostgreSQL database, as a DB-API 2.0 module (PEP 249) that resembles psycopg. Needs `grants.database`.

    with sql.connect() as db:
        db.execute("UPDATE accounts SET balance = balance + %s WHERE id = %s", [amount, account])

All statements of a call are in one transaction, which Pumphouse commits if the handler answers Ack(). With
`grants.database.transactions = "manual"`, the handler commits for itself instead.

Tests have no database. Each statement is appended to `statements_for_test` with its parameters, and takes the first item
of `results_for_test`, if there is one: a list of rows, which are tuples or dicts, or an exception to raise.
"""

from datetime import date as Date
from datetime import datetime as Timestamp
from datetime import time as Time

from . import errors
from .connection import Connection, connect
from .cursor import Column, Cursor, dict_row, results_for_test, statements_for_test, tuple_row
from .errors import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    Warning,
)
from .parameters import Json, Jsonb
from .types import BINARY, DATETIME, NUMBER, ROWID, STRING

apilevel = "2.0"
threadsafety = 0
paramstyle = "pyformat"

Binary = bytes
DateFromTicks = Date.fromtimestamp
TimestampFromTicks = Timestamp.fromtimestamp


def TimeFromTicks(ticks: float) -> Time:
    return Timestamp.fromtimestamp(ticks).time()
