"""Recognizes the statements that change a setting, such as `search_path`.

All connections share the call's one session on the server, and by default its one transaction. So a setting can last
longer than the program expects: `SET LOCAL`, for example, would last until the call ends. savepoints.py and the psycopg
drivers track the changes in order to correct that.
"""

import re
from typing import NamedTuple

from .errors import NotSupportedError
from .parameters import Parameter

#: White space and comments.
SPACE = r"(?:\s|--[^\n]*(?:\n|\Z)|/\*(?:(?!\*/).)*\*/)*"

SET = re.compile(
    rf"""{SPACE} (?: (?P<reset>RESET) | SET (?P<local>\s+LOCAL)? ) (?:\s+SESSION)* \s+
        (?! (?:LOCAL|SESSION|TRANSACTION|CONSTRAINTS) \s ) (?P<name>[\w."]+) (?:\s+ZONE\b)?
        \s* (?:=|TO\b)? \s* (?P<value>.*)""",
    re.IGNORECASE | re.VERBOSE | re.DOTALL,
)
#: A literal, a parameter or a word.
ARGUMENT = r"\s*(E?'(?:[^']|'')*'|\$\d+|[\w.]+)(?:::\w+)?\s*"
SET_CONFIG = re.compile(
    rf"{SPACE}SELECT\s+(?:pg_catalog\.)?set_config\s*\({ARGUMENT},{ARGUMENT},{ARGUMENT}\){SPACE}(?:;{SPACE})?",
    re.IGNORECASE | re.DOTALL,
)

#: `RESET ALL` keeps these.
ROLES = {"role", "session_authorization"}

#: `SET` has special words for some settings, as in `SET TIME ZONE`.
ALIASES = {
    "authorization": "session_authorization",
    "names": "client_encoding",
    "schema": "search_path",
    "time": "timezone",
    "xml": "xmloption",
}

#: The only values that we accept for these settings.
ALLOWED_VALUES = {
    # With other values, the server would read our text differently.
    "client_encoding": r"UTF-?8|UNICODE",
    "standard_conforming_strings": r"ON|TRUE",
    # Other values would silently have no effect, because the call's transaction has already begun.
    "characteristics": r"AS\s+TRANSACTION\s+(?:ISOLATION\s+LEVEL\s+READ\s+COMMITTED|READ\s+WRITE)\s*$",
    "default_transaction_isolation": r"READ COMMITTED",
    "default_transaction_read_only": r"OFF|FALSE",
}


class Change(NamedTuple):
    name: str
    #: Whether it ends with the transaction.
    is_local: bool
    #: Whether the setting returns to its default.
    is_reset: bool = False


def parse_change(statement: str, parameters: list[Parameter]) -> Change | None:
    """Returns the change that a statement makes to a setting, or None if it makes none.

    We recognize `set_config` only if the statement does nothing else.
    """
    if match := SET.match(statement):
        name, value = name_in(match), match["value"].strip().upper()
        is_reset = bool(match["reset"]) or value == "DEFAULT" or (name, value) == ("role", "NONE")
        return Change(name, bool(match["local"]), is_reset)

    if match := SET_CONFIG.fullmatch(statement):
        values = {f"${number}": value or "" for number, (_, value) in enumerate(parameters, 1)}
        name, _, is_local = (values.get(it, it.strip("'")).lower() for it in match.groups())
        return Change(name, is_local not in ("f", "false"))
    return None


def check_allowed(statement: str, is_manual: bool):
    match = SET.match(statement)
    if not match or match["reset"] or (setting := name_in(match)) not in ALLOWED_VALUES:
        return
    # The `default_transaction_…` settings work with manual transactions. `SET SESSION CHARACTERISTICS` stays refused:
    # it changes several settings under one name, so we couldn't repeat them all in the next call.
    if setting.startswith("default_transaction_") and is_manual:
        return
    if not re.match(rf"'?(?:{ALLOWED_VALUES[setting]}|DEFAULT)\b", match["value"], re.IGNORECASE):
        raise NotSupportedError(f"a handler can't change {setting}; remove that setting")


def name_in(match: re.Match) -> str:
    name = match["name"].replace('"', "").lower()
    return ALIASES.get(name, name)
