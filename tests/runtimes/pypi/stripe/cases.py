import os

from stripe import StripeClient


def readme(message):
    client = StripeClient("test-key", base_addresses={"api": f"{os.environ['SERVER_URL']}/api"})
    customer = client.v1.customers.create({"email": "ana@example.com", "metadata": {"plan": "team"}})
    return customer.id, customer.method, customer.path, customer.body, customer.authorization
