"""Defines psycopg2's exceptions. Like the original module in C, it also adds them to `psycopg2.errors`."""

from contextlib import contextmanager
from typing import NamedTuple

from psycopg2 import errorcodes
from psycopg2 import errors as public

from pumphouse import sql


class Diagnostics(NamedTuple):
    sqlstate: str | None = None
    message_primary: str | None = None
    message_detail: str | None = None
    message_hint: str | None = None
    constraint_name: str | None = None
    severity: str | None = None
    severity_nonlocalized: str | None = None

    # The host doesn't pass these on.
    column_name = context = datatype_name = internal_position = internal_query = schema_name = None
    source_file = source_function = source_line = statement_position = table_name = None


def define(name: str, base: type, module: str = "psycopg2") -> type:
    kind = type(name, (base,), {"__module__": module})
    setattr(public, name, kind)
    return kind


Warning = define("Warning", Exception)
Error = define("Error", Exception)
Error.pgcode = Error.pgerror = Error.cursor = None
Error.diag = Diagnostics()

InterfaceError = define("InterfaceError", Error)
DatabaseError = define("DatabaseError", Error)
DataError = define("DataError", DatabaseError)
IntegrityError = define("IntegrityError", DatabaseError)
InternalError = define("InternalError", DatabaseError)
NotSupportedError = define("NotSupportedError", DatabaseError)
OperationalError = define("OperationalError", DatabaseError)
ProgrammingError = define("ProgrammingError", DatabaseError)
QueryCanceledError = define("QueryCanceledError", OperationalError, "psycopg2.extensions")
TransactionRollbackError = define("TransactionRollbackError", OperationalError, "psycopg2.extensions")

#: The base class of the exception for each SQLSTATE, or for its first two characters. The choices differ from those of
#: `pumphouse.sql`, which follows psycopg 3.
BASES = {
    "0A": NotSupportedError,
    "22": DataError,
    "23": IntegrityError,
    "40": TransactionRollbackError,
    "57014": QueryCanceledError,
    **dict.fromkeys("08 26 27 28 34 53 54 55 57 58 HV".split(), OperationalError),
    **dict.fromkeys("20 21 3D 3F 42 44".split(), ProgrammingError),
    **dict.fromkeys("24 25 2B 2D 2F 38 39 3B F0 P0 XX".split(), InternalError),
}


def base_of(sqlstate: str) -> type:
    return BASES.get(sqlstate) or BASES.get(sqlstate[:2], DatabaseError)


def class_name(constant: str, sqlstate: str) -> str:
    """Turns `UNIQUE_VIOLATION` into `UniqueViolation`. Names that would occur twice get a suffix."""
    suffix = "_" if sqlstate == "XX000" else "Ext" if sqlstate in ("38002", "38003", "38004", "39004") else ""
    return constant.title().replace("_", "") + suffix


# Codes that start with 00 or 01 are successes and warnings.
sqlstate_errors = {
    code: define(class_name(constant, code), base_of(code), public.__name__)
    for constant, code in vars(errorcodes).items()
    if constant.isupper() and len(code) == 5 and code >= "02"
}


@contextmanager
def convert_errors(cursor=None):
    try:
        yield
    except sql.Error as error:
        if not error.sqlstate:
            raise getattr(public, type(error).__name__)(str(error)) from None

        converted = sqlstate_errors.get(error.sqlstate, base_of(error.sqlstate))(f"{error}\n")
        converted.pgcode, converted.pgerror, converted.cursor = error.sqlstate, f"ERROR:  {error}\n", cursor
        converted.diag = Diagnostics(*error.diag._replace(sqlstate=error.sqlstate), "ERROR", "ERROR")
        raise converted from None


def refuse(feature: str):
    """Returns a function or method that only raises."""

    def raise_error(*_args, **_kwargs):
        raise NotSupportedError(f"a handler can't use {feature}")

    return raise_error
