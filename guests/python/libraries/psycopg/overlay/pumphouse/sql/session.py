"""Replaces libpq, PostgreSQL's C library, for both psycopg drivers: runs statements, and returns values as text.

On a server, each connection has a separate session that lasts until it is closed. Here, all connections in one call of
the handler share one server session, and the host resets it after the call. So each `Session` remembers its settings,
such as `search_path`, and applies them again in later calls. It raises an error rather than run a statement with
another connection's settings.
"""

import os
import re
from dataclasses import dataclass, field
from typing import NamedTuple

import pumphouse

from . import manual
from .connection import CONTROL, connect, unquote
from .cursor import COUNTING
from .errors import Error, InterfaceError, NotSupportedError
from .parameters import Parameter
from .savepoints import query
from .settings import ROLES, Change, check_allowed, parse_change
from .syntax import parse_options, quote_literal, split_script
from .types import TEXT

#: libpq's numbers for the status of a connection's transaction.
IDLE, IN_TRANSACTION, IN_FAILED_TRANSACTION, UNKNOWN = 0, 2, 3, 4

#: Settings that change no result, so the connections of a call needn't agree on them.
HARMLESS = re.compile(r"\w+_timeout|application_name|client_\w+|\w*work_mem")

#: The host's settings that decide how dates and times look in results.
FORMATS = {"DateStyle": "ISO, MDY", "IntervalStyle": "postgres", "TimeZone": "UTC"}
FORMAT_NAME = re.compile(r"DateStyle|IntervalStyle|Time\s*Zone", re.IGNORECASE)


class Result(NamedTuple):
    #: Each has a `name` and a `type_oid`.
    columns: list
    rows: list[list[str | None]]
    command: str
    #: None if the command doesn't count rows.
    row_count: int | None = None

    @property
    def has_rows(self) -> bool:
        """Whether the statement is of a kind that returns rows."""
        return bool(self.columns or self.rows)

    @property
    def status(self) -> str:
        if self.row_count is None:
            return self.command
        return f"INSERT 0 {self.row_count}" if self.command == "INSERT" else f"{self.command} {self.row_count}"


@dataclass
class Call:
    """What the connections of one call have done to the session that they share."""

    number: int
    options: dict[str, str]
    dbname: str | None = None
    #: For each setting, the session that has changed it last.
    changed_by: dict[str, "Session"] = field(default_factory=dict)


class Session:
    """One connection of a driver. As on a server, each statement is a separate transaction, except after `BEGIN`."""

    #: The last call that ran a statement.
    call = Call(-1, {})
    #: Until a handler changes one of `FORMATS`, we needn't ask the server for them.
    has_changed_formats = False

    def __init__(self, parameters: dict[str, str]):
        #: The parts of the connection string. Only `options` has an effect, because `grants.database` decides which
        #: database the handler gets.
        self.parameters = parameters
        self.options = parse_options(parameters.get("options", os.environ.get("PGOPTIONS", "")))
        self.connection = connect(autocommit=True)
        self.has_failed = False

        #: For each setting that the connection has changed, the statement and its parameters.
        self.settings: dict[str, tuple] = {}
        #: A copy of `settings` for each savepoint, by its name. The key None has the copy from the transaction's start.
        self.saved_settings: dict[str | None, dict] = {}
        #: The last call in which we have repeated `settings`.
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

        # As the server does, we begin a transaction if the script doesn't.
        results, is_implicit = [], False
        try:
            for statement in statements:
                if CONTROL.fullmatch(statement):
                    is_implicit = False
                elif self.status == IDLE:
                    self.run("BEGIN")
                    is_implicit = True
                results.append(self.run(statement))
        except Error:
            if is_implicit:
                self.run("ROLLBACK")
            raise
        if is_implicit:
            self.run("COMMIT")
        return results

    def run(self, statement: str, parameters: list[Parameter] = ()) -> Result:
        self.join_call()
        if self.call_number != Session.call.number:
            self.repeat_settings()
        if self.status == IDLE:
            self.saved_settings = {None: dict(self.settings)}

        if control := CONTROL.fullmatch(statement):
            self.run_control(control)
            return Result([], [], statement.split()[0].upper())

        change = parse_change(statement, parameters)
        if change is None:
            self.check_settings()
        result = self.send(statement, parameters)
        if change and not change.is_local:
            self.remember(change, statement, parameters)

        row_count = result.row_count if result.command in COUNTING else None
        return Result(result.columns, result.rows, result.command, row_count)

    def ask(self, statement: str, parameters: list[Parameter] = ()) -> str | None:
        """Returns one fact about the server. Unlike `run`, it also works while another connection has a transaction."""
        if not pumphouse._host.is_in_call:
            raise InterfaceError(
                "the server can't be asked while the handler is imported, or in background work; ask in its function"
            )
        self.join_call()
        return query(statement, parameters).rows[0][0]

    def setting(self, name: str) -> str | None:
        if name in FORMATS and not Session.has_changed_formats:
            return FORMATS[name]
        return self.ask("SELECT current_setting($1, true)", [(TEXT, name)])

    def send(self, statement: str, parameters: list[Parameter] = ()):
        check_allowed(statement, manual.is_enabled())
        if statement == "BEGIN":
            # We begin the transaction directly instead of running BEGIN as a statement. With manual transactions, that
            # statement would count as a change. An abandoned connection that has only read would then block the others
            # (see manual.py).
            self.has_failed &= self.status != IDLE
            self.connection._begin()
            return None

        try:
            result = self.connection._run(statement, parameters)
        except Error as error:
            # Errors without a SQLSTATE are our own, and leave the transaction as it was.
            self.has_failed |= error.sqlstate is not None
            raise
        self.has_failed = False

        if (result and result.command == "SET") or "set_config" in statement.lower():
            Session.has_changed_formats |= bool(FORMAT_NAME.search(f"{statement} {parameters}"))
        return result

    def join_call(self):
        """Applies our `options` if this is the call's first connection. Otherwise raises unless they match the
        first's.
        """
        if Session.call.number != pumphouse._host.call_number:
            for name, value in self.options.items():
                self.send(to_statement(name, value))
            Session.call = Call(pumphouse._host.call_number, self.options)
        elif Session.call.options != self.options:
            raise NotSupportedError("the connections of a call share one session, so they must have the same `options`")

        # Every connection goes to the granted database, whatever its `dbname`. Without this check, a program that
        # copies rows to a second database would silently write them to the first.
        dbname, first = self.parameters.get("dbname"), Session.call.dbname
        if dbname and first and dbname != first:
            raise NotSupportedError(f"a handler has one database, but its connections name {first} and {dbname}")
        Session.call.dbname = first or dbname

    def repeat_settings(self):
        for name, (statement, parameters) in self.settings.items():
            self.send(statement, parameters)
            Session.call.changed_by[name] = self
        self.call_number = Session.call.number

    def check_settings(self):
        for name, other in Session.call.changed_by.items():
            if other.settings.get(name) != self.settings.get(name) and not HARMLESS.fullmatch(name):
                raise NotSupportedError(
                    f"the connections of a call share one session, so they must have the same {name}"
                )

    def remember(self, change: Change, statement: str, parameters: list[Parameter]):
        names = {change.name}
        if change.name == "all":
            names = {*Session.call.changed_by, *self.options} - ROLES

        for name in names:
            Session.call.changed_by[name] = self
            self.settings.pop(name, None)
            if not change.is_reset:
                self.settings[name] = statement, parameters
            elif name in self.options:
                # After RESET, a setting must return to its value in our `options`. The server doesn't know that those
                # are this connection's defaults, so we set it again.
                self.send(to_statement(name, self.options[name]))

    def run_control(self, control: re.Match):
        """Runs a statement such as COMMIT, and does to our record of the settings what the server does to them."""
        if control["rollback"] or (control["commit"] and self.status == IN_FAILED_TRANSACTION):
            self.settings = dict(self.saved_settings[None])
        self.send(control.string)

        if control["savepoint"]:
            self.saved_settings[unquote(control["savepoint"])] = dict(self.settings)
        elif control["rollback_to"]:
            self.settings = dict(self.saved_settings[unquote(control["rollback_to"])])


def to_statement(name: str, value: str) -> str:
    # We use `set_config`, because `SET` would read the literal 'a, b' as the name of one schema.
    if name == "search_path":
        return f"SELECT set_config('search_path', {quote_literal(value)}, false)"
    return f"SET {name} = {quote_literal(value)}"
