"""Checks that a Cloud Run function sends the same requests to Google with and without Pumphouse.

This script calls the function under Google's own Functions Framework, and compares its requests with those that it
has sent from Pumphouse's sandbox. A local stand-in for Google's services records them.

Usage: compare.py PROJECT NEW_FOLDER FREE_PORT

Standard input has JSON with the sandbox's `requests`, and the environment `variables` that lead to the stand-in.
"""

import difflib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from http.client import HTTPConnection
from pathlib import Path

HERE = Path(__file__).resolve().parent
SERVICES = {"storage", "bigquery", "secretmanager", "pubsub", "firestore"}

# These headers may differ, because they describe the account, the connection or the language's runtime.
IGNORED_HEADERS = {
    "accept-encoding",
    "authorization",
    "connection",
    "content-length",
    "host",
    "transfer-encoding",
    "user-agent",
    "x-goog-api-client",
}
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")

EVENT = {"message": {"messageId": "1", "data": "aGVsbG8="}}
EVENT_HEADERS = {
    "content-type": "application/json",
    "ce-specversion": "1.0",
    "ce-type": "google.cloud.pubsub.topic.v1.messagePublished",
    "ce-source": "//pubsub.googleapis.com/projects/acme-shop/topics/orders",
    "ce-id": "1",
}


def install(variables):
    """Installs the project in the current folder. Returns the command that serves it, and its variables."""
    if Path("requirements.txt").exists():
        subprocess.check_call([sys.executable, "-m", "venv", "venv"])
        subprocess.check_call(["venv/bin/pip", "install", "-q", "--no-compile", "-r", "requirements.txt"])
        return ["venv/bin/python", HERE / "serve.py"], variables

    if Path("package.json").exists():
        subprocess.check_call(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"])
        return ["node", "--require", HERE / "rest.cjs", "node_modules/.bin/functions-framework"], variables

    subprocess.check_call(["go", "build", "-o", "serve", "./cmd"])
    # The stand-in for Google redirects connections by hooking the C library, which Go doesn't use. So make the stand-in
    # Go's proxy instead.
    return ["./serve"], variables | {"HTTPS_PROXY": variables["GCE_METADATA_HOST"], "NO_PROXY": ""}


def send(port, method, path, **options):
    connection = HTTPConnection("127.0.0.1", int(port), timeout=300)
    connection.request(method, path, **options)
    response = connection.getresponse()
    content = response.read()
    assert response.status < 300, (response.status, content)
    return content


def call_function(command, variables, port):
    environment = variables | {"PATH": os.environ["PATH"], "PORT": port, "FUNCTION_TARGET": "job"}
    server = subprocess.Popen(command, env=environment)
    try:
        while server.poll() is None:
            with suppress(ConnectionRefusedError):
                send(port, "POST", "/", body=json.dumps(EVENT), headers=EVENT_HEADERS)
                return
            time.sleep(0.2)
        sys.exit("the Functions Framework has ended")
    finally:
        server.kill()


def describe(request):
    """The lines to compare, without random values."""
    request = request | {"account": None}
    request["headers"] = {name: value for name, value in request["headers"].items() if name not in IGNORED_HEADERS}
    with suppress(ValueError):
        request["body"] = json.loads(request["body"])
    if "upload_id" in request["query"]:
        request["query"]["upload_id"] = "RANDOM"

    text = json.dumps(request, indent=2, sort_keys=True)
    if boundary := re.search(r'boundary="?([^";]+)', request["headers"].get("content-type", "")):
        text = text.replace(boundary[1], "RANDOM")
    return UUID.sub("RANDOM", text).splitlines()


def compare(outside, inside):
    services = {request["host"].removesuffix(".googleapis.com") for request in inside}
    assert services == SERVICES, services

    lines = [[line for request in requests for line in describe(request)] for requests in (outside, inside)]
    if difference := list(difflib.unified_diff(*lines, "outside the sandbox", "inside", n=10, lineterm="")):
        sys.exit("\n".join(difference))


def main(project, folder, port):
    sandbox = json.load(sys.stdin)
    shutil.copytree(project, folder, ignore=shutil.ignore_patterns(".*", "node_modules"))
    os.chdir(folder)
    command, variables = install(sandbox["variables"])

    def take_requests():
        return json.loads(send(variables["GOOGLE_STAND_IN_PORT"], "DELETE", "/v1/requests"))

    take_requests()
    call_function(command, variables, port)
    compare(take_requests(), sandbox["requests"])


if __name__ == "__main__":
    main(*sys.argv[1:])
