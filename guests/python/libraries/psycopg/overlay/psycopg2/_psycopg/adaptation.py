"""Writes Python's values into a statement. Unlike psycopg 3, psycopg2 sends no separate parameters."""

import decimal
import math
import re
from datetime import date, datetime, time, timedelta

from pumphouse.sql.syntax import quote_identifier, quote_literal

from .errors import ProgrammingError

#: Matches `%s` or `%(name)s`. Group 1 is the name, and group 2 is the `s`. The pattern accepts any character in place
#: of the `s`, so that we can report a wrong one.
PLACEHOLDER = re.compile(rb"%(?:\(([^)]*)\))?(.?)", re.DOTALL)


class ISQLQuote:
    """The protocol of adapters: `getquoted` returns the value as SQL."""

    def __init__(self, wrapped):
        self._wrapped = wrapped


class Adapter:
    def __init__(self, adapted):
        self.adapted = adapted
        self.connection = None

    def __conform__(self, protocol):
        return self if protocol is ISQLQuote else None

    def __str__(self) -> str:
        return self.getquoted().decode()

    def prepare(self, connection):
        self.connection = connection

    def getquoted(self) -> bytes:
        return self.to_sql(self.adapted).encode()


class AsIs(Adapter):
    def to_sql(self, value) -> str:
        return "NULL" if value is None else str(value)


class QuotedString(Adapter):
    def to_sql(self, value) -> str:
        text = value.decode() if isinstance(value, bytes) else value
        if "\0" in text:
            raise ValueError("a string can't contain NUL (0x00) characters")
        return quote_literal(text)


class Binary(Adapter):
    def to_sql(self, value) -> str:
        return "NULL" if value is None else quote_literal("\\x" + memoryview(value).hex()) + "::bytea"


class Boolean(Adapter):
    def to_sql(self, value) -> str:
        return "true" if value else "false"


class Int(Adapter):
    def to_sql(self, value) -> str:
        return number(str(int(value)))


class Float(Adapter):
    def to_sql(self, value) -> str:
        # `Decimal` spells infinity and NaN as PostgreSQL does.
        return number(repr(float(value))) if math.isfinite(value) else f"'{decimal.Decimal(value)}'::float"


class Decimal(Adapter):
    def to_sql(self, value) -> str:
        # Infinity becomes NaN, as in the real psycopg2.
        return number(str(decimal.Decimal(value))) if value.is_finite() else "'NaN'::numeric"


class DateFromPy(Adapter):
    def to_sql(self, value) -> str:
        return f"{quote_literal(value.isoformat())}::date"


class TimeFromPy(Adapter):
    def to_sql(self, value) -> str:
        return f"{quote_literal(value.isoformat())}::{'time' if value.tzinfo is None else 'timetz'}"


class TimestampFromPy(Adapter):
    def to_sql(self, value) -> str:
        return f"{quote_literal(value.isoformat())}::{'timestamp' if value.tzinfo is None else 'timestamptz'}"


class IntervalFromPy(Adapter):
    def to_sql(self, value) -> str:
        return f"'{value.days} days {value.seconds}.{value.microseconds:06} seconds'::interval"


class List(Adapter):
    def to_sql(self, values) -> str:
        # An empty list, or one with only NULLs, becomes a literal such as '{}', whose type the server infers from where
        # it is used. The server would refuse `ARRAY[]`, and would take `ARRAY[NULL]` for text[].
        if literal := untyped_array(values):
            return f"'{literal}'"
        return "ARRAY[" + ",".join(quote(it, self.connection).decode() for it in values) + "]"


def untyped_array(values: list) -> str | None:
    """Returns a text such as `{NULL,NULL}`, or None if the list or a nested list has a value other than None."""
    items = ["NULL" if it is None else untyped_array(it) if isinstance(it, list) else None for it in values]
    return None if None in items else "{" + ",".join(items) + "}"


def number(text: str) -> str:
    """Puts a space before a negative number. Otherwise `1-%s` would contain `--`, which starts a comment."""
    return f" {text}" if text.startswith("-") else text


#: `psycopg2/__init__.py` adds the adapters for None, tuples and decimals.
adapters = {
    (bool, ISQLQuote): Boolean,
    (int, ISQLQuote): Int,
    (float, ISQLQuote): Float,
    (str, ISQLQuote): QuotedString,
    **{(kind, ISQLQuote): Binary for kind in (bytes, bytearray, memoryview)},
    (list, ISQLQuote): List,
    (date, ISQLQuote): DateFromPy,
    (time, ISQLQuote): TimeFromPy,
    (datetime, ISQLQuote): TimestampFromPy,
    (timedelta, ISQLQuote): IntervalFromPy,
}


def adapt(value, protocol=ISQLQuote, alternate=None):
    if (type(value), protocol) not in adapters and hasattr(value, "__conform__"):
        if (adapter := value.__conform__(protocol)) is not None:
            return adapter
    for kind in type(value).__mro__:
        if (kind, protocol) in adapters:
            return adapters[kind, protocol](value)
    raise ProgrammingError(f"can't adapt type '{type(value).__name__}'")


def quote(value, connection) -> bytes:
    if value is None:
        return b"NULL"
    adapter = adapt(value)
    if connection is not None and hasattr(adapter, "prepare"):
        adapter.prepare(connection)
    quoted = adapter.getquoted()
    return quoted.encode() if isinstance(quoted, str) else quoted


def bind(statement: bytes, values, connection) -> bytes:
    """Replaces the placeholders. Mistakes raise Python's own errors, such as `KeyError`, as in the original."""
    keys = []

    def replace(match: re.Match) -> bytes:
        if match[0] == b"%%":
            return b"%"
        keys.append(len(keys) if match[1] is None else match[1].decode())
        if type(keys[0]) is not type(keys[-1]):
            raise ProgrammingError("use either %s or %(name)s in a statement, not both")
        if match[1] is None and isinstance(values, dict):
            raise TypeError("%s needs a list or a tuple of parameters; with a dict, write %(name)s")

        value = values[keys[-1]]
        if match[2] != b"s":
            raise ValueError(f"{match[0]!r} isn't a placeholder; write %s or %(name)s, or %% for a percent sign")
        return quote(value, connection)

    bound = PLACEHOLDER.sub(replace, statement)
    if keys and keys[0] == 0 and len(keys) < len(values):
        raise TypeError(f"the statement has {len(keys)} placeholders (%s), but got {len(values)} parameters")
    return bound


def quote_ident(ident: str, scope) -> str:
    return quote_identifier(ident)


def Date(*fields):
    return DateFromPy(date(*fields))


def Time(*fields):
    return TimeFromPy(time(*split_seconds(fields, 2)))


def Timestamp(*fields):
    return TimestampFromPy(datetime(*split_seconds(fields, 5)))


def split_seconds(fields: tuple, index: int) -> tuple:
    """Splits `fields[index]`, seconds with a fraction as in the DB-API, into whole seconds and microseconds."""
    if len(fields) <= index:
        return fields
    return *fields[:index], *divmod(round(fields[index] * 1_000_000), 1_000_000), *fields[index + 1 :]


def DateFromTicks(ticks: float):
    return DateFromPy(date.fromtimestamp(ticks))


def TimeFromTicks(ticks: float):
    return TimeFromPy(datetime.fromtimestamp(ticks).time())


def TimestampFromTicks(ticks: float):
    return TimestampFromPy(datetime.fromtimestamp(ticks).astimezone())
