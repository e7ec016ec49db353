import asyncio
import time

from aiolimiter import AsyncLimiter


async def readme(message):
    limiter = AsyncLimiter(2, time_period=0.05)

    async def notify(customer):
        async with limiter:
            return f"notified {customer}"

    start = time.monotonic()
    answers = await asyncio.gather(*map(notify, ["ana", "ben", "cleo", "dev"]))
    return {"answers": answers, "was_throttled": time.monotonic() - start >= 0.04}
