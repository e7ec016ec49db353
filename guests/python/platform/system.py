"""Corrects what the C library for WebAssembly gets wrong or leaves out: the host's name, the home folder, locales,
`strftime`, processor time, and reading a file that is open for appending.
"""

import _locale
import builtins
import functools
import io
import locale
import os
import platform
import posixpath
import re
import socket
import time
from typing import NoReturn

from ..engine import imports

#: The home folder, unless the variable HOME is set. Handlers in JavaScript have the same one.
HOME = "/"

#: The C library accepts any locale's name, but always behaves as in the locale C. We refuse all names but these.
AVAILABLE_LOCALES = {"", "C", "C.UTF-8", "C.utf8", "C.utf-8", "POSIX"}

#: Its groups are the flags, the width and the letter. `E` and `O` choose a locale's other digits, which we never have.
DIRECTIVE = re.compile(r"%([-_0^#]*)(\d*)[EO]?(.?)", re.DOTALL)
#: The letters that our C library knows. For any other, it would drop the whole text.
KNOWN_LETTERS = set("aAbBcCdDeFgGhHIjmMnprRsStTuUVwWxXyYzZ%")
#: The letters that Linux adds, each with the known one that has the same value.
ADDED_LETTERS = {"k": "H", "l": "I", "P": "p"}
NUMBER_LETTERS = set("CdegGHIjklmMsSuUVwWyY")

original_expanduser, original_setlocale = posixpath.expanduser, _locale.setlocale
original_strftime, original_uname, original_open = time.strftime, os.uname, io.open

#: The name that `gethostname` returns. As in containers, all instances have the same process id, so libraries need this
#: name to tell them apart. `resume` chooses a random one for each instance.
host_name = "pumphouse"


def gethostname() -> str:
    # A library that asks during the build would keep the build's name. This makes every instance import it again.
    imports.depend_on_instance()
    return host_name


def uname():
    # Many libraries call this while the build imports them, to learn the operating system and not the host's name. So
    # unlike `gethostname`, it doesn't make every instance import those libraries again.
    system, _name, *rest = original_uname()
    return os.uname_result((system, host_name, *rest))


def expanduser(path):
    """Without the variable HOME, Python would look into the list of users, which doesn't exist here."""
    path = original_expanduser(path)
    first, _, rest = os.fsdecode(path).partition("/")
    if first != "~":
        return path
    return os.fsencode(HOME + rest) if isinstance(path, bytes) else HOME + rest


def setlocale(category: int, name: str | None = None) -> str:
    # `setlocale(LC_ALL)` returns the names of all categories, and code passes that text back to restore them.
    if name is not None and not AVAILABLE_LOCALES.issuperset(name.split(";")):
        raise locale.Error(f"unsupported locale setting {name}; a handler has only C, so use a package such as Babel")
    return original_setlocale(category, name)


def strftime(text: str, moment=None, /) -> str:
    moment = time.localtime() if moment is None else moment
    if is_known_format(text):
        return original_strftime(text, moment)
    return DIRECTIVE.sub(lambda directive: format_directive(directive, moment), text)


@functools.lru_cache
def is_known_format(text: str) -> bool:
    return all(not flags and not width and letter in KNOWN_LETTERS for flags, width, letter in DIRECTIVE.findall(text))


def format_directive(directive: re.Match, moment) -> str:
    """Follows https://man7.org/linux/man-pages/man3/strftime.3.html."""
    flags, width, letter = directive.groups()
    known = ADDED_LETTERS.get(letter, letter)
    if known not in KNOWN_LETTERS:
        return directive.group()

    text, width = original_strftime(f"%{known}", moment), int(width or 0)
    padding = [flag for flag in flags if flag in "-_0"][-1:]
    if letter in NUMBER_LETTERS:
        width = width if padding == ["-"] else max(width, len(text))
        has_zeros = padding == ["0"] if padding else letter not in "ekl"
        return str(int(text)).rjust(width, "0" if has_zeros else " ")

    if letter == "P" or ("#" in flags and letter in "pZ"):
        text = text.lower()
    elif "^" in flags or ("#" in flags and letter in "aAbBh"):
        text = text.upper()
    return text.rjust(width, "0" if padding == ["0"] else " ")


def refuse_processor_time() -> NoReturn:
    """The C library would count waiting too, because the host doesn't tell an instance its processor time."""
    raise RuntimeError("a handler can't measure its processor time; use time.perf_counter() for the elapsed time")


class AppendingFile(io.FileIO):
    """A file for the mode "a+", which moves to the end before each write instead of using `O_APPEND`.

    With that flag, the C library would also move to the end before each read.
    """

    def __init__(self, file, closefd: bool, opener):
        open_descriptor = opener or (lambda path, flags: os.open(path, flags, 0o666))
        super().__init__(file, "a+", closefd, lambda path, flags: open_descriptor(path, flags & ~os.O_APPEND))

    def write(self, data):
        self.seek(0, os.SEEK_END)
        return super().write(data)


@functools.wraps(original_open)
def open_file(file, mode="r", buffering=-1, encoding=None, errors=None, newline=None, closefd=True, opener=None):
    if "a" not in mode or "+" not in mode:
        return original_open(file, mode, buffering, encoding, errors, newline, closefd, opener)

    raw = AppendingFile(file, closefd, opener)
    if "b" in mode:
        return raw if buffering == 0 else io.BufferedRandom(raw)
    text = io.TextIOWrapper(io.BufferedRandom(raw), encoding, errors, newline, line_buffering=buffering == 1)
    text.mode = mode
    return text


def install():
    # `staticmethod` keeps the function from getting a `self` if a class stores it as an attribute. The built-in `open`
    # doesn't get one either.
    builtins.open = io.open = staticmethod(open_file)
    time.process_time = time.process_time_ns = os.times = staticmethod(refuse_processor_time)
    socket.gethostname = platform.node = gethostname
    os.uname = uname
    posixpath.expanduser = expanduser
    _locale.setlocale = locale._setlocale = setlocale
    # The methods of `datetime` call this too.
    time.strftime = strftime


def resume():
    global host_name
    host_name = f"pumphouse-{os.urandom(6).hex()}"
    platform._uname_cache = None
