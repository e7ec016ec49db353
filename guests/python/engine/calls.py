"""Finds the libraries that read the clock, or look for the project's files, while the build imports them.

The build stores the imported libraries in a snapshot, from which every instance starts. There, such a library would
keep the time of the build forever. Or it would keep its defaults, because the build doesn't have the project's
settings.json. So an instance imports it again, from its files.

recorder.py replaces the functions that it watches, but the methods of `datetime` are native and can't be replaced. So
this module lets `sys.monitoring` report every call.
"""

import contextlib
import io
import os
import posix
import sys
import time
from datetime import date
from types import BuiltinFunctionType

from . import BUILD, LIBRARIES, RUNTIME, STANDARD_LIBRARY, hooks, imports

#: The functions of `time` that read the clock.
FUNCTIONS = {"clock_gettime", "clock_gettime_ns", "time", "time_ns"}
#: These functions of `time` read the clock only if they are called without a time to convert.
CONVERSIONS = {"asctime", "ctime", "gmtime", "localtime"}
DATE_METHODS = {"now", "today", "utcnow"}

#: The native functions that look at the path in their first argument. `pathlib`, `os.path` and `glob` call these.
PATH_FUNCTIONS = {io.open, posix.access, posix.listdir, posix.lstat, posix.open, posix.scandir, posix.stat}
#: The project has no files in these folders.
OUR_FOLDERS = tuple(f"{folder}/" for folder in (BUILD, LIBRARIES, RUNTIME, STANDARD_LIBRARY))


@contextlib.contextmanager
def watching():
    monitoring, tool = sys.monitoring, sys.monitoring.PROFILER_ID
    monitoring.use_tool_id(tool, "pumphouse")
    monitoring.register_callback(tool, monitoring.events.CALL, on_call)
    monitoring.set_events(tool, monitoring.events.CALL)
    yield
    monitoring.free_tool_id(tool)


def on_call(caller, _offset, function, argument):
    """Sees every call. The code object `caller` calls `function`, whose first argument is `argument` or `MISSING`."""
    is_native = type(function) is BuiltinFunctionType
    if function is io.FileIO or (is_native and function in PATH_FUNCTIONS):
        # `imports.is_in_project` covers the files that an import looks for.
        if not caller.co_filename.startswith("<frozen importlib"):
            record_path("." if argument is None or argument is sys.monitoring.MISSING else argument)
    elif is_native and reads_clock(function, argument):
        if not any(may_read_clock(caller) for may_read_clock in hooks.may_read_clock):
            imports.depend_on_instance()


def record_path(path: object) -> None:
    if not isinstance(path, (str, bytes, os.PathLike)):
        return
    path = os.path.normpath(os.fsdecode(path))
    if not f"{path}/".startswith(OUR_FOLDERS):
        for package in imports.running_packages():
            package.paths.add(path)


def reads_clock(function, argument) -> bool:
    name, owner = function.__name__, function.__self__
    if owner is time:
        return name in FUNCTIONS or (name in CONVERSIONS and (argument is None or argument is sys.monitoring.MISSING))
    # These are class methods, so the owner is usually `date`, `datetime` or a subclass.
    return name in DATE_METHODS and (issubclass(owner, date) if isinstance(owner, type) else isinstance(owner, date))
