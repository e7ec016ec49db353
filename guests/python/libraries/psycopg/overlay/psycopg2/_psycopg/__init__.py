"""Replaces psycopg2's module in C. The rest of the package, such as `extras`, `pool` and `sql`, is the original.

psycopg2's documentation describes the names in this package.
"""

from .adaptation import (
    AsIs,
    Binary,
    Boolean,
    Date,
    DateFromPy,
    DateFromTicks,
    Decimal,
    Float,
    Int,
    IntervalFromPy,
    ISQLQuote,
    QuotedString,
    Time,
    TimeFromPy,
    TimeFromTicks,
    Timestamp,
    TimestampFromPy,
    TimestampFromTicks,
    adapt,
    adapters,
    quote_ident,
)
from .casters import BY_NAME, new_array_type, new_type, register_type, string_types
from .connections import ConnectionInfo, _connect, connection, parse_dsn
from .cursors import Column, cursor
from .errors import (
    DatabaseError,
    DataError,
    Diagnostics,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
    QueryCanceledError,
    TransactionRollbackError,
    Warning,
    refuse,
    sqlstate_errors,
)

globals().update(BY_NAME)

#: libraries/psycopg/install.py installs this release. SQLAlchemy reads the number.
__version__ = "2.9.13 (dt dec pq3 ext lo64)"
__libpq_version__ = 170000

apilevel = "2.0"
threadsafety = 2
paramstyle = "pyformat"

binary_types = {}
encodings = {"UTF8": "utf_8", "UNICODE": "utf_8"}


def libpq_version() -> int:
    return __libpq_version__


# The package imports the remaining names, but a handler can't use them.
REPLICATION_PHYSICAL, REPLICATION_LOGICAL = "physical", "logical"
encrypt_password = refuse("encrypt_password")
get_wait_callback = set_wait_callback = refuse("a wait callback")


class Unsupported:
    __init__ = refuse("large objects, notifications, replication or two-phase commits")


lobject = Notify = ReplicationConnection = ReplicationCursor = ReplicationMessage = Xid = Unsupported
