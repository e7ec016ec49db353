"""Cursors, which run statements and return their rows. The host delivers all rows of a statement together."""

from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any, NamedTuple

import pumphouse

from . import types
from .errors import InterfaceError, ProgrammingError
from .parameters import bind
from .results import decode_rows

#: The commands that report a number of rows.
COUNTING = {"SELECT", "INSERT", "UPDATE", "DELETE", "MERGE", "FETCH", "MOVE"}

statements_for_test: list[tuple[str, Any]] = []
results_for_test: list = []


class Column(NamedTuple):
    """An item of `Cursor.description`."""

    name: str
    #: The OID of the type.
    type_code: int
    display_size: None = None
    internal_size: None = None
    precision: None = None
    scale: None = None
    null_ok: None = None


def tuple_row(cursor: "Cursor") -> Callable:
    """The default `row_factory`: each row is a tuple."""
    return tuple


def dict_row(cursor: "Cursor") -> Callable:
    """A `row_factory`: each row is a dict with the names of the columns."""
    names = [column.name for column in cursor.description or []]
    return lambda values: dict(zip(names, values, strict=False))


class Cursor:
    """Runs statements, and holds the rows of the last one."""

    def __init__(self, connection, row_factory: Callable):
        self.connection = connection
        self.row_factory = row_factory
        #: The default size for fetchmany().
        self.arraysize = 1
        self.closed = False
        self._clear()

    def __enter__(self) -> "Cursor":
        return self

    def __exit__(self, kind, error, traceback):
        self.close()

    def __iter__(self) -> "Cursor":
        return self

    def __next__(self):
        return next(self._remaining_rows())

    def execute(self, query: str, params=None) -> "Cursor":
        """Runs one statement. `params` is a list for `%s`, or a dict for `%(name)s`."""
        self._check_open()
        self._clear()
        statement, parameters = bind(query, params)

        if pumphouse._host.is_test:
            self._execute_for_test(query, params)
            return self

        [result] = self.connection._run(statement, parameters)
        self.rowcount = result.row_count if result.command in COUNTING else -1
        if result.columns:
            columns = [Column(it.name, it.type_oid) for it in result.columns]
            self._set_rows(columns, decode_rows(result.columns, result.rows, self.connection.json_loads))
        return self

    def executemany(self, query: str, params_seq: Iterable):
        """Runs the statement once for each set of parameters. `rowcount` is the sum, and rows are dropped."""
        counts = [self.execute(query, params).rowcount for params in params_seq]
        self._clear()
        self.rowcount = -1 if -1 in counts else sum(counts)

    def fetchone(self):
        return next(self, None)

    def fetchmany(self, size: int | None = None) -> list:
        return list(islice(self._remaining_rows(), self.arraysize if size is None else size))

    def fetchall(self) -> list:
        return list(self._remaining_rows())

    def close(self):
        self.closed = True
        self._rows = None

    def setinputsizes(self, sizes):
        """Does nothing, as PEP 249 allows."""

    def setoutputsize(self, size, column=None):
        """Does nothing, as PEP 249 allows."""

    def _clear(self):
        #: The columns, or None if the last statement is of a kind that returns no rows.
        self.description: list[Column] | None = None
        #: The number of rows that the last statement returned or changed, or -1.
        self.rowcount = -1
        self._rows = None

    def _set_rows(self, columns: list[Column], rows: Iterable):
        self.description = columns
        self._rows = map(self.row_factory(self), rows)

    def _remaining_rows(self):
        self._check_open()
        if self._rows is None:
            raise ProgrammingError("there is no result to fetch; run SELECT or a statement with RETURNING first")
        return self._rows

    def _check_open(self):
        self.connection._check_open()
        if self.closed:
            raise InterfaceError("the cursor is closed")

    def _execute_for_test(self, query: str, params):
        statements_for_test.append((query, params))
        rows = results_for_test.pop(0) if results_for_test else []
        if isinstance(rows, BaseException):
            raise rows

        first = rows[0] if rows else ()
        names = first if isinstance(first, dict) else ["?column?"] * len(first)
        values = [row.values() if isinstance(row, dict) else row for row in rows]
        self.rowcount = len(rows)
        self._set_rows([Column(name, types.UNKNOWN) for name in names], values)
