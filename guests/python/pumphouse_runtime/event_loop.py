"""An event loop for tasks, timers and HTTP requests. The standard one needs sockets, so `asyncio.run` would fail."""

import asyncio
import time

from . import exchange
from .connection import unsupported


class EventLoop(asyncio.BaseEventLoop):
    """The base class runs tasks and timers. To wait, it calls `_selector.select`, and gives the result to
    `_process_events`. This class is its own selector, and waits for exchanges instead of sockets.
    """

    def __init__(self):
        super().__init__()
        self._selector = self
        #: For each exchange, the future that a task awaits.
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
        """Other threads wake the loop with this, but there are none."""

    async def shutdown_default_executor(self, timeout=None):
        """The standard method starts a thread to wait for tasks, but ours have finished."""

    async def create_connection(self, *_args, **_kwargs):
        raise unsupported("a handler has no sockets; for asynchronous HTTP, use httpx.AsyncClient")

    getaddrinfo = sock_connect = create_connection


def install():
    # componentize-py has marked its own loop as running. That one needs WASI 0.3, and `asyncio.run` refuses to start
    # while another loop runs.
    asyncio._set_running_loop(None)
    asyncio.new_event_loop = asyncio.events.new_event_loop = EventLoop
    asyncio.events._get_event_loop_policy()._loop_factory = EventLoop
    # Code for Python before 3.14 expects `get_event_loop()` to create a loop. It now raises unless one is set.
    asyncio.set_event_loop(EventLoop())
