"""Calls a service with aiohttp's client."""

import asyncio
import hashlib
import os

import aiohttp


def _session(**options):
    return aiohttp.ClientSession(os.environ["SERVER_URL"], **options)


async def posts_json(message):
    async with _session() as session, session.post("/echo", json={"order": 1042}) as response:
        return response.status, await response.json(content_type=None)


async def sends_requests_concurrently(message):
    async def notify(session, number):
        async with session.post(f"{message.effects}?delay=50", data=f"order {number}") as response:
            return response.status

    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=3)) as session:
        return await asyncio.gather(*(notify(session, number) for number in range(8)))


async def streams_large_bodies(message):
    async def parts():
        for number in range(20):
            await asyncio.sleep(0)
            yield bytes([number]) * 100_000

    digest = hashlib.sha256()
    async with _session() as session, session.post("/mirror", data=parts(), expect100=True) as response:
        async for part in response.content.iter_chunked(10_000):
            await asyncio.sleep(0)
            digest.update(part)
    return digest.hexdigest()


async def reads_each_kind_of_response(message):
    async def fetch(session, method, path):
        async with session.request(method, path) as response:
            return response.status, len(await response.read())

    requests = [("GET", "/gzip"), ("GET", "/empty"), ("HEAD", "/large"), ("GET", "/large"), ("GET", "/missing")]
    async with _session() as session:
        return [await fetch(session, *request) for request in requests]


async def reports_failed_requests(message):
    async def fail(session, path):
        try:
            async with session.get(path) as response:
                return await response.read()
        except (aiohttp.ClientError, TimeoutError) as error:
            return isinstance(error, TimeoutError)

    async with _session(timeout=aiohttp.ClientTimeout(total=2)) as session:
        return [await fail(session, path) for path in ["/never", "/reset", "/broken"]]
