"""Refuses the handler's own imports of clients that don't work in a handler.

Such clients import without an error, and fail only when they connect. A function that catches every exception would
then acknowledge each message without doing its work.
"""

from libraries import ALL_LIBRARIES

from . import BuildError, say
from .sources import Import

REFUSED = {module: text for library in ALL_LIBRARIES for module, text in library.refused.items()}
ALLOWED = tuple(f"{module}." for library in ALL_LIBRARIES for module in library.allowed_modules)


def is_allowed(it: Import) -> bool:
    return f"{it.statement.split()[1]}.".startswith(ALLOWED)


def check(imports: list[Import]):
    """Reports each package once. An import in a function, `try` or `if` may never be needed, so it gets a warning."""
    errors, warnings = {}, {}
    for it in imports:
        if (text := REFUSED.get(it.package)) and not is_allowed(it):
            lines = errors if it.is_early and not it.is_optional else warnings
            lines.setdefault(it.package, f"{it.place}: {it.package} {text}")

    for package, line in warnings.items():
        if package not in errors:
            say(f"warning: {line}")
    if errors:
        raise BuildError("\nerror: ".join(errors.values()))
