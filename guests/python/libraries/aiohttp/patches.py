"""Lets aiohttp use `grants.http`. Its own connections use asyncio's sockets, which would need `grants.tcp`."""

import asyncio
import inspect

from ...platform import tls
from ...platform.connection import NO_PROXIES, Connection, unsupported
from ...platform.exchange import READ_BYTES
from ...platform.sockets import Socket


class Transport(asyncio.Transport):
    """Connects one of asyncio's protocols to a `Connection`. A task moves the data while there is any to wait for."""

    def __init__(self, connection: Connection, protocol, convert_error):
        super().__init__()
        self._connection, self._protocol, self._convert_error = connection, protocol, convert_error
        self._task = None
        self._is_reading, self._is_writable, self._is_closing = True, True, False

    def write(self, data):
        if self._is_closing or not data:
            return
        try:
            self._connection.send(bytes(data))
            is_flushed = self._connection.flush()
        except OSError as error:
            return self._close(error)

        self._set_writable(is_flushed)
        self._start_task()

    def _set_writable(self, is_writable: bool):
        if is_writable != self._is_writable:
            self._is_writable = is_writable
            (self._protocol.resume_writing if is_writable else self._protocol.pause_writing)()

    def pause_reading(self):
        self._is_reading = False

    def resume_reading(self):
        if not self._is_reading:
            self._is_reading = True
            self._start_task()

    def _start_task(self):
        if not self._is_closing and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._move_data())

    async def _move_data(self):
        connection = self._connection
        try:
            while not self._is_closing:
                self._set_writable(connection.flush())
                expects_response = self._is_reading and connection.exchange and not connection.is_sending
                if expects_response:
                    connection.start_read(None)

                # During an upload, there may already be a "100 Continue".
                if self._is_reading and (connection.received or (expects_response and connection.is_readable())):
                    self._protocol.data_received(connection.take(READ_BYTES))
                elif expects_response or not self._is_writable:
                    await asyncio.get_running_loop().wait_for(connection.exchange)
                else:
                    return
        except Exception as error:
            self._close(error)

    def is_closing(self):
        return self._is_closing

    def close(self):
        self._close(None)

    abort = close

    def _close(self, error: Exception | None):
        if self._is_closing:
            return
        self._is_closing = True
        if self._task:
            self._task.cancel()
        self._connection.close()

        if error and (converted := self._convert_error(error)):
            self._protocol.set_exception(converted)
        asyncio.get_event_loop().call_soon(self._protocol.connection_lost, error)


def patch_aiohttp(module):
    async def create_connection(connector, request, *_args, **_kwargs):
        if request.proxy:
            raise unsupported(NO_PROXIES)
        if connector._get_fingerprint(request):
            raise unsupported("a handler can't see the server's certificate, so it can't check a fingerprint")

        # A custom resolver may be a security check that blocks certain addresses. The host resolves names itself, and
        # would silently bypass that check, so we refuse the request.
        resolvers = type(connector._resolver).resolve, type(connector)._resolve_host
        if not all(resolve.__module__.startswith("aiohttp.") for resolve in resolvers):
            raise unsupported("the host resolves names, so a resolver can't work; `grants.http` limits the servers")

        connection = Connection(request.url.raw_host, request.port, None)
        if request.is_ssl():
            context = connector._get_ssl_context(request)
            # The socket exists only so that tls.py checks the same settings as for other clients.
            secure = Socket()
            secure.connection = connection
            # In some versions of aiohttp, the method is a coroutine.
            context = await context if inspect.isawaitable(context) else context
            context.wrap_socket(secure, server_hostname=getattr(request, "server_hostname", None) or connection.host)

        def convert_error(error: OSError) -> Exception | None:
            """Returns aiohttp's exception for a failure to connect, or None for any other error.

            The host connects only when it sends a request. So such a failure arrives late, and aiohttp would report it
            as a failure of the request.
            """
            if isinstance(error, tls.SSLCertVerificationError):
                return module.ClientConnectorCertificateError(request.connection_key, error)
            if getattr(error, "is_unsent", False):
                return module.ClientConnectorError(request.connection_key, error)
            return None

        protocol = connector._factory()
        protocol.connection_made(Transport(connection, protocol, convert_error))
        return protocol

    module.TCPConnector._create_connection = create_connection
