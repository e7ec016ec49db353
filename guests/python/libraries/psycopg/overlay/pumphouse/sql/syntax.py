"""The parts of PostgreSQL's syntax that both psycopg drivers need: literals, scripts and connection strings."""

import re
from urllib.parse import unquote

NOT_ASCII = re.compile(r"[^\x00-\x7f]")

#: One token of a script. A literal that never ends takes the rest.
TOKEN = re.compile(
    r"""
      (?P<space>   \s+ | --[^\n\r]* )
    | (?P<comment> /\* )
    | (?P<quoted>  [eE]'(?:[^'\\]+|\\.|'')*+'? | '[^']*'? | "[^"]*"? | (?P<tag>\$(?:[^\W\d]\w*)?\$) .*? (?:(?P=tag)|\Z) )
    | (?P<word>    [\w\x80-\U0010ffff][\w$\x80-\U0010ffff]* )
    | (?P<other>   . )
    """,
    re.VERBOSE | re.DOTALL,
)
COMMENT_EDGE = re.compile(r"/\*|\*/")

URL = re.compile(
    r"postgres(?:ql)?://(?:(?P<user>[^:@/]*)(?::(?P<password>[^@/]*))?@)?"
    r"(?P<host>[^/?]*?)(?::(?P<port>\d*))?(?:/(?P<dbname>[^?]*))?(?:\?(?P<query>.*))?",
    re.DOTALL,
)
#: `name=value` or `name='a value'`.
KEYWORD = re.compile(r"\s*(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))\s*", re.DOTALL)
#: `-c name=value` or `--name=value`.
OPTION = re.compile(r"(?<!\S)(?:-c\s*|--)([\w.-]+)=((?:[^\s\\]|\\.)*)", re.DOTALL)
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


def split_script(script: str) -> list[str]:
    """Returns the statements, without the comments before them. The host takes only one at a time.

    A mistake here can't make the server run a value as a statement. If we split inside a literal, the server refuses
    the first part, and the rest of the script doesn't run. If we miss a semicolon, the server refuses both statements.
    """
    # Most scripts are a single statement, and reading their tokens would be slow.
    if script.lstrip()[:1].isalpha() and ";" not in script.rstrip("; \t\r\n"):
        return [script.strip("; \t\r\n")]

    statements, start, position = [], None, 0
    # Semicolons end no statement in parentheses (CREATE RULE), or in a function's body between BEGIN ATOMIC and END.
    parentheses, blocks, previous = 0, 0, ""
    while match := TOKEN.match(script, position):
        position = end_of_comment(script, match.start()) if match["comment"] else match.end()
        if match["space"] or (match["comment"] and position <= len(script)):
            continue

        token = "" if match["quoted"] else match[0].upper()
        if token == ";" and not parentheses and not blocks:
            if start is not None:
                statements.append(script[start : match.start()])
            start = None
        elif start is None:
            start = match.start()

        parentheses += (token == "(") - (token == ")")
        if (previous, token) == ("BEGIN", "ATOMIC") or (blocks and token == "CASE"):
            blocks += 1
        elif blocks and token == "END":
            blocks -= 1
        previous = token
    return statements if start is None else [*statements, script[start:]]


def end_of_comment(script: str, start: int) -> int:
    """Returns the position after the comment that begins at `start`. Comments can be nested.

    If the comment never ends, the result is beyond the script. `split_script` then keeps the text, so that the server
    reports the mistake.
    """
    depth = 0
    for match in COMMENT_EDGE.finditer(script, start):
        depth += 1 if match[0] == "/*" else -1
        if depth == 0:
            return match.end()
    return len(script) + 1


def parse_dsn(dsn: str) -> dict[str, str]:
    """Reads a URL, or pairs such as `host=a user=b`. Raises a `ValueError` that doesn't quote the password."""
    if match := URL.fullmatch(dsn):
        parts = {name: value for name, value in match.groupdict().items() if value}
        parts.update(pair.partition("=")[::2] for pair in parts.pop("query", "").split("&") if pair)
        return {name: unquote(value) for name, value in parts.items()}

    if KEYWORD.sub("", dsn).strip():
        raise ValueError("invalid connection string: expected postgresql://… or pairs such as dbname=orders")
    return {name: ESCAPE.sub(r"\1", quoted or plain) for name, quoted, plain in KEYWORD.findall(dsn)}


def parse_options(options: str) -> dict[str, str]:
    """Returns the settings in a connection's `options`. We ignore the rest, such as a proxy's `endpoint=…`."""
    return {name.lower().replace("-", "_"): ESCAPE.sub(r"\1", value) for name, value in OPTION.findall(options)}
