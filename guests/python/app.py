"""Connects handler.py to Pumphouse. componentize-py generates the module `wit_world` during the build."""

import _strptime  # datetime.strptime() would import it after the build
import asyncio
import encodings.utf_8_sig  # json.loads() would import it after the build
import importlib.util
import logging
import os
import socket
import sys
import time
import traceback

import componentize_py_async_support
import wit_world.exports
from componentize_py_types import Err
from wit_world.imports import http, secrets, store, subscription, types
from wit_world.imports import logging as host_log

import pumphouse

MAX_TEXT = 64 * 1024
MAX_SHORT_TEXT = 300
MAX_FRAMES = 30
NETWORK_FILES = ("/python/socket.py", "/urllib/request.py", "/requests/adapters.py", "/urllib3/connectionpool.py")


class IncomingHandler(wit_world.exports.IncomingHandler):
    def handle(self, message: types.Message) -> types.Outcome:
        received = pumphouse.Message(
            body=message.body,
            id=message.id,
            source=message.source,
            delivery_count=message.delivery_count,
            headers=message.headers,
            content_type=message.content_type,
            ordering_key=message.ordering_key,
            published_at=message.published_at,
        )
        try:
            return to_wit(pumphouse.answer(handle, received))
        except BaseException as error:
            description = describe(error)
        raise Err(description)


def to_wit(outcome: pumphouse.Outcome) -> types.Outcome:
    match outcome:
        case pumphouse.Ack():
            return types.Outcome_Ack()
        case pumphouse.Defer(None):
            return types.Outcome_Defer(None)
        case pumphouse.Defer(milliseconds):
            return types.Outcome_Defer(int(min(max(milliseconds, 0), 2**64 - 1)))
        case pumphouse.Reject(description, reason):
            wit_reason = types.RejectionReason[reason.upper().replace("-", "_")]
            return types.Outcome_Reject(types.Rejection(wit_reason, to_text(description)))


def to_text(value) -> str:
    """Makes a string that the host accepts. Strings from JSON can contain lone surrogates."""
    return str(value)[:MAX_TEXT].encode(errors="backslashreplace").decode()


def describe(error: BaseException) -> str:
    """Returns the error with its place in the project, followed by the stack trace, innermost call first."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    frames = [(frame.f_code, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    frames = [(code, line) for code, line in reversed(frames) if code.co_filename not in LIBRARY_FILES]
    places = (place(code, line) for code, line in frames if code.co_filename.startswith(PROJECT))
    kind, text, where = type(error).__name__, str(error) + advice(error, frames), next(places, "handler.py")
    if len(text) > MAX_SHORT_TEXT or "\n" in text:
        # The host shortens the text. Cutting it here could split a secret, which the host then wouldn't recognize.
        lines = [f"{kind} ({where}): {text}"]
    else:
        lines = [f"{kind}: {text} ({where})" if text else f"{kind} ({where})"]
    lines += [f"{code.co_qualname} ({place(code, line)})" for code, line in frames[:MAX_FRAMES]]
    if error.__cause__:
        lines.append(f"caused by {type(error.__cause__).__name__}: {error.__cause__}")
    return to_text("\n".join(lines))


def place(code, line: int) -> str:
    return f"{code.co_filename.removeprefix(PROJECT)}:{line}"


def advice(error: BaseException, frames) -> str:
    """Explains the errors of code that works outside of the sandbox."""
    files = [code.co_filename for code, _ in frames]
    if any(file.endswith(NETWORK_FILES) for file in files):
        return "; handlers have no sockets, so use pumphouse.fetch()"
    if isinstance(error, KeyError) and "<frozen os>" in files:
        return "; handlers have no environment variables, so use pumphouse.secret() or pumphouse.setting()"
    if any("/zoneinfo/" in file for file in files):
        return "; time zones are loaded during the build, so install tzdata and call ZoneInfo() at the top of handler.py"
    if isinstance(error, AttributeError) and isinstance(error.obj, (pumphouse.Message, pumphouse.Response)):
        return "; it has " + ", ".join(name for name in dir(error.obj) if not name.startswith("_"))
    if isinstance(error, FileNotFoundError):
        return "; handlers have no files"
    if isinstance(error, ImportError) and error.name:
        missing = f"{error.name}.{error.name_from}" if error.name_from else error.name
        return f"; modules are loaded during the build, so add `import {missing}` at the top of handler.py"
    if type(error) is LookupError and str(error).startswith("unknown encoding: "):
        return "; encodings are loaded during the build, so call codecs.lookup() at the top of handler.py"
    return ""


def getenv(key, default=None):
    """Fails if the project reads a variable without a default, because None would cause a confusing error later."""
    is_required = default is None and sys._getframe(1).f_code.co_filename.startswith(PROJECT)
    return os.environ[key] if is_required or key in os.environ else default


class Host:
    secret = staticmethod(secrets.get)
    hold = staticmethod(subscription.hold)

    def advice(self, name, grant):
        return f"add `{grant}` to the handler's configuration"

    def setting(self, name):
        try:
            return store.get(name)
        except Err:
            return None

    def fetch(self, method, url, headers, body):
        headers = [(to_text(name), to_text(value)) for name, value in headers.items()]
        try:
            response = http.fetch(http.Request(to_text(method), to_text(url), headers, body))
        except Err as error:
            raise pumphouse.FetchError(error.value) from None
        return pumphouse.Response(response.status, response.body, response.headers)


class BuildHost:
    def __getattr__(self, function):
        raise RuntimeError(f"call {function}() inside a function: code outside of functions runs during the build")


class LogHandler(logging.Handler):
    def emit(self, record):
        level = host_log.Level(min(record.levelno // 10, 5))
        host_log.log(level, "" if record.name == "root" else record.name, to_text(self.format(record)))


class EventLoop(asyncio.BaseEventLoop):
    """An event loop for tasks and timers. The standard one needs sockets."""

    def __init__(self):
        super().__init__()
        self._selector = self

    def select(self, timeout):
        if timeout is None:
            raise RuntimeError("deadlock: every task waits for another one")
        if timeout > 0:
            time.sleep(timeout)

    def _process_events(self, events):
        pass

    def _write_to_self(self):
        pass


# The rest runs once, during the build.

asyncio._set_running_loop(None)  # componentize_py_async_support has set a loop that needs WASI 0.3
asyncio.new_event_loop = asyncio.events.new_event_loop = EventLoop
socket.has_ipv6 = False  # urllib3 would try a socket during the build, which leaves an invalid handle behind
sys.stdout.reconfigure(errors="backslashreplace")
logging.root.setLevel(logging.INFO)

PROJECT = os.path.dirname(importlib.util.find_spec("handler").origin) + "/"
LIBRARY_FILES = (__file__, pumphouse.__file__)

os.getenv = os.environ.get = getenv
pumphouse._host = BuildHost()
try:
    from handler import handle
except (KeyError, OSError) as error:
    raise RuntimeError(describe(error)) from None

pumphouse._host = Host()
logging.basicConfig(handlers=[LogHandler()], format="%(message)s", force=True)
