"""Describes an exception for the host's log."""

import sys
import traceback
from types import CodeType

import pumphouse

from ..libraries import ALL_LIBRARIES
from . import LIBRARIES, RUNTIME, STANDARD_LIBRARY, hooks, imports

#: In characters. Keeps a text well below the size that one call to the host may carry.
MAX_TEXT = 64 * 1024
#: An error's *place* is its file and line. An error text of up to this many characters comes before the place, and a
#: longer one after it.
MAX_SHORT_TEXT = 300
#: A stack trace shows this many frames, and after them only those in the project's own code.
MAX_LIBRARY_FRAMES = 6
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
    lines = describe_one(error, str(error) + advice(error, list_frames(error)))

    # Libraries wrap an error several times, and often drop its text. So we show the error that started it all, and the
    # others only if they have passed through the project's own code.
    causes = list_causes(error)
    for cause in causes:
        if cause is causes[-1] or any(is_own(code) for code, _ in list_frames(cause)):
            first, *frames = describe_one(cause, str(cause))
            lines += [f"caused by {first}", *frames]
    return lines


def list_frames(error: BaseException) -> list[tuple[CodeType, int]]:
    """Returns the code and the line of each frame, innermost first."""
    frames = [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    return [(code, line) for code, line in reversed(frames) if not code.co_filename.startswith(OUR_FOLDERS)]


def is_own(code: CodeType) -> bool:
    return not code.co_filename.startswith(LIBRARY_FOLDERS)


def describe_one(error: BaseException, text: str) -> list[str]:
    frames = list_frames(error)
    own_frames = [(code, line) for code, line in frames if is_own(code)]

    first, *others = text.split("\n")
    text = "\n".join([first, *(f'"{line}"' if is_like_frame(line.strip()) else line for line in others)])

    kind = type(error).__name__
    where = f" ({place(*own_frames[0])})" if own_frames else ""
    if len(text) > MAX_SHORT_TEXT or "\n" in text:
        # The place comes first, so that it stays when the host shortens the text. We don't shorten it ourselves: that
        # could split a secret, which the host then wouldn't recognize and hide.
        lines = [f"{kind}{where}: {text}"]
    else:
        lines = [f"{kind}: {text}{where}" if text else f"{kind}{where}"]

    shown = [frame for index, frame in enumerate(frames) if index < MAX_LIBRARY_FRAMES or is_own(frame[0])]
    return lines + [f"{code.co_qualname} ({place(code, line)})" for code, line in shown[:MAX_FRAMES]]


def is_like_frame(line: str) -> bool:
    """Whether the host would take this line of an error's text for a frame or a cause. A sender may have written it."""
    has_number = line.removesuffix(")").rpartition(":")[2].removeprefix("+").isdecimal()
    return line.startswith("caused by ") or (has_number and (line.endswith(")") or line.startswith("at ")))


def first_in_group(error: BaseException) -> BaseException:
    """Returns the first error in a group of errors, because the group's own text says nothing about the message."""
    if isinstance(error, BaseExceptionGroup):
        return first_in_group(error.exceptions[0])
    for unwrap in hooks.unwrap_error:
        if (child := unwrap(error)) is not None:
            return first_in_group(child)
    return error


def list_causes(error: BaseException) -> list[BaseException]:
    """Returns the errors that have led to this one. The last has started it all."""
    causes = [error]
    while (cause := causes[-1].__cause__ or causes[-1].__context__) and cause not in causes:
        # `raise ... from None` asks to hide the cause.
        if causes[-1].__suppress_context__ and not causes[-1].__cause__:
            break
        causes.append(cause)
    return causes[1:]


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
