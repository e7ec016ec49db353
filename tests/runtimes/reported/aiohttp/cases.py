"""Calls a service with aiohttp's client."""

import os

import aiohttp


async def posts_json(message):
    url = os.environ["SERVER_URL"] + "/echo"
    async with aiohttp.ClientSession() as session, session.post(url, json={"order": 1042}) as response:
        return response.status, await response.json(content_type=None)
