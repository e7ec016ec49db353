"""The exceptions of PEP 249, and subclasses for the most common errors. The names are those of psycopg.

A SQLSTATE is PostgreSQL's code for an error. It has five characters, and the first two are its category.
"""

from typing import NamedTuple, cast


class Diagnostic(NamedTuple):
    """What the server said about an error."""

    sqlstate: str | None = None
    message_primary: str | None = None
    message_detail: str | None = None
    message_hint: str | None = None
    constraint_name: str | None = None


class Warning(Exception):
    """PEP 249 requires this class. Nothing raises it."""


class Error(Exception):
    """The base class of this module's errors."""

    sqlstate: str | None = None
    diag = Diagnostic()

    @property
    def pgcode(self) -> str | None:
        """psycopg2's name for `sqlstate`."""
        return self.sqlstate


class InterfaceError(Error):
    """The connection or cursor can't be used now."""


class DatabaseError(Error):
    """A statement has failed."""


class DataError(DatabaseError):
    """A value is invalid or out of range."""


class OperationalError(DatabaseError):
    """The database couldn't do the work, for example because the connection was lost."""


class IntegrityError(DatabaseError):
    """A constraint is violated."""


class InternalError(DatabaseError):
    """The transaction is in the wrong state."""


class ProgrammingError(DatabaseError):
    """The statement or its parameters are wrong."""


class NotSupportedError(DatabaseError):
    """The database or Pumphouse doesn't support this."""


#: The exception class for each SQLSTATE, or for its first two characters.
_CLASSES = {
    "0A": NotSupportedError,
    "22": DataError,
    "23": IntegrityError,
    **dict.fromkeys("08 27 28 2F 38 39 3B 40 53 54 55 57 58 F0 HV".split(), OperationalError),
    **dict.fromkeys("20 21 26 34 3D 3F 42 44 P0".split(), ProgrammingError),
    **dict.fromkeys("24 25 2B 2D XX".split(), InternalError),
}


def lookup(sqlstate: str) -> type[DatabaseError]:
    """Returns the class of the errors with this SQLSTATE. Codes without a dedicated class share a general one."""
    return _CLASSES.get(sqlstate) or _CLASSES.get(sqlstate[:2], DatabaseError)


def _define(name: str, sqlstate: str) -> type[DatabaseError]:
    _CLASSES[sqlstate] = cast(type[DatabaseError], type(name, (lookup(sqlstate),), {"sqlstate": sqlstate}))
    return _CLASSES[sqlstate]


StringDataRightTruncation = _define("StringDataRightTruncation", "22001")
NumericValueOutOfRange = _define("NumericValueOutOfRange", "22003")
DivisionByZero = _define("DivisionByZero", "22012")
InvalidTextRepresentation = _define("InvalidTextRepresentation", "22P02")
NotNullViolation = _define("NotNullViolation", "23502")
ForeignKeyViolation = _define("ForeignKeyViolation", "23503")
UniqueViolation = _define("UniqueViolation", "23505")
CheckViolation = _define("CheckViolation", "23514")
ExclusionViolation = _define("ExclusionViolation", "23P01")
InFailedSqlTransaction = _define("InFailedSqlTransaction", "25P02")
InvalidSavepointSpecification = _define("InvalidSavepointSpecification", "3B001")
SerializationFailure = _define("SerializationFailure", "40001")
DeadlockDetected = _define("DeadlockDetected", "40P01")
InsufficientPrivilege = _define("InsufficientPrivilege", "42501")
SyntaxError = _define("SyntaxError", "42601")
UndefinedColumn = _define("UndefinedColumn", "42703")
UndefinedTable = _define("UndefinedTable", "42P01")
DuplicateTable = _define("DuplicateTable", "42P07")
LockNotAvailable = _define("LockNotAvailable", "55P03")
QueryCanceled = _define("QueryCanceled", "57014")
RaiseException = _define("RaiseException", "P0001")


def from_host(failure) -> DatabaseError:
    """Converts the host's `query-error`."""
    lines = [
        failure.message,
        failure.detail and f"DETAIL:  {failure.detail}",
        failure.hint and f"HINT:  {failure.hint}",
    ]
    error = lookup(failure.code)("\n".join(filter(None, lines)))
    error.sqlstate = failure.code
    error.diag = Diagnostic(failure.code, failure.message, failure.detail, failure.hint, failure.constraint)
    return error
