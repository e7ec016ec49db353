"""Replaces psycopg 3's binding of libpq. psycopg/pq/abc.py describes the interface.

A statement has finished when its `send_…` method returns, so psycopg never waits for a socket. The rest of the package
is the original, except for the changes in libraries/psycopg/patches.py.
"""

from collections import deque
from contextlib import contextmanager

from pumphouse import sql
from pumphouse.sql.results import decode_bytes
from pumphouse.sql.session import Result, Session
from pumphouse.sql.syntax import parse_dsn, quote_identifier, quote_literal

from .. import errors
from ._enums import ConnStatus, DiagnosticField, ExecStatus, Format, PipelineStatus
from .misc import ConninfoOption

__impl__ = "python"
#: We claim to be libpq 13. With 14 or later, `executemany` would use a pipeline, which a handler can't use.
__build_version__ = 130000

#: psycopg imports these two classes, but never uses them, because patches.py refuses to cancel a statement.
PGcancel = PGcancelConn = None


def version() -> int:
    return __build_version__


class PGresult:
    def __init__(self, result: Result, status: ExecStatus | None = None):
        self.result = result
        self.status = status or (ExecStatus.TUPLES_OK if result.has_rows else ExecStatus.COMMAND_OK)
        self.ntuples, self.nfields = len(result.rows), len(result.columns)
        self.command_status, self.command_tuples = result.status.encode(), result.row_count

    def fname(self, column: int) -> bytes:
        return self.result.columns[column].name.encode()

    def ftype(self, column: int) -> int:
        return self.result.columns[column].type_oid

    def fformat(self, column: int) -> int:
        return Format.TEXT

    def fmod(self, column: int) -> int:
        """-1 says that the size is unknown."""
        return -1

    fsize = fmod

    def get_value(self, row: int, column: int) -> bytes | None:
        value = self.result.rows[row][column]
        return None if value is None else value.encode()


class PGconn:
    _encoding = "utf-8"
    pipeline_status = PipelineStatus.OFF
    socket = -1

    def __init__(self, conninfo: str):
        self._session = Session(parse_dsn(conninfo))
        self.results = deque()

        given = self._session.parameters
        self.db, self.port = given.get("dbname", "").encode(), given.get("port", "5432").encode()
        for name in ("host", "hostaddr", "options", "password", "user"):
            setattr(self, name, given.get(name, "").encode())

    def __getattr__(self, name: str):
        raise AttributeError(f"a handler can't use libpq's `{name}`, because the host has the connection")

    @property
    def status(self) -> int:
        return ConnStatus.BAD if self._session.connection.closed else ConnStatus.OK

    @property
    def transaction_status(self) -> int:
        return self._session.status

    @property
    def server_version(self) -> int:
        return int(self.parameter_status(b"server_version_num"))

    @property
    def backend_pid(self) -> int:
        with convert_errors():
            return int(self._session.ask("SELECT pg_backend_pid()"))

    def parameter_status(self, name: bytes) -> bytes | None:
        with convert_errors():
            value = self._session.setting(name.decode())
        return None if value is None else value.encode()

    def finish(self):
        with convert_errors():
            self._session.connection.close()

    def send_query(self, command: bytes):
        with self.sending():
            self.results.extend(map(PGresult, self._session.run_script(command.decode()) or [Result([], [], "")]))

    def send_query_params(self, command, param_values, param_types=None, param_formats=None, result_format=Format.TEXT):
        if result_format == Format.BINARY or Format.BINARY in (param_formats or ()):
            raise errors.NotSupportedError("a handler can't use the binary format; remove `binary=True`")

        values = [None if value is None else str(value, "utf-8") for value in param_values or ()]
        with self.sending():
            self.results.append(
                PGresult(self._session.run(command.decode(), list(zip(param_types or (), values, strict=False))))
            )

    def send_describe_portal(self, name: bytes):
        """Gets the columns of a named cursor."""
        with self.sending():
            columns = self._session.run(f"FETCH 0 FROM {quote_identifier(name.decode())}").columns
            self.results.append(PGresult(Result(columns, [], ""), ExecStatus.COMMAND_OK))

    def set_single_row_mode(self):
        """For `Cursor.stream`, which expects a result for each row before the final one."""
        result = self.results[0].result
        for row in reversed(result.rows):
            self.results.appendleft(PGresult(result._replace(rows=[row]), ExecStatus.SINGLE_TUPLE))

    def get_result(self) -> PGresult | None:
        return self.results.popleft() if self.results else None

    def flush(self) -> int:
        return 0

    def is_busy(self) -> int:
        return 0

    def notifies(self):
        return None

    @contextmanager
    def sending(self):
        if self.status == ConnStatus.BAD:
            raise errors.OperationalError("the connection is closed")
        # Drop old results. `Cursor.stream` leaves rows behind if the handler doesn't read it to its end.
        self.results.clear()
        with convert_errors():
            yield


@contextmanager
def convert_errors():
    try:
        yield
    except sql.Error as error:
        if not error.sqlstate:
            raise getattr(errors, type(error).__name__)(str(error)) from None

        fields = error.diag._asdict()
        fields.update(sqlstate=error.sqlstate, severity="ERROR", severity_nonlocalized="ERROR")
        info = {DiagnosticField[name.upper()]: value.encode() for name, value in fields.items() if value}
        raise errors._class_for_state(error.sqlstate)(str(error), info=info) from None


class Conninfo:
    @staticmethod
    def parse(conninfo: bytes) -> list[ConninfoOption]:
        try:
            pairs = parse_dsn(conninfo.decode()).items()
        except ValueError as error:
            raise errors.OperationalError(str(error)) from None
        return [ConninfoOption(name.encode(), None, None, value.encode(), b"", b"", 0) for name, value in pairs]

    @staticmethod
    def get_defaults() -> list[ConninfoOption]:
        return []


class Escaping:
    def __init__(self, conn: PGconn | None = None):
        pass

    def escape_literal(self, data) -> bytes:
        return quote_literal(str(data, "utf-8")).encode()

    def escape_identifier(self, data) -> bytes:
        return quote_identifier(str(data, "utf-8")).encode()

    def escape_bytea(self, data) -> bytes:
        return b"\\x" + memoryview(data).hex().encode()

    def unescape_bytea(self, data) -> bytes:
        return decode_bytes(str(data, "ascii"))
