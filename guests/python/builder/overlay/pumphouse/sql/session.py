"""What libpq, PostgreSQL's C library, does for both psycopg drivers: it runs statements, and returns values as text."""

import os
import re
from typing import NamedTuple, Optional

import pumphouse

from .connection import CONTROL, connect, unquote
from .cursor import COUNTING
from .errors import Error, InterfaceError, NotSupportedError
from .parameters import Parameter
from .savepoints import query
from .syntax import parse_options, quote_literal, split_script
from .types import TEXT

#: libpq's numbers for the status of a connection's transaction.
IDLE, IN_TRANSACTION, IN_FAILED_TRANSACTION, UNKNOWN = 0, 2, 3, 4

#: A statement that changes a setting until the connection is closed.
SETTING = re.compile(r'(?:SET|RESET)\s+(?:SESSION\s+)?(?!(?:LOCAL|TRANSACTION|CONSTRAINTS)\s)([\w."]+)', re.IGNORECASE)
#: A statement after which the server would read our text differently.
FORBIDDEN_SETTING = re.compile(
    r"SET\s+(?:SESSION\s+|LOCAL\s+)?(NAMES|client_encoding|standard_conforming_strings)\b"
    r"(?!\s*(?:=|TO)?\s*'?(?:UTF-?8|UNICODE|ON|TRUE|DEFAULT)\b)",
    re.IGNORECASE,
)

#: The host's settings that decide how dates and times look in results.
FORMATS = {"DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "TimeZone": "UTC"}
FORMAT_NAME = re.compile(r"DateStyle|IntervalStyle|Time\s*Zone", re.IGNORECASE)


class Result(NamedTuple):
    #: Each has a `name` and a `type_oid`.
    columns: list
    rows: list[list[Optional[str]]]
    command: str
    #: None if the command doesn't count rows.
    row_count: Optional[int] = None

    @property
    def has_rows(self) -> bool:
        """Whether the statement is of a kind that returns rows."""
        return bool(self.columns or self.rows)

    @property
    def status(self) -> str:
        if self.row_count is None:
            return self.command
        return f"INSERT 0 {self.row_count}" if self.command == "INSERT" else f"{self.command} {self.row_count}"


class Session:
    """One connection of a driver. As on a server, each statement is a separate transaction, except after `BEGIN`."""

    #: The number of the last call that ran a statement, and the `options` of its connections.
    options_in_use: tuple[int, dict] = (-1, {})
    #: Until a handler changes one of `FORMATS`, we needn't ask the server for them.
    has_changed_formats = False

    def __init__(self, parameters: dict[str, str]):
        #: From the connection string. Only `options` has an effect, because `grants.database` names the database.
        self.parameters = parameters
        self.options = parse_options(parameters.get("options", os.environ.get("PGOPTIONS", "")))
        self.connection = connect(autocommit=True)
        self.has_failed = False

        #: The host resets all settings after a call, but a global connection expects to keep them. So each call repeats
        #: these statements, which are listed by the name of their setting.
        self.settings: dict[str, str] = {}
        #: `settings` at each savepoint, and under None at the start of the transaction.
        self.saved_settings: dict[Optional[str], dict] = {}
        self.call_number = None

    @property
    def status(self) -> int:
        if self.connection.closed:
            return UNKNOWN
        if not self.connection._is_in_transaction():
            return IDLE
        return IN_FAILED_TRANSACTION if self.has_failed else IN_TRANSACTION

    def run_script(self, script: str) -> list[Result]:
        """Runs statements that are separated by semicolons. Outside of a transaction, they succeed or fail together."""
        statements = split_script(script)
        if len(statements) < 2:
            return [self.run(statement) for statement in statements]

        results, is_ours = [], False
        try:
            for statement in statements:
                if CONTROL.fullmatch(statement):
                    is_ours = False
                elif self.status == IDLE:
                    self.run("BEGIN")
                    is_ours = True
                results.append(self.run(statement))
        except Error:
            if is_ours:
                self.run("ROLLBACK")
            raise
        if is_ours:
            self.run("COMMIT")
        return results

    def run(self, statement: str, parameters: list[Parameter] = ()) -> Result:
        if self.call_number != pumphouse._host.call_number:
            self.apply_options()
            for setting in self.settings.values():
                self.send(setting)
            self.call_number = pumphouse._host.call_number
        if self.status == IDLE:
            self.saved_settings = {None: dict(self.settings)}

        control = CONTROL.fullmatch(statement)
        if control and (control["rollback"] or (control["commit"] and self.status == IN_FAILED_TRANSACTION)):
            self.settings = dict(self.saved_settings[None])
        result = self.send(statement, parameters)

        if control:
            self.follow_savepoints(control)
            return Result([], [], statement.split()[0].upper())
        if match := SETTING.match(statement):
            # The order matters, because a setting can have two names.
            self.settings.pop(match[1], None)
            self.settings[match[1]] = statement
        row_count = result.row_count if result.command in COUNTING else None
        return Result(result.columns, result.rows, result.command, row_count)

    def ask(self, statement: str, parameters: list[Parameter] = ()) -> Optional[str]:
        """Returns one fact about the server. Unlike `run`, it also works while another connection has a transaction."""
        if not pumphouse._host.is_in_call:
            raise InterfaceError("the server can't be asked while the handler is imported; do that in its function")
        self.apply_options()
        return query(statement, parameters).rows[0][0]

    def setting(self, name: str) -> Optional[str]:
        if name in FORMATS and not Session.has_changed_formats:
            return FORMATS[name]
        return self.ask("SELECT current_setting($1, true)", [(TEXT, name)])

    def send(self, statement: str, parameters: list[Parameter] = ()):
        if match := FORBIDDEN_SETTING.match(statement):
            raise NotSupportedError(f"a handler can't change {match[1]}; remove that setting")
        try:
            # As a statement, BEGIN could count as a change, and a connection that only reads would block others.
            result = self.connection._run(statement, parameters) if statement != "BEGIN" else self.begin()
        except Error as error:
            # Errors without a SQLSTATE are our own, and leave the transaction as it was.
            self.has_failed |= error.sqlstate is not None
            raise
        self.has_failed = False

        if (result and result.command == "SET") or "set_config" in statement.lower():
            Session.has_changed_formats |= bool(FORMAT_NAME.search(f"{statement} {parameters}"))
        return result

    def begin(self):
        self.connection._begin()

    def apply_options(self):
        call_number, options = Session.options_in_use
        if call_number != pumphouse._host.call_number:
            for name, value in self.options.items():
                self.send(to_statement(name, value))
            Session.options_in_use = pumphouse._host.call_number, self.options
        elif options != self.options:
            raise NotSupportedError("the connections of a call share one session, so they must have the same `options`")

    def follow_savepoints(self, control: re.Match):
        if control["savepoint"]:
            self.saved_settings[unquote(control["savepoint"])] = dict(self.settings)
        elif control["rollback_to"]:
            self.settings = dict(self.saved_settings[unquote(control["rollback_to"])])


def to_statement(name: str, value: str) -> str:
    # `SET` would take a list of schemas in one literal for the name of one schema.
    if name.lower() == "search_path":
        return f"SELECT set_config('search_path', {quote_literal(value)}, false)"
    return f"SET {name} = {quote_literal(value)}"
