"""Converts PostgreSQL's text format to Python's values. Values of other types stay strings."""

import re
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from functools import partial
from typing import Any
from uuid import UUID

from . import types
from .errors import DataError

#: For example, `1 year 2 mons 3 days -04:05:06.7`. Each part is optional.
INTERVAL = re.compile(
    r"(?:([-+]?\d+) years? ?)?(?:([-+]?\d+) mons? ?)?(?:([-+]?\d+) days? ?)?(?:([-+]?)(\d+):(\d+):(\d+)(?:\.(\d+))?)?"
)

#: A brace, a quoted item or a plain item.
ARRAY_TOKEN = re.compile(r'[{}]|"([^"\\]*(?:\\.[^"\\]*)*)"|[^{},"]+', re.DOTALL)
ESCAPE = re.compile(r"\\(.)", re.DOTALL)

ITEM_OF = {array: item for item, array in types.ARRAY_OF.items()}


def decode_rows(columns, rows, json_loads: Callable[[str], Any]) -> list[list]:
    """Converts the rows in place, because they may fill much of the memory."""
    for index, column in enumerate(columns):
        decode = decoder(column.type_oid, json_loads)
        if decode is str:
            continue
        try:
            for row in rows:
                if row[index] is not None:
                    row[index] = decode(row[index])
        except (ValueError, OverflowError) as error:
            raise DataError(f"can't convert a value of the column {column.name!r}: {error}; cast it to text") from None
    return rows


def decoder(oid: int, json_loads: Callable[[str], Any]) -> Callable[[str], Any]:
    if oid in ITEM_OF:
        return partial(decode_array, decoder(ITEM_OF[oid], json_loads))
    return json_loads if oid in (types.JSON, types.JSONB) else DECODERS.get(oid, str)


def decode_array(decode_item: Callable[[str], Any], text: str) -> list:
    # The lists whose closing brace hasn't come yet, innermost last. The first only receives the result.
    open_lists: list[list] = [[]]
    # An array whose indexes don't start at 1 has a prefix, such as `[0:1]=`.
    for match in ARRAY_TOKEN.finditer(text, text.index("{")):
        token, quoted = match[0], match[1]
        if quoted is not None:
            open_lists[-1].append(decode_item(ESCAPE.sub(r"\1", quoted)))
        elif token == "{":
            open_lists.append([])
        elif token == "}":
            finished = open_lists.pop()
            open_lists[-1].append(finished)
        else:
            open_lists[-1].append(None if token == "NULL" else decode_item(token))
    return open_lists[0][0]


def decode_interval(text: str) -> timedelta:
    """As in psycopg, a month has 30 days and a year has 365."""
    match = INTERVAL.fullmatch(text)
    if not match:
        raise ValueError(f"unknown form of interval {text!r}")

    years, months, days, sign, hours, minutes, seconds, fraction = match.groups("0")
    clock = timedelta(0, int(hours) * 3600 + int(minutes) * 60 + int(seconds), int(fraction.ljust(6, "0")))
    return timedelta(int(years) * 365 + int(months) * 30 + int(days)) + (-clock if sign == "-" else clock)


def decode_time(text: str) -> time:
    if text.startswith("24"):
        raise ValueError("Python's times end before 24:00")  # `fromisoformat` would return 00:00
    return time.fromisoformat(text)


def decode_bytes(text: str) -> bytes:
    if not text.startswith("\\x"):
        raise ValueError("the setting bytea_output isn't hex")
    return bytes.fromhex(text[2:])


DECODERS = {
    types.BOOL: "t".__eq__,
    types.BYTEA: decode_bytes,
    **dict.fromkeys([types.INT2, types.INT4, types.INT8, types.OID], int),
    **dict.fromkeys([types.FLOAT4, types.FLOAT8], float),
    types.NUMERIC: Decimal,
    types.DATE: date.fromisoformat,
    **dict.fromkeys([types.TIME, types.TIMETZ], decode_time),
    **dict.fromkeys([types.TIMESTAMP, types.TIMESTAMPTZ], datetime.fromisoformat),
    types.INTERVAL: decode_interval,
    types.UUID: UUID,
}
