"""A stand-in for Google Cloud. Usage: start.py PORT [SERVICE=ADDRESS_OF_ITS_EMULATOR]...

With TLS, the port serves *.googleapis.com to clients that have one of its tokens. Without TLS, it is the host's
metadata server, a proxy that leads to the same APIs, and the tests' control:

- POST /v1/settings changes `services.settings`.
- DELETE /v1/requests returns the recorded requests to the APIs, and forgets them.

Writes its certificate authority to ca.pem.
"""

import gzip
import json
import socket
import ssl
import sys
import threading
from functools import partial
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

import services
import trustme
from gcp_storage_emulator.server import RequestHandler as StorageHandler
from gcp_storage_emulator.storage import Storage

TLS_HANDSHAKE = b"\x16"
CONNECTION_HEADERS = {"connection", "content-length", "keep-alive", "transfer-encoding"}

emulators = dict(argument.split("=") for argument in sys.argv[2:])
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
recorded = []


def call_emulator(service, method, target, headers, body):
    connection = HTTPConnection(emulators[service], timeout=60)
    connection.request(method, target, body, headers)
    response = connection.getresponse()
    content = response.read()
    connection.close()

    # The emulator for Storage doesn't know that its clients use TLS.
    headers = {name: value.replace("http://storage.", "https://storage.") for name, value in response.getheaders()}
    return response.status, headers, content.replace(b"http://storage.", b"https://storage.")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def setup(self):
        if self.request.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
            self.request = tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def do_CONNECT(self):
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        self.close_connection = False
        self.setup()

    def respond(self):
        body = self.read_body()
        if self.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
        url = urlsplit(self.path)
        request = {
            "method": self.command,
            "host": self.headers["Host"].removesuffix(":443"),
            "path": unquote(url.path),
            "query": dict(parse_qsl(url.query)),
            "headers": {name.lower(): value for name, value in self.headers.items()},
            "body": body.decode(errors="replace"),
            "account": services.find_account(self.headers.get("Authorization", "")),
        }
        if isinstance(self.request, ssl.SSLSocket):
            status, headers, content = self.call_api(request, body)
            recorded.append(request | {"status": status})
        else:
            status, headers, content = call_local(request)

        self.log_request(status)
        self.send_response_only(status)
        for name, value in headers.items():
            if name.lower() not in CONNECTION_HEADERS:
                self.send_header(name, value)
        self.send_header("Content-Length", len(content))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def read_body(self):
        if self.headers["Transfer-Encoding"] != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        return body

    def call_api(self, request, body):
        if not request["account"]:
            return services.error(401, "Request had invalid authentication credentials.")

        service = request["host"].removesuffix(".googleapis.com")
        if service not in emulators:
            return services.STUBS.get(service, services.not_found)(request)

        dropped = CONNECTION_HEADERS | {"content-encoding"}
        headers = {name: value for name, value in request["headers"].items() if name not in dropped}
        # Firestore's emulator accepts this token in place of a service account's.
        headers["authorization"] = "Bearer owner"
        return call_emulator(service, self.command, self.path, headers, body)


def call_local(request):
    match request["method"], request["path"]:
        case "POST", "/v1/settings":
            services.settings.update(json.loads(request["body"]))
            return services.reply(services.settings)
        case "DELETE", "/v1/requests":
            taken = recorded[:]
            del recorded[: len(taken)]
            return services.reply(taken)
        case _:
            return services.metadata(request)


def start_storage():
    server = HTTPServer(("127.0.0.1", 0), partial(StorageHandler, Storage(use_memory_fs=True)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    emulators["storage"] = f"127.0.0.1:{server.server_port}"


def create(service, method, target, body, content_type="application/json"):
    if service in emulators:
        status, _, content = call_emulator(service, method, target, {"Content-Type": content_type}, body)
        assert status in (200, 409), (target, content)


def create_resources():
    project = f"projects/{services.PROJECT}"
    create("storage", "POST", "/storage/v1/b", '{"name": "orders"}')
    create("storage", "POST", "/upload/storage/v1/b/orders/o?uploadType=media&name=input.txt", "hello", "text/plain")
    create("pubsub", "PUT", f"/v1/{project}/topics/results", "{}")


def create_certificates():
    authority = trustme.CA()
    authority.issue_cert("*.googleapis.com").configure_cert(tls)
    authority.cert_pem.write_to_path("ca.pem")


HTTPServer.request_queue_size = 1024
start_storage()
create_resources()
create_certificates()
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
