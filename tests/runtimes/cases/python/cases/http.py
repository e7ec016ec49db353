"""Requests with the standard library."""

import os
from contextlib import closing
from hashlib import sha256
from http.client import HTTPConnection
from urllib.parse import urlsplit

LARGE = bytes(range(256)) * 12_000


def _connect():
    return HTTPConnection(urlsplit(os.environ["SERVER_URL"]).netloc, timeout=60)


def reuses_connection_for_every_kind_of_request(message):
    connection = _connect()

    def send(*request):
        connection.request(*request)
        response = connection.getresponse()
        return response.status, sha256(response.read()).hexdigest(), response.headers.get_all("set-cookie")

    return [
        send("HEAD", "/echo"),
        send("GET", "/echo"),
        send("GET", "/empty"),
        send("POST", "/mirror", LARGE, {"Expect": "100-continue"}),
        # These pieces look like the framing of a chunked body.
        send("POST", "/mirror", iter([b"a\r\n", LARGE, b"0\r\n\r\n"])),
    ]


def writes_all_requests_before_reading(message):
    connections = [_connect() for _ in range(3)]
    for connection in connections:
        connection.request("GET", "/three")
    return [connection.getresponse().read() for connection in connections]


def connects_before_its_request(message):
    connection = _connect()
    connection.connect()
    connection.request("GET", "/empty")
    with closing(connection):
        return connection.getresponse().status


def tests_server_by_connecting(message):
    with closing(_connect()) as connection:
        try:
            connection.connect()
        except OSError:
            return "down"
        return "up"
