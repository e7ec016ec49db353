import os

from gql import Client, gql
from gql.transport.requests import RequestsHTTPTransport


def readme(message):
    url = f"{os.environ['SERVER_URL']}/api/graphql"
    client = Client(transport=RequestsHTTPTransport(url, headers={"authorization": "Bearer test-token"}))
    query = gql("query Order($id: ID!) { order(id: $id) { status } }")
    query.variable_values = {"id": "7"}
    return client.execute(query)
