"""Finds the libraries that read the date or the time while the build imports them.

It watches calls, because the methods of `datetime` can't be replaced.
"""

import contextlib
import sys
import time
from datetime import date
from types import BuiltinFunctionType

from . import imports

#: We see only a call's first argument, so we can't tell whether `strftime` gets a time.
FUNCTIONS = {"clock_gettime", "clock_gettime_ns", "strftime", "time", "time_ns"}
#: These read the clock unless they get a time.
CONVERSIONS = {"asctime", "ctime", "gmtime", "localtime"}
DATE_METHODS = {"now", "today", "utcnow"}


@contextlib.contextmanager
def watching():
    monitoring, tool = sys.monitoring, sys.monitoring.PROFILER_ID
    monitoring.use_tool_id(tool, "pumphouse")
    monitoring.register_callback(tool, monitoring.events.CALL, on_call)
    monitoring.set_events(tool, monitoring.events.CALL)
    yield
    monitoring.free_tool_id(tool)


def on_call(caller, _offset, function, argument):
    if type(function) is BuiltinFunctionType and reads_clock(function, argument) and not is_default_date_parser(caller):
        imports.depend_on_instance()


def reads_clock(function, argument) -> bool:
    name, owner = function.__name__, function.__self__
    if owner is time:
        return name in FUNCTIONS or (name in CONVERSIONS and (argument is None or argument is sys.monitoring.MISSING))
    return name in DATE_METHODS and (issubclass(owner, date) if isinstance(owner, type) else isinstance(owner, date))


def is_default_date_parser(caller) -> bool:
    """dateutil reads the current year. `resume` does that again, so that boto3 can stay in the snapshot."""
    dateutil = imports.packages.get("dateutil")
    return caller.co_qualname == "parserinfo.__init__" and all(it is dateutil for it in imports.running_packages())


def resume():
    parser = imports.packages["dateutil"].modules.get("dateutil.parser")
    if parser:
        parser.DEFAULTPARSER.info.__init__()
