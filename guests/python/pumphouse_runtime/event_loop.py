"""An event loop for tasks, timers and HTTP requests. The standard one needs sockets."""

import asyncio
import time

from . import exchange
from .connection import unsupported


class EventLoop(asyncio.BaseEventLoop):
    def __init__(self):
        super().__init__()
        self._selector = self
        self._waiting = {}

    async def wait_for(self, pending: exchange.Exchange):
        """Waits until the exchange can continue."""
        future = self._waiting[pending] = self.create_future()
        try:
            await future
        finally:
            del self._waiting[pending]

    def select(self, timeout):
        if self._waiting:
            return exchange.wait(list(self._waiting), timeout)
        if timeout is None:
            raise RuntimeError("deadlock: every task waits for another one")
        if timeout > 0:
            time.sleep(timeout)
        return []

    def _process_events(self, ready):
        for pending in ready:
            if not self._waiting[pending].done():
                self._waiting[pending].set_result(None)

    def _write_to_self(self):
        pass

    async def shutdown_default_executor(self, timeout=None):
        """The standard method starts a thread to wait for tasks, but ours have finished."""

    async def create_connection(self, *_args, **_kwargs):
        raise unsupported("a handler has no sockets; for asynchronous HTTP, use httpx.AsyncClient")

    getaddrinfo = sock_connect = create_connection


def install():
    asyncio._set_running_loop(None)  # componentize_py_async_support has set a loop that needs WASI 0.3
    asyncio.new_event_loop = asyncio.events.new_event_loop = EventLoop
    asyncio.events._get_event_loop_policy()._loop_factory = EventLoop
    asyncio.set_event_loop(EventLoop())  # before Python 3.14, get_event_loop() created one
