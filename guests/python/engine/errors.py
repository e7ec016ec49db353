"""Describes an exception for the host's log."""

import sys
import traceback

import pumphouse

from ..libraries import ALL_LIBRARIES
from . import LIBRARIES, RUNTIME, STANDARD_LIBRARY, hooks, imports

#: In characters. Keeps a text well below the size that one call to the host may carry.
MAX_TEXT = 64 * 1024
#: An error's *place* is its file and line. An error text of up to this many characters comes before the place, and a
#: longer one after it.
MAX_SHORT_TEXT = 300
MAX_FRAMES = 30

#: Stack traces leave out the runtime, the generated `wit_world`, and Python's machinery for imports.
OUR_FOLDERS = (f"{RUNTIME}/", "/world/", "<frozen importlib")
#: Stack traces show the frames in these folders, but we never name one as an error's place, which should be in the
#: project's own code. Built-in files have names such as `<frozen os>`.
LIBRARY_FOLDERS = (f"{LIBRARIES}/", f"{STANDARD_LIBRARY}/", "<")
NOT_BUNDLED = "hidden files and those in .gitignore aren't part of a handler"

MISSING_ADVICE = {module: text for library in ALL_LIBRARIES for module, text in library.missing_advice.items()}


def to_text(value) -> str:
    """Makes a string that the host accepts.

    A string from JSON can contain a lone surrogate, half of a character in UTF-16. UTF-8 can't express that, so it
    would crash the instance on its way to the host.
    """
    return str(value)[:MAX_TEXT].encode(errors="backslashreplace").decode()


def describe(error: BaseException) -> str:
    """Returns the error with its place in the project, followed by the stack trace, innermost call first."""
    try:
        return to_text("\n".join(describe_lines(error)))
    except Exception:
        # The memory is full, or the exception's `__str__` has failed.
        return type(error).__name__


def describe_lines(error: BaseException) -> list[str]:
    error = first_in_group(error)
    frames = [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    frames = [(code, line) for code, line in reversed(frames) if not code.co_filename.startswith(OUR_FOLDERS)]
    own_frames = [(code, line) for code, line in frames if not code.co_filename.startswith(LIBRARY_FOLDERS)]

    kind, text = type(error).__name__, str(error) + advice(error, frames)
    where = f" ({place(*own_frames[0])})" if own_frames else ""
    if len(text) > MAX_SHORT_TEXT or "\n" in text:
        # The place comes first, so that it stays when the host shortens the text. We don't shorten it ourselves: that
        # could split a secret, which the host then wouldn't recognize and hide.
        lines = [f"{kind}{where}: {text}"]
    else:
        lines = [f"{kind}: {text}{where}" if text else f"{kind}{where}"]

    lines += [f"{code.co_qualname} ({place(code, line)})" for code, line in frames[:MAX_FRAMES]]
    if cause := root_cause(error):
        lines.insert(1, f"caused by {type(cause).__name__}: {cause}")
    return lines


def first_in_group(error: BaseException) -> BaseException:
    """Returns the first error in a group of errors, because the group's own text says nothing about the message."""
    if isinstance(error, BaseExceptionGroup):
        return first_in_group(error.exceptions[0])
    for unwrap in hooks.unwrap_error:
        if (child := unwrap(error)) is not None:
            return first_in_group(child)
    return error


def root_cause(error: BaseException) -> BaseException | None:
    """Returns the error that started it all. Libraries wrap an error several times, and often drop its text."""
    causes = [error]
    while (cause := causes[-1].__cause__ or causes[-1].__context__) and cause not in causes:
        # `raise ... from None` asks to hide the cause.
        if causes[-1].__suppress_context__ and not causes[-1].__cause__:
            break
        causes.append(cause)
    return causes[-1] if len(causes) > 1 else None


def place(code, line: int) -> str:
    return f"{code.co_filename.removeprefix(f'{LIBRARIES}/').removeprefix('/')}:{line}"


def advice(error: BaseException, frames) -> str:
    """Explains the errors of code that works outside of the sandbox."""
    if explanation := imports.explain_native(error):
        return f"; {explanation}"
    for advise in hooks.advise:
        if text := advise(error):
            return f"; {text}"
    # `os.environ[name]` has failed: the innermost frame is in the module `os`.
    if isinstance(error, KeyError) and frames and frames[0][0].co_filename == "<frozen os>":
        # The host doesn't see lookups in `os.environ`. So we ask the host for the missing setting. It then knows the
        # name, and extends the error with advice on how to set the value.
        pumphouse.setting(to_text(error.args[0]), None)
        return "; no setting or secret has this name"
    if isinstance(error, AttributeError) and isinstance(error.obj, (pumphouse.Message, pumphouse.Response)):
        return "; it has " + ", ".join(name for name in dir(error.obj) if not name.startswith("_"))
    if isinstance(error, AttributeError) and error.name in ("AF_UNIX", "open_unix_connection"):
        return "; a handler has no Unix sockets; connect to a server in `grants.tcp`"
    if isinstance(error, FileNotFoundError) and not str(error.filename).startswith("/tmp/"):
        return f"; {NOT_BUNDLED}"
    if isinstance(error, OSError) and error.strerror == "Read-only file system":
        return "; a handler can write only to /tmp"
    if type(error) is ModuleNotFoundError and error.name in sys.stdlib_module_names:
        return "; Python for WebAssembly doesn't have it"
    if type(error) is ModuleNotFoundError and error.name in MISSING_ADVICE:
        return f"; {MISSING_ADVICE[error.name]}"
    if type(error) is ModuleNotFoundError and error.name in imports.REMOVED_MODULES:
        return f"; {imports.advise_on_missing(error.name)}"
    if type(error) is ModuleNotFoundError:
        return f"; add its package to requirements.txt; {NOT_BUNDLED}"
    return ""
