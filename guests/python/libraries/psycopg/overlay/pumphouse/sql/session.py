"""Replaces libpq, PostgreSQL's C library, for both psycopg drivers: runs statements, and returns values as text."""

import os
import re
from typing import NamedTuple

import pumphouse

from .connection import connect
from .cursor import COUNTING
from .errors import InterfaceError, from_host
from .parameters import Parameter
from .types import TEXT

#: libpq's numbers for the status of a connection's transaction.
STATUSES = {"IDLE": 0, "OPEN": 2, "FAILED": 3}
UNKNOWN = 4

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


class Session:
    """One connection of a driver. As on a server, each statement is a separate transaction, except after `BEGIN`."""

    def __init__(self, parameters: dict[str, str]):
        #: The parts of the connection string. `grants.database` decides which database the handler gets.
        self.parameters = parameters
        server = f"{parameters['host']}:{parameters.get('port') or 5432}" if parameters.get("host") else ""
        self.options = parameters.get("options", os.environ.get("PGOPTIONS", ""))
        self.connection = connect(autocommit=True)
        self.connection._address = server, parameters.get("dbname", ""), self.options
        #: Until the connection changes one of `FORMATS`, we needn't ask the server for them.
        self.has_changed_formats = bool(FORMAT_NAME.search(self.options))

    @property
    def status(self) -> int:
        return UNKNOWN if self.connection.closed else STATUSES[self.connection._status()]

    def run_script(self, script: str) -> list[Result]:
        """Runs statements that are separated by semicolons."""
        return self.send(script, (), is_script=True)

    def run(self, statement: str, parameters: list[Parameter] = ()) -> Result:
        return self.send(statement, parameters, is_script=False)[0]

    def send(self, text: str, parameters: list[Parameter], is_script: bool) -> list[Result]:
        results = self.connection._run(text, parameters, is_script)
        if any(it.command == "SET" for it in results) or "set_config" in text.lower():
            self.has_changed_formats |= bool(FORMAT_NAME.search(f"{text} {parameters}"))
        return [
            Result(it.columns, it.rows, it.command, it.row_count if it.command in COUNTING else None) for it in results
        ]

    def ask(self, statement: str, parameters: list[Parameter] = ()) -> str | None:
        """Returns one fact about the server. Unlike `run`, it also works while another connection has a transaction."""
        if not pumphouse._host.is_in_call:
            raise InterfaceError(
                "the server can't be asked while the handler is imported, or in background work; ask in its function"
            )
        result, failure = pumphouse._host.query(statement, parameters)
        if failure:
            raise from_host(failure)
        return result.rows[0][0]

    def setting(self, name: str) -> str | None:
        question = "SELECT current_setting($1, true)", [(TEXT, name)]
        if name.startswith("server_"):
            return self.ask(*question)
        if name in FORMATS and not self.has_changed_formats:
            return FORMATS[name]
        return self.connection._run(*question)[0].rows[0][0]
