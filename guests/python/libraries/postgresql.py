"""Changes that psycopg 3, its pool and SQLAlchemy need. ../build/sql.py has replaced the drivers' native code.

That file also fixes the drivers' versions, so the private names here can't change under us.
"""

from functools import cached_property
from importlib.util import find_spec


def patch_psycopg(psycopg):
    patch_connecting(psycopg)
    patch_values(psycopg)

    # The host prepares statements itself, and `PGconn` has no methods for that.
    psycopg._cursor_base.BaseCursor._get_prepared = psycopg.ClientCursor._get_prepared

    def refuse(name: str):
        def raise_error(*_args, **_kwargs):
            raise psycopg.NotSupportedError(f"a handler can't use `{name}`, because the host has the connection")

        return raise_error

    for name in ("cancel", "cancel_safe", "fileno", "notifies", "pipeline", "tpc_begin"):
        setattr(psycopg.Connection, name, refuse(name))
        setattr(psycopg.AsyncConnection, name, refuse(name))


def patch_connecting(psycopg):
    """Otherwise psycopg would look up the server's address, and wait for a socket."""

    def attempts(parameters):
        return [parameters]

    def connect(cls, conninfo, *, timeout):
        return cls(psycopg.pq.PGconn(conninfo))

    def to_async(function):
        async def call(*args, **kwargs):
            return function(*args, **kwargs)

        return call

    def get_parameters(info):
        """The original needs the user's home folder."""
        return {name: value for name, value in info.pgconn._session.parameters.items() if name != "password"}

    psycopg.ConnectionInfo.get_parameters = get_parameters
    psycopg.connection.conninfo_attempts = attempts
    psycopg.connection_async.conninfo_attempts_async = to_async(attempts)
    psycopg.Connection._connect_attempt = classmethod(connect)
    psycopg.AsyncConnection._connect_attempt = classmethod(to_async(connect))


def patch_values(psycopg):
    # The host takes only text, and psycopg would send numbers and dates in the binary format.
    get_dumper, text_format = psycopg.adapt.Transformer.get_dumper, psycopg.adapt.PyFormat.TEXT
    psycopg.adapt.Transformer.get_dumper = lambda self, value, format: get_dumper(self, value, text_format)

    # The original methods rely on libpq to know the session's `standard_conforming_strings`.
    def quote(dumper, value):
        text = dumper.dump(value)
        return b"NULL" if text is None else psycopg.pq.Escaping().escape_literal(text)

    psycopg.adapt.Dumper.quote = psycopg.types.string.BytesDumper.quote = quote


def patch_pool(psycopg_pool):
    """Makes `ConnectionPool` work without threads. It connects when a connection is first needed."""

    def start_empty(pool):
        # A pool is often created while the handler is imported, when its `configure` function can't run statements.
        pool._nconns = 0
        # Retries run immediately, so there must be few.
        pool.reconnect_timeout = 0

    kind = psycopg_pool.ConnectionPool
    kind._start_workers = lambda pool: None
    kind._start_initial_tasks = start_empty
    kind.run_task = kind.schedule_task = lambda pool, task, delay=0: task.run()
    kind.wait = lambda pool, timeout=None: pool._check_open_getconn()


def patch_default_driver(postgresql):
    """Since SQLAlchemy 2.1, `postgresql://` means psycopg 3. Older programs expect psycopg2, and list only that."""
    if not find_spec("psycopg"):
        postgresql.dialect = postgresql.base.dialect = postgresql.psycopg2.dialect


def patch_dialects(common):
    """Replaces the base class of SQLAlchemy's dialects for both drivers."""
    from sqlalchemy import event

    class Dialect(common._PGDialect_common_psycopg):
        """The original asks the server for facts such as its version when it first connects. Every instance would pay
        for that, and `engine.connect()` would fail while the handler is imported. So we ask when a fact is needed.
        """

        #: The connection string's parts, once the engine has connected.
        _parameters = {}
        _backslash_escapes = False  # the host sets standard_conforming_strings
        # The drivers would have to ask for hstore's OID. SQLAlchemy's type `HSTORE` works without them.
        _has_native_hstore = False
        use_native_hstore = property(lambda self: False, lambda self, value: None)

        @classmethod
        def engine_created(cls, engine):
            event.listen(engine.pool, "reset", keep_abandoned_changes)

        def initialize(self, connection):
            session = session_of(connection.connection.dbapi_connection)
            self.default_isolation_level = session.options.get("default_transaction_isolation", "read committed").upper()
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


def keep_abandoned_changes(dbapi_connection, record, _state):
    """Keeps SQLAlchemy's pool from rolling back a connection that nobody has closed.

    It does that when the garbage collector finds the connection. So chance would decide whether the changes last.
    """
    # `fairy_ref` is the pool's weak reference to the object that it lent out. It is dead if that was collected.
    if record is not None and record.fairy_ref is not None and record.fairy_ref() is None:
        session_of(dbapi_connection).connection._abandon()


BY_MODULE = {
    "psycopg": patch_psycopg,
    "psycopg_pool": patch_pool,
    "sqlalchemy.dialects.postgresql": patch_default_driver,
    "sqlalchemy.dialects.postgresql._psycopg_common": patch_dialects,
}
