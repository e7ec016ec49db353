"""Changes that SQLAlchemy needs to use the drivers in ../psycopg."""

import re
from functools import cached_property
from importlib.util import find_spec

DEFAULT_ISOLATION = re.compile(r"default[_-]transaction[_-]isolation=((?:[^\s\\]|\\.)+)")


def patch_default_driver(postgresql):
    """Makes `postgresql://` mean psycopg2 if psycopg 3 isn't installed.

    Since SQLAlchemy 2.1, such a URL means psycopg 3. Older programs expect psycopg2, and list only that driver.
    """
    if not find_spec("psycopg"):
        postgresql.dialect = postgresql.base.dialect = postgresql.psycopg2.dialect


def patch_dialects(common):
    """Replaces the base class of SQLAlchemy's dialects for both drivers."""
    from sqlalchemy import event

    class Dialect(common._PGDialect_common_psycopg):
        """The original asks the server for facts such as its version when it first connects. Every instance would pay
        for that. And `engine.connect()` would fail while the handler is imported, because no statement can run then. So
        we ask only when a fact is needed.
        """

        #: The connection string's parts, once the engine has connected.
        _parameters = {}
        _backslash_escapes = False  # the host sets standard_conforming_strings
        # To convert hstore values, the drivers would have to ask the server for that type's OID. SQLAlchemy's own type
        # `HSTORE` converts them without the drivers' help.
        _has_native_hstore = False
        use_native_hstore = property(lambda self: False, lambda self, value: None)

        @classmethod
        def engine_created(cls, engine):
            event.listen(engine.pool, "reset", leave_abandoned_transaction)

        def initialize(self, connection):
            session = session_of(connection.connection.dbapi_connection)
            level = DEFAULT_ISOLATION.search(session.options)
            self.default_isolation_level = level[1].replace("\\", "").upper() if level else "READ COMMITTED"
            self._parameters = session.parameters

        def do_ping(self, dbapi_connection):
            return True

        def _ask(self, statement: str) -> str | None:
            from pumphouse.sql.session import Session

            return Session(self._parameters).ask(statement)

        @cached_property
        def server_version_info(self):
            # 160004 is version 16.4.
            return divmod(int(self._ask("SHOW server_version_num")), 10_000)

        @cached_property
        def default_schema_name(self):
            return self._ask("SELECT current_schema()")

        @cached_property
        def _supports_jsonb_subscripting(self):
            return self.server_version_info >= (14,)

        @cached_property
        def supports_virtual_generated_columns(self):
            return self.server_version_info >= (18,)

    common._PGDialect_common_psycopg = Dialect


def session_of(dbapi_connection):
    return getattr(dbapi_connection, "pgconn", dbapi_connection)._session


def leave_abandoned_transaction(dbapi_connection, record, _state):
    """Keeps SQLAlchemy's pool from rolling back a connection that nobody has closed.

    The pool does that when the garbage collector finds the connection. So chance would decide whether forgotten changes
    vanish silently, or fail the call.
    """
    # `fairy_ref` is the pool's weak reference to the object that it lent out. It is dead if that was collected.
    if record is not None and record.fairy_ref is not None and record.fairy_ref() is None:
        session_of(dbapi_connection).connection._abandon()
