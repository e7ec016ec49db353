"""Changes that psycopg 3 and its pool need. install.py has replaced the drivers' native code.

install.py also pins the drivers' versions, so the private names that we use here can't change unnoticed.
"""

from contextlib import nullcontext


def patch_psycopg(psycopg):
    patch_connecting(psycopg)
    patch_values(psycopg)
    patch_executemany(psycopg)

    # Stop psycopg from preparing statements, by giving all cursors the method of `ClientCursor`, which never does. The
    # host prepares statements itself, and our `PGconn` has no methods for that.
    psycopg._cursor_base.BaseCursor._get_prepared = psycopg.ClientCursor._get_prepared

    def refuse(name: str):
        def raise_error(*_args, **_kwargs):
            raise psycopg.NotSupportedError(f"a handler can't use `{name}`, because the host has the connection")

        return raise_error

    for name in ("cancel", "cancel_safe", "fileno", "notifies", "pipeline", "tpc_begin"):
        setattr(psycopg.Connection, name, refuse(name))
        setattr(psycopg.AsyncConnection, name, refuse(name))


def patch_connecting(psycopg):
    """Makes psycopg connect without looking up the server's address or waiting for a socket."""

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

    # Quote values with our own function, which is safe with any `standard_conforming_strings`. The original methods
    # rely on libpq to know the session's value of that setting.
    def quote(dumper, value):
        text = dumper.dump(value)
        return b"NULL" if text is None else psycopg.pq.Escaping().escape_literal(text)

    psycopg.adapt.Dumper.quote = psycopg.types.string.BytesDumper.quote = quote


def patch_executemany(psycopg):
    """The real driver uses a pipeline, whose statements succeed or fail together even with `autocommit`."""
    kind = psycopg._cursor_base.BaseCursor
    original = kind._executemany_gen_no_pipeline

    def in_one_transaction(cursor, *args, **kwargs):
        connection = cursor._conn.pgconn._session.connection
        is_separate = cursor._conn.autocommit and not connection._is_in_transaction()
        with connection.transaction() if is_separate else nullcontext():
            yield from original(cursor, *args, **kwargs)

    kind._executemany_gen_no_pipeline = in_one_transaction


def patch_pool(psycopg_pool):
    """Makes `ConnectionPool` work without threads. It connects when a connection is first needed."""

    def start_empty(pool):
        # Start without connections. A pool is often created while the handler is imported, and its `configure` function
        # can't run statements at that time.
        pool._nconns = 0
        # `schedule_task` below ignores delays, so the pool must not keep retrying a failed connection.
        pool.reconnect_timeout = 0

    kind = psycopg_pool.ConnectionPool
    kind._start_workers = lambda pool: None
    kind._start_initial_tasks = start_empty
    kind.run_task = kind.schedule_task = lambda pool, task, delay=0: task.run()
    kind.wait = lambda pool, timeout=None: pool._check_open_getconn()
