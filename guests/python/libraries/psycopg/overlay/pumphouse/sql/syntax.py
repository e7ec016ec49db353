"""The parts of PostgreSQL's syntax that both psycopg drivers need: literals and connection strings."""

import re
from urllib.parse import unquote

NOT_ASCII = re.compile(r"[^\x00-\x7f]")

URL = re.compile(
    r"postgres(?:ql)?://(?:(?P<user>[^:@/]*)(?::(?P<password>[^@/]*))?@)?"
    r"(?P<host>[^/?]*?)(?::(?P<port>\d*))?(?:/(?P<dbname>[^?]*))?(?:\?(?P<query>.*))?",
    re.DOTALL,
)
#: `name=value` or `name='a value'`.
KEYWORD = re.compile(r"\s*(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))\s*", re.DOTALL)
ESCAPE = re.compile(r"\\(.)", re.DOTALL)


def quote_literal(text: str) -> str:
    """Returns a literal that no value can break out of, whatever the session's settings are."""
    text = text.replace("'", "''")
    if "\\" not in text:
        return f"'{text}'"
    # Only in E'…', a backslash has the same meaning with and without `standard_conforming_strings`. The literal must be
    # ASCII: in a `client_encoding` such as SJIS, any other byte could swallow the backslash after it.
    text = NOT_ASCII.sub(lambda match: f"\\U{ord(match[0]):08x}", text.replace("\\", "\\\\"))
    return f" E'{text}'"


def quote_identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def parse_dsn(dsn: str) -> dict[str, str]:
    """Reads a URL, or pairs such as `host=a user=b`. Raises a `ValueError` that doesn't quote the password."""
    if match := URL.fullmatch(dsn):
        parts = {name: value for name, value in match.groupdict().items() if value}
        parts.update(pair.partition("=")[::2] for pair in parts.pop("query", "").split("&") if pair)
        return {name: unquote(value) for name, value in parts.items()}

    if KEYWORD.sub("", dsn).strip():
        raise ValueError("invalid connection string: expected postgresql://… or pairs such as dbname=orders")
    return {name: ESCAPE.sub(r"\1", quoted or plain) for name, quoted, plain in KEYWORD.findall(dsn)}
