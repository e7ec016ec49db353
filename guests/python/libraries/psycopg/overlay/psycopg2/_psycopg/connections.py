"""Replaces psycopg2's connections, which are written in C.

Like the original, ours send BEGIN, COMMIT and ROLLBACK as statements. Their `Session` runs those through
`pumphouse.sql`.
"""

from operator import attrgetter

import pumphouse
from pumphouse.sql import syntax
from pumphouse.sql.session import Result, Session

from . import errors
from .cursors import cursor
from .errors import InterfaceError, ProgrammingError, convert_errors, refuse

STATUS_READY, STATUS_BEGIN = 1, 2
AUTOCOMMIT = 0
ISOLATION_LEVELS = {1: "READ COMMITTED", 2: "REPEATABLE READ", 3: "SERIALIZABLE", 4: "READ UNCOMMITTED"}


class ConnectionInfo:
    def __init__(self, connection):
        self._session = connection._session
        given = self._session.parameters
        self.dsn_parameters = connection.get_dsn_parameters()
        self.dbname, self.host = given.get("dbname"), given.get("host")
        self.user, self.password, self.options = given.get("user"), given.get("password"), given.get("options", "")

    @property
    def port(self) -> int:
        return int(self._session.parameters.get("port") or 5432)

    @property
    def status(self) -> int:
        return int(self._session.connection.closed)

    @property
    def transaction_status(self) -> int:
        return self._session.status

    @property
    def server_version(self) -> int:
        return int(self.parameter_status("server_version_num"))

    @property
    def backend_pid(self) -> int:
        with convert_errors():
            return int(self._session.ask("SELECT pg_backend_pid()"))

    def parameter_status(self, name: str) -> str | None:
        with convert_errors():
            return self._session.setting(name)


def mode(name: str) -> property:
    """Returns a property that reads and sets one of the transaction modes of `set_session`, such as `readonly`."""
    return property(attrgetter(f"_{name}"), lambda self, value: self.set_session(**{name: or_default(value)}))


class connection:
    Warning, Error, InterfaceError = errors.Warning, errors.Error, errors.InterfaceError
    DatabaseError, DataError, IntegrityError = errors.DatabaseError, errors.DataError, errors.IntegrityError
    InternalError, NotSupportedError = errors.InternalError, errors.NotSupportedError
    OperationalError, ProgrammingError = errors.OperationalError, errors.ProgrammingError

    encoding = "UTF8"
    async_ = 0
    cursor_factory = None

    def __init__(self, dsn: str, async_=False, **kwargs):
        if async_ or kwargs.get("async"):
            raise errors.NotSupportedError("a handler can't use psycopg2's asynchronous connections; use psycopg 3")
        self._session = Session(parse_dsn(dsn))
        self.dsn = " ".join(f"{name}={value}" for name, value in self.get_dsn_parameters().items())
        self.string_types = {}
        #: Stays empty, because the host doesn't ask for notices.
        self.notices = []

        self._autocommit, self._isolation_level, self._readonly, self._deferrable = False, None, None, None
        #: The number of the handler's call in which we sent BEGIN. The transaction ends when that call ends.
        self._begun_in = None
        self._is_entered = False

    def __enter__(self):
        self._check_open()
        if self._is_entered:
            raise ProgrammingError("the connection is already in a `with` block")
        self._is_entered = True
        return self

    def __exit__(self, kind, error, traceback):
        self._is_entered = False
        if kind is None:
            self.commit()
        else:
            self.rollback()

    @property
    def closed(self) -> int:
        return int(self._session.connection.closed)

    @property
    def status(self) -> int:
        return STATUS_BEGIN if self._begun_in == pumphouse._host.call_number else STATUS_READY

    @property
    def info(self) -> ConnectionInfo:
        return ConnectionInfo(self)

    @property
    def server_version(self) -> int:
        return self.info.server_version

    autocommit = property(lambda self: self._autocommit, lambda self, value: self.set_session(autocommit=bool(value)))
    deferrable = mode("deferrable")
    isolation_level = mode("isolation_level")
    readonly = mode("readonly")

    def cursor(self, name=None, cursor_factory=None, withhold=False, scrollable=None):
        self._check_open()
        factory = cursor_factory or self.cursor_factory or cursor
        new = factory(self) if name is None else factory(self, name)
        new.withhold, new.scrollable = withhold, scrollable
        return new

    def commit(self):
        self._end("COMMIT")

    def rollback(self):
        self._end("ROLLBACK")

    def close(self):
        with convert_errors():
            self._session.connection.close()

    def set_session(self, isolation_level=None, readonly=None, deferrable=None, autocommit=None):
        """An argument of None keeps the current value, and "default" returns to the server's default."""
        self._check_open()
        if self.status == STATUS_BEGIN:
            raise ProgrammingError("set_session cannot be used inside a transaction")

        if isolation_level is not None:
            self._isolation_level = to_isolation_level(isolation_level)
        if readonly is not None:
            self._readonly = None if is_default(readonly) else bool(readonly)
        if deferrable is not None:
            self._deferrable = None if is_default(deferrable) else bool(deferrable)
        if autocommit is not None:
            self._autocommit = bool(autocommit)

    def set_isolation_level(self, level):
        self.rollback()
        if level == AUTOCOMMIT:
            self.set_session(autocommit=True)
        else:
            self.set_session(or_default(level), autocommit=False)

    def set_client_encoding(self, encoding: str):
        """Keeps UTF-8, because Python's strings don't depend on the encoding. The original rolls back too."""
        self.rollback()

    def get_backend_pid(self) -> int:
        return self.info.backend_pid

    def get_dsn_parameters(self) -> dict[str, str]:
        return {name: value for name, value in self._session.parameters.items() if name != "password"}

    def get_parameter_status(self, name: str) -> str | None:
        return self.info.parameter_status(name)

    def get_transaction_status(self) -> int:
        return self._session.status

    def isexecuting(self) -> bool:
        return False

    cancel = refuse("`cancel`; set statement_timeout")
    fileno = poll = refuse("the connection's socket, or LISTEN")
    notifies = property(refuse("LISTEN"))
    lobject = refuse("large objects; use a column of type bytea")
    reset = refuse("`reset`; the host resets the session after each call")
    tpc_begin = tpc_commit = tpc_prepare = tpc_recover = tpc_rollback = xid = refuse("two-phase commits")

    def _run_script(self, script: str) -> list[Result]:
        if self.status == STATUS_BEGIN:
            return self._session.run_script(script)

        modes = self._modes()
        needs_transaction = self._is_entered or not self._autocommit
        if modes and not needs_transaction:
            # With autocommit, the original makes modes such as READ ONLY the defaults of the server's session. We
            # can't, because the call's other connections share that session. So we run the script in a transaction with
            # the modes.
            with self:
                return self._run_script(script)
        if needs_transaction:
            self._session.run(" ".join(["BEGIN", *modes]))
            self._begun_in = pumphouse._host.call_number
        return self._session.run_script(script)

    def _modes(self) -> list[str]:
        modes = []
        if self._isolation_level is not None:
            modes.append(f"ISOLATION LEVEL {ISOLATION_LEVELS[self._isolation_level]}")
        if self._readonly:
            modes.append("READ ONLY")
        if self._deferrable:
            modes.append("DEFERRABLE")
        return modes

    def _end(self, statement: str):
        self._check_open()
        if self.status == STATUS_BEGIN:
            self._begun_in = None
            with convert_errors():
                self._session.run(statement)

    def _check_open(self):
        if self.closed:
            raise InterfaceError("connection already closed")


def or_default(value):
    return "default" if value is None else value


def is_default(value) -> bool:
    return str(value).lower() == "default"


def to_isolation_level(value: int | str) -> int | None:
    for number, name in ISOLATION_LEVELS.items():
        if value == number or str(value).upper() == name:
            return number
    if not is_default(value):
        raise ValueError(f"unknown isolation level {value!r}")
    return None


def parse_dsn(dsn: str) -> dict[str, str]:
    try:
        return syntax.parse_dsn(dsn)
    except ValueError as error:
        raise ProgrammingError(str(error)) from None


def _connect(dsn: str, connection_factory=None, **kwargs) -> connection:
    return (connection_factory or connection)(dsn, **kwargs)
