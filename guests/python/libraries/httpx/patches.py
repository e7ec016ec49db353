"""Lets httpx's asynchronous client use `grants.http`."""

import asyncio

from ...platform.connection import Connection
from ...platform.sockets import Socket


def patch_httpcore(httpcore):
    """Makes httpx.AsyncClient use connections that wait in our event loop.

    Its default connections use asyncio's sockets, which would need `grants.tcp`.
    """
    # Turns the exceptions of a block into httpcore's own classes.
    convert = httpcore._exceptions.map_exceptions

    class Stream(httpcore.AsyncNetworkStream):
        def __init__(self, connection: Connection):
            # The socket exists only for `start_tls`, so that tls.py checks the same settings as for other clients.
            self.socket = Socket()
            self.connection = self.socket.connection = connection

        async def repeat_until_done(self, step, timeout):
            """Repeats `step` until it returns True. Other tasks run in between."""
            async with asyncio.timeout(timeout):
                while not step():
                    await asyncio.get_running_loop().wait_for(self.connection.exchange)

        async def read(self, max_bytes, timeout=None):
            with convert({TimeoutError: httpcore.ReadTimeout, OSError: httpcore.ReadError}):
                try:
                    await self.repeat_until_done(self.connection.is_readable, self.connection.start_read(timeout))
                except TimeoutError:
                    raise self.connection.exchange.timeout_error() from None
                return self.connection.take(max_bytes)

        async def write(self, buffer, timeout=None):
            if not buffer:
                return
            with convert({TimeoutError: httpcore.WriteTimeout, OSError: httpcore.WriteError}):
                self.connection.send(bytes(buffer))
                await self.repeat_until_done(self.connection.flush, timeout)

        async def start_tls(self, ssl_context, server_hostname=None, timeout=None):
            with convert({OSError: httpcore.ConnectError}):
                ssl_context.wrap_socket(self.socket, server_hostname=server_hostname)
            return self

        async def aclose(self):
            self.connection.close()

        def get_extra_info(self, info):
            return self.connection.is_readable() if info == "is_readable" else None

    async def connect_tcp(_backend, host, port, timeout=None, local_address=None, socket_options=None):
        if local_address:
            raise httpcore.ConnectError("a handler can't choose its local address")
        return Stream(Connection(host, port, timeout))

    httpcore._backends.auto.AutoBackend.connect_tcp = connect_tcp
