"""The driver for SQLAlchemy 2: `create_engine("postgresql+pumphouse://")`.

A handler needn't import this module. A test in plain Python does, to register the driver.
"""

from functools import cached_property

from sqlalchemy import event, exc
from sqlalchemy import types as generic
from sqlalchemy.dialects import postgresql, registry
from sqlalchemy.dialects.postgresql.base import PGDialect
from sqlalchemy.dialects.postgresql.psycopg import PGDialect_psycopg

from pumphouse import sql

from . import manual
from .savepoints import query

ISOLATION_LEVEL = "READ COMMITTED"


class DecodedJson:
    """Keeps SQLAlchemy from decoding JSON in results a second time: our cursor has already done that."""

    # Adds `::JSON` or `::JSONB` to a parameter, which SQLAlchemy has encoded to a plain string.
    render_bind_cast = True

    def result_processor(self, dialect, coltype):
        return None


class Json(DecodedJson, postgresql.JSON):
    pass


class Jsonb(DecodedJson, postgresql.JSONB):
    pass


class Dialect(PGDialect):
    """SQLAlchemy defines the names in this class. It normally asks the server for facts such as its version when it
    first connects. Here, those are cached properties, which ask only if something reads them.
    """

    driver = "pumphouse"
    supports_statement_cache = True
    supports_sane_multi_rowcount = True
    _has_native_hstore = False
    _backslash_escapes = False  # the host sets standard_conforming_strings

    # We send and return the same values as psycopg, except for its own classes for JSON and ranges.
    colspecs = {
        **{kind: adapted for kind, adapted in PGDialect_psycopg.colspecs.items() if "Range" not in kind.__name__},
        generic.JSON: Json,
        postgresql.JSON: Json,
        postgresql.JSONB: Jsonb,
    }

    @classmethod
    def import_dbapi(cls):
        return sql

    @classmethod
    def engine_created(cls, engine):
        event.listen(engine.pool, "reset", keep_abandoned_changes)

    def create_connect_args(self, url):
        if url.translate_connect_args() or url.query:
            raise exc.ArgumentError('the URL must be "postgresql+pumphouse://"; `grants.database` names the database')
        return [], {"json_loads": self._json_deserializer} if self._json_deserializer else {}

    def initialize(self, connection):
        """Runs no statements: every instance would pay for them, and none can run while the handler is imported."""
        self.default_isolation_level = ISOLATION_LEVEL

    @cached_property
    def server_version_info(self):
        # 160004 is version 16.4.
        return divmod(int(ask("SHOW server_version_num")), 10_000)

    @cached_property
    def default_schema_name(self):
        return ask("SELECT current_schema()")

    @cached_property
    def _supports_jsonb_subscripting(self):
        return self.server_version_info >= (14,)

    @cached_property
    def supports_virtual_generated_columns(self):
        return self.server_version_info >= (18,)

    def do_ping(self, dbapi_connection):
        return True

    def get_isolation_level_values(self, dbapi_connection):
        return ("AUTOCOMMIT", ISOLATION_LEVEL)

    def set_isolation_level(self, dbapi_connection, level):
        dbapi_connection.autocommit = level == "AUTOCOMMIT"

    def detect_autocommit_setting(self, dbapi_connection):
        return dbapi_connection.autocommit


def ask(statement: str):
    # SQLAlchemy may ask in the middle of a transaction, which would block a second connection.
    if manual.is_enabled():
        return query(statement).rows[0][0]
    return sql.connect(autocommit=True).execute(statement).fetchone()[0]


def keep_abandoned_changes(dbapi_connection, record, _state):
    """Keeps the pool from rolling back a connection that nobody has closed.

    It does that when the garbage collector finds the connection. So chance would decide whether the changes last.
    """
    # `fairy_ref` is the pool's weak reference to the object that it lent out. It is dead if that was collected.
    if record is not None and record.fairy_ref is not None and record.fairy_ref() is None:
        dbapi_connection._abandon()


registry.register("postgresql.pumphouse", __name__, "Dialect")
