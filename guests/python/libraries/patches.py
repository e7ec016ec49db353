"""Changes that libraries need in a handler.

When `imports.Finder` has imported a module in `BY_MODULE`, it passes the module to the function listed there.
"""

import asyncio
import importlib.util

from ..platform.connection import Connection, unsupported
from ..platform.sockets import Socket
from . import google_clients, google_publisher, mongodb, mysql, old_pydantic, postgresql
from .env_file import patch_dotenv


def patch_urllib(request):
    """Lets `except URLError` catch a failure to connect.

    urllib converts an `OSError` to `URLError` only while it sends the request. But the host reports a failure to
    connect later, when urllib reads the response.
    """
    do_open = request.AbstractHTTPHandler.do_open

    def open_or_wrap_error(*args, **kwargs):
        try:
            return do_open(*args, **kwargs)
        except OSError as error:
            if getattr(error, "is_unsent", False):
                raise request.URLError(error) from None
            raise

    request.AbstractHTTPHandler.do_open = open_or_wrap_error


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


def patch_aiohttp(connector):
    """Otherwise its error would ask for `grants.tcp`, which can't limit methods."""

    async def refuse(*_args, **_kwargs):
        raise unsupported("aiohttp can't use `grants.http`; for asynchronous HTTP, use httpx.AsyncClient")

    connector.TCPConnector._create_connection = refuse


def patch_six(six):
    """Before 1.16, `six.moves` is found only through a method that Python no longer calls."""

    def find_spec(importer, name, _path, _target=None):
        return importlib.util.spec_from_loader(name, importer) if name in importer.known_modules else None

    # A project's own module may have this name.
    if hasattr(six, "_SixMetaPathImporter"):
        six._SixMetaPathImporter.find_spec = find_spec


BY_MODULE = {
    "aiohttp.connector": patch_aiohttp,
    "dotenv.main": patch_dotenv,
    "httpcore": patch_httpcore,
    "six": patch_six,
    "urllib.request": patch_urllib,
    "urllib3.packages.six": patch_six,
    **google_clients.BY_MODULE,
    **google_publisher.BY_MODULE,
    **mongodb.BY_MODULE,
    **mysql.BY_MODULE,
    **old_pydantic.BY_MODULE,
    **postgresql.BY_MODULE,
}
