from ...platform.connection import unsupported


def patch_aiohttp(connector):
    """Otherwise its error would ask for `grants.tcp`, which can't limit methods."""

    async def refuse(*_args, **_kwargs):
        raise unsupported("aiohttp can't use `grants.http`; for asynchronous HTTP, use httpx.AsyncClient")

    connector.TCPConnector._create_connection = refuse
