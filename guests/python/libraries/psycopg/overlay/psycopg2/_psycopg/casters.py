"""Converts the text of results to Python's values.

A *caster* does that for some of PostgreSQL's types, which are identified by numbers called OIDs. Values of a type
without a caster, such as uuid, stay text.
"""

from datetime import date, datetime, time, timezone
from decimal import Decimal

from pumphouse.sql import types
from pumphouse.sql.results import DECODERS, decode_array, decode_bytes, decode_interval


class Caster:
    """Converts the text of the types whose OIDs are in `values`.

    It compares equal to each of those OIDs, because the DB-API lets code test a column with `type_code == NUMBER`.
    """

    def __init__(self, values: tuple[int, ...], name: str, castobj):
        self.values, self.name, self.cast = values, name, castobj

    def __call__(self, text: str | None, cursor):
        return self.cast(text, cursor)

    def __eq__(self, other):
        return any(oid in self.values for oid in (other.values if isinstance(other, Caster) else [other]))

    __hash__ = object.__hash__


new_type = Caster

#: The casters of all connections, by OID. Each connection and cursor has such a table too.
string_types: dict[int, Caster] = {}
#: The built-in casters.
BY_NAME: dict[str, Caster] = {}


def new_array_type(values: tuple[int, ...], name: str, baseobj: Caster) -> Caster:
    def cast(text: str | None, cursor):
        return None if text is None else decode_array(lambda item: baseobj(item, cursor), text)

    return Caster(values, name, cast)


def register_type(obj: Caster, conn_or_curs=None):
    table = string_types if conn_or_curs is None else conn_or_curs.string_types
    table.update(dict.fromkeys(obj.values, obj))


def define(name: str, array_name: str, decode, *oids: int):
    caster = BY_NAME[name] = Caster(oids, name, lambda text, _cursor: None if text is None else decode(text))
    BY_NAME[array_name] = new_array_type(tuple(types.ARRAY_OF[oid] for oid in oids), array_name, caster)
    register_type(caster)
    register_type(BY_NAME[array_name])


def with_infinity(decode, earliest, latest):
    return lambda text: latest if text == "infinity" else earliest if text == "-infinity" else decode(text)


def decode_time(text: str) -> time:
    """PostgreSQL allows the time 24:00, and Python doesn't. Like the real psycopg2, we return 00:00."""
    return time.fromisoformat(text.replace("24:00:00", "00:00:00"))


UTC_LIMITS = [limit.replace(tzinfo=timezone.utc) for limit in (datetime.min, datetime.max)]
TEXTS = [types.CHAR, types.NAME, types.TEXT, types.BPCHAR, types.VARCHAR]

# Of several casters for one type, the last is the default. A program can register the others.
define("BYTES", "BYTESARRAY", str.encode, *TEXTS)
define("UNICODE", "UNICODEARRAY", str, *TEXTS)
define("STRING", "STRINGARRAY", str, *TEXTS)
define("NUMBER", "NUMBERARRAY", Decimal, types.INT2, types.INT4, types.INT8, types.FLOAT4, types.FLOAT8, types.NUMERIC)
define("INTEGER", "INTEGERARRAY", int, types.INT2, types.INT4)
define("LONGINTEGER", "LONGINTEGERARRAY", int, types.INT8)
define("FLOAT", "FLOATARRAY", float, types.FLOAT4, types.FLOAT8)
define("DECIMAL", "DECIMALARRAY", Decimal, types.NUMERIC)
define("ROWID", "ROWIDARRAY", int, types.OID)
define("BOOLEAN", "BOOLEANARRAY", DECODERS[types.BOOL], types.BOOL)
define("BINARY", "BINARYARRAY", lambda text: memoryview(decode_bytes(text)).cast("c"), types.BYTEA)
define("ADDRESS", "ADDRESSARRAY", str, types.CIDR, types.INET, types.MACADDR)
define("DATE", "DATEARRAY", with_infinity(date.fromisoformat, date.min, date.max), types.DATE)
define("TIME", "TIMEARRAY", decode_time, types.TIME, types.TIMETZ)
define("DATETIME", "DATETIMEARRAY", with_infinity(datetime.fromisoformat, datetime.min, datetime.max), types.TIMESTAMP)
define("DATETIMETZ", "DATETIMETZARRAY", with_infinity(datetime.fromisoformat, *UTC_LIMITS), types.TIMESTAMPTZ)
define("INTERVAL", "INTERVALARRAY", decode_interval, types.INTERVAL)

# The casters for dates and times have second names, such as PYDATE.
BY_NAME |= {f"PY{name}": caster for name, caster in BY_NAME.items() if name.startswith(("DATE", "TIME", "INTERVAL"))}
