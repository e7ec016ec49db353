"""Converts placeholders to `$1`, `$2` and so on, and Python's values to PostgreSQL's text format."""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import lru_cache
from typing import Any
from uuid import UUID

from . import types
from .errors import DataError, ProgrammingError

#: The OID of a type, and a value as text or None for NULL.
Parameter = tuple[int, str | None]

#: `%s` or `%(name)s`. The groups are the name and the letter. It matches any letter, so that we can report a wrong one.
PLACEHOLDER = re.compile(r"%(?:\(([^)]+)\))?(.?)", re.DOTALL)


class Json:
    """Sends any value as `json`. Without it, only a dict is sent as JSON, and a list is an array."""

    oid = types.JSON

    def __init__(self, obj: Any, dumps: Callable[[Any], str] = json.dumps):
        self.obj, self.dumps = obj, dumps


class Jsonb(Json):
    """Sends any value as `jsonb`."""

    oid = types.JSONB


def bind(statement: str, values) -> tuple[str, list[Parameter]]:
    """Returns the statement and its parameters as the host takes them. Without values, `%` has no special meaning."""
    if not isinstance(statement, str):
        raise TypeError(f"a statement must be str, not {type(statement).__name__}")
    if values is None:
        return check_text(statement), []
    if isinstance(values, (str, bytes)) or not isinstance(values, (Sequence, Mapping)):
        raise TypeError(f"parameters must be a list, a tuple or a dict, not {type(values).__name__}")

    text, keys = number_placeholders(statement)
    is_named = isinstance(values, Mapping)
    if any(isinstance(key, str) != is_named for key in keys):
        raise ProgrammingError("use either %s with a list of parameters, or %(name)s with a dict")
    if not is_named and len(keys) != len(values):
        raise ProgrammingError(f"the statement has {len(keys)} placeholders (%s), but got {len(values)} parameters")
    if is_named and (missing := [key for key in keys if key not in values]):
        raise ProgrammingError(f"the statement needs the parameter {missing[0]!r}")
    return text, [encode(values[key]) for key in keys]


@lru_cache(maxsize=64)
def number_placeholders(statement: str) -> tuple[str, tuple]:
    """Turns `%(a)s + %(b)s + %(a)s` into `$1 + $2 + $1`. Also returns the name or index of each parameter."""
    numbers: dict[str | int, int] = {}

    def replace(match: re.Match) -> str:
        if match[0] == "%%":
            return "%"
        if match[2] != "s":
            raise ProgrammingError(f"{match[0]!r} isn't a placeholder; write %s or %(name)s, or %% for a percent sign")
        key = match[1] or len(numbers)
        number = numbers.setdefault(key, len(numbers) + 1)
        return f"${number}"

    return PLACEHOLDER.sub(replace, check_text(statement)), tuple(numbers)


def check_text(text: str) -> str:
    """Returns a plain `str`, or raises if it isn't valid Unicode, because the host wouldn't accept it.

    A string from JSON can contain a lone surrogate, which is half of a character in UTF-16.
    """
    try:
        if not text.isascii():
            text.encode()
    except UnicodeEncodeError as error:
        raise DataError(f"a string isn't valid Unicode: {error.reason}") from None
    return str.__str__(text)  # a subclass, such as an enum, may have another `__str__`


def encode(value: Any) -> Parameter:
    match value:
        case None:
            return types.UNKNOWN, None
        case str():
            # We let the server infer the type. Like a quoted literal, a string then also fits an enum, a date or any
            # other type.
            return types.UNKNOWN, check_text(value)
        case bool():
            return types.BOOL, "t" if value else "f"
        case int():
            # The bits without the sign. `~` counts -2**31 as 31 bits, so that it still fits INT4.
            bits = (~value if value < 0 else value).bit_length()
            oid = types.INT4 if bits < 32 else types.INT8 if bits < 64 else types.NUMERIC
            return oid, int.__repr__(value)  # a subclass, such as an enum, may print its name
        case float():
            return types.FLOAT8, float.__repr__(value)
        case Decimal():
            return types.NUMERIC, str(value)
        case bytes() | bytearray() | memoryview():
            return types.BYTEA, "\\x" + value.hex()
        case datetime():
            return types.TIMESTAMP if value.utcoffset() is None else types.TIMESTAMPTZ, value.isoformat()
        case date():
            return types.DATE, value.isoformat()
        case time():
            if value.tzinfo and value.utcoffset() is None:
                raise DataError(f"the time {value} has no fixed offset in {value.tzinfo}; use a datetime")
            return types.TIMETZ if value.tzinfo else types.TIME, value.isoformat()
        case timedelta():
            return types.INTERVAL, f"{value.days:+} days +{value.seconds} seconds +{value.microseconds} microseconds"
        case UUID():
            return types.UUID, str(value)
        case Json():
            return value.oid, check_text(value.dumps(value.obj))
        case dict():
            return encode(Jsonb(value))
        case list():
            return encode_list(value)
        case tuple():
            raise ProgrammingError("can't send a tuple; use a list, and `= ANY(%s)` instead of `IN %s`")
    raise ProgrammingError(f"can't send a value of type {type(value).__name__}; convert it, for example to str")


def encode_list(values: list) -> Parameter:
    """Writes an array such as `{"1","2",NULL}`. Mixed numbers get a type that holds all of them."""
    oids = set()

    def write(item: Any) -> str:
        if item is None:
            return "NULL"
        if isinstance(item, list):
            return "{" + ",".join(map(write, item)) + "}"
        oid, text = encode(item)
        assert text is not None
        oids.add(oid)
        return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'

    text = write(values)
    if len(oids) > 1:
        if not oids <= {types.INT4, types.INT8, types.FLOAT8, types.NUMERIC}:
            raise DataError("the items of a list must have the same type; for JSON, use sql.Jsonb(items)")
        oids = {types.INT8 if oids == {types.INT4, types.INT8} else types.NUMERIC}
    return types.ARRAY_OF.get(next(iter(oids), types.UNKNOWN), types.UNKNOWN), text
