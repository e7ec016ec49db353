"""An example that calls an HTTP service with a secret."""

import logging

from pumphouse import fetch, secret, setting

logging.basicConfig(level=logging.INFO)


def price(quantity: int) -> int:
    url = f"{setting('pricing_url')}?quantity={quantity}"
    response = fetch(url, headers={"authorization": f"Bearer {secret('pricing')}"})
    logging.info("the pricing service answered")
    response.raise_for_status()
    return response.json()["cents"]
