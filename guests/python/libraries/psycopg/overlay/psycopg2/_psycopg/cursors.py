"""Replaces psycopg2's cursors, which are written in C.

The host returns all rows of a statement together. So a named cursor, which would normally fetch its rows from the
server in parts, works like an ordinary one.
"""

from collections.abc import Mapping

from pumphouse.sql.cursor import Column
from pumphouse.sql.syntax import quote_identifier

from .adaptation import bind
from .casters import string_types
from .errors import InterfaceError, ProgrammingError, convert_errors, refuse


class cursor:
    """No public method here calls another, because subclasses in `psycopg2.extras` override them and rely on that."""

    def __init__(self, conn, name=None):
        self.connection, self.name = conn, name
        self.arraysize, self.itersize = 1, 2000
        self.scrollable, self.withhold = None, False
        #: A function that gets the cursor and returns an empty row, which we fill by index. With None, rows are tuples.
        self.row_factory = None
        self.string_types = {}
        self.query = None
        self.lastrowid = 0
        self._is_closed = False
        self._clear()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        self.close()

    def __iter__(self):
        return self

    def __next__(self):
        if rows := self._fetch(1):
            return rows[0]
        raise StopIteration

    @property
    def closed(self) -> bool:
        return self._is_closed or bool(self.connection.closed)

    def close(self):
        self._is_closed, self._rows = True, None

    def mogrify(self, query, vars=None) -> bytes:
        return self._bind(query, vars)

    def execute(self, query, vars=None):
        self._execute(query, vars)

    def executemany(self, query, vars_list):
        counts = []
        for values in vars_list:
            self._execute(query, values)
            counts.append(self.rowcount)
        self._rows, self.description = None, None
        self.rowcount = -1 if -1 in counts else sum(counts)

    def callproc(self, procname: str, parameters=None):
        values = parameters or []
        arguments = ["%s"] * len(values)
        if isinstance(values, Mapping):
            arguments = [quote_identifier(name).replace("%", "%%") + ":=%s" for name in values]
            values = list(values.values())
        self._execute(f"SELECT * FROM {procname}({','.join(arguments)})", values)
        return None if isinstance(parameters, Mapping) else parameters

    def fetchone(self):
        return next(iter(self._fetch(1)), None)

    def fetchmany(self, size=None) -> list:
        size = self.arraysize if size is None else size
        return self._fetch(None if size < 0 else size)

    def fetchall(self) -> list:
        return self._fetch(None)

    def scroll(self, value: int, mode: str = "relative"):
        if mode not in ("relative", "absolute"):
            raise ProgrammingError(f"unknown mode {mode!r}; expected 'relative' or 'absolute'")
        position = value + (self.rownumber if mode == "relative" else 0)
        if not 0 <= position < len(self._rows or ()):
            raise ProgrammingError(f"can't scroll to row {position}: the result doesn't have it")
        self.rownumber = position

    def cast(self, oid: int, text: str | None):
        caster = self._caster(oid)
        return caster(text, self) if caster else text

    def setinputsizes(self, sizes):
        """Does nothing, as PEP 249 allows."""

    def setoutputsize(self, size, column=None):
        """Does nothing, as PEP 249 allows."""

    copy_expert = copy_from = copy_to = refuse("COPY; use `psycopg2.extras.execute_values` or SELECT")
    nextset = refuse("several results of one `execute`; run each statement separately")

    def _clear(self):
        self.description = self.statusmessage = self._rows = None
        self.rowcount, self.rownumber = -1, 0

    def _bind(self, query, values) -> bytes:
        # The query may be an object of `psycopg2.sql` instead of a string.
        text = query.as_string(self.connection) if hasattr(query, "as_string") else query
        if not isinstance(text, (str, bytes)):
            raise TypeError(f"a statement must be str, bytes or an object of psycopg2.sql, not {type(text).__name__}")
        statement = text.encode() if isinstance(text, str) else text
        return statement if values is None else bind(statement, values, self.connection)

    def _execute(self, query, values):
        self._check_open()
        self._clear()
        self.query = self._bind(query, values)
        with convert_errors(self):
            results = self.connection._run_script(self.query.decode())
        if not results:
            raise ProgrammingError("can't execute an empty query")

        result = results[-1]
        self.statusmessage = result.status
        self.rowcount = -1 if result.row_count is None else result.row_count
        if result.has_rows:
            self.description = tuple(Column(it.name, it.type_oid) for it in result.columns)
            self._casters = [self._caster(it.type_oid) for it in result.columns]
            self._rows, self.rowcount = result.rows, len(result.rows)

    def _caster(self, oid: int):
        return self.string_types.get(oid) or self.connection.string_types.get(oid) or string_types.get(oid)

    def _fetch(self, count: int | None) -> list:
        self._check_open()
        if self._rows is None:
            raise ProgrammingError("no results to fetch")
        texts = self._rows[self.rownumber : None if count is None else self.rownumber + count]
        rows = [self._make_row(it) for it in texts]
        self.rownumber += len(rows)
        return rows

    def _make_row(self, texts: list):
        values = [caster(text, self) if caster else text for caster, text in zip(self._casters, texts, strict=False)]
        if self.row_factory is None:
            return tuple(values)
        row = self.row_factory(self)
        for index, value in enumerate(values):
            row[index] = value
        return row

    def _check_open(self):
        if self.closed:
            raise InterfaceError("cursor already closed")
