"""Checks behaviour that only a handler has, so that a test can't compare it with CPython.

A test sends a message that names one of these functions (see probe.py), and the function asserts its own result.

Code that must behave as in CPython belongs in tests/runtimes/cases.
"""

import asyncio
import os
import threading
import time
import weakref
from contextlib import ExitStack, contextmanager

import sample_date
import sample_plain
import sample_settings
import sample_time
import sample_unusable

from pumphouse import Ack, FetchError, answer_batch, fetch

LARGE = bytes(range(256)) * 12_000


@contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"no {kind.__name__}")


def late_imports():
    import argparse
    import csv
    import importlib.metadata
    from datetime import datetime
    from zoneinfo import ZoneInfo

    assert argparse.ArgumentParser().prog == "handler"
    assert next(csv.reader(["a,b"])) == ["a", "b"]
    assert "€".encode("cp1252") == b"\x80"
    assert importlib.metadata.version("sample") == "1.0"

    noon = datetime.strptime("24.12.2026 12:00 Z", "%d.%m.%Y %H:%M %z")
    assert noon.astimezone(ZoneInfo("Asia/Tokyo")).hour == 21


def unusable_imports():
    import importlib.util

    library = sample_unusable
    assert library.sep == "/" and library.multiprocessing.current_process().name == "MainProcess"
    assert library.termios is None and library.sample_terminal is None and not library.HAS_FLOCK
    assert importlib.util.find_spec("fcntl") is None

    for use, reason in [
        (library.Bits, "no module _ctypes"),
        (library.fork, "no os.fork"),
        (library.speed, "sample needs native code"),
        (lambda: library.FLAGS == 6, "no module fcntl"),
        (lambda: bool(library.resource), "no module resource"),
        (lambda: __import__("fcntl"), "No module named 'fcntl'"),
    ]:
        with raises(ImportError, reason):
            use()
    with raises(AttributeError, "can't use multiprocessing.synchronize.Lock"):
        _ = library.multiprocessing.synchronize.Lock


def new_syntax():
    from new_syntax import Box

    assert Box().label({"id": 7}) == ("7", ({"id": 7},))


def snapshot():
    assert sample_plain.IS_FROM_SNAPSHOT
    assert time.monotonic() >= sample_plain.STARTED
    assert weakref.finalize(sample_plain, print).alive


def sharing():
    import gc
    import sys

    # Objects from the snapshot must be immortal, so that instances don't write to their pages (engine/sharing.py).
    [(key, pair)] = sample_plain.UNTRACKED.items()
    for old in (sample_plain, key, pair, *pair, sample_plain.constant.__code__, sample_plain.constant()):
        assert sys._is_immortal(old), old

    # New objects must not move into the holes that the library has left in the heap. `id` is an object's address.
    blocks = [bytes(sample_plain.BLOCK_LENGTH) for _ in range(1000)]
    reused = sample_plain.HOLES.intersection(map(id, blocks))
    assert len(reused) < 10, len(reused)

    # The garbage collector must still work: a new cycle lives exactly as long as an object of the snapshot refers to
    # it.
    def cycle():
        pass

    cycle.itself = sample_plain.UNTRACKED["new"] = cycle
    reference = weakref.ref(cycle)
    del cycle
    gc.collect()
    assert reference().itself is sample_plain.UNTRACKED.pop("new")
    gc.collect()
    assert reference() is None


def large_holes():
    """Checks that engine/sharing.py has split the large hole that sample_plain.py left in the snapshot's heap."""
    size = sample_plain.LARGE_HOLE_SIZE
    middle = sample_plain.LARGE_HOLE + size // 2

    # Large blocks don't fit into the hole's parts.
    for block in [LARGE, *(bytes(size * 3 // 4) for _ in range(10))]:
        assert not id(block) <= middle < id(block) + len(block)

    # Small blocks can still use them.
    blocks = [bytes(size // 200) for _ in range(2000)]
    inside = sum(abs(id(block) - middle) < size // 2 for block in blocks)
    assert inside > 50, inside


def clock():
    """Libraries that read the clock at import must have been imported by this instance, and not by the build."""
    from pumphouse_runtime.engine.recorder import CLOCK_START_SECONDS

    instance_started = time.time() - (time.monotonic() - CLOCK_START_SECONDS)
    assert min(sample_date.IMPORTED, sample_time.IMPORTED) > instance_started - 1


def project_files():
    assert sample_settings.CURRENCY == "EUR"
    assert os.access("settings.json", os.R_OK) and os.access("/tmp", os.W_OK | os.X_OK)
    assert not os.access("settings.json", os.W_OK) and not os.access("settings.json", os.X_OK)


def unknown_answers():
    """The sandbox doesn't know these answers, and must not invent them."""
    import socket

    async def look_up():
        await asyncio.get_running_loop().getaddrinfo("orders.test", 443)

    for function, reason in [
        (time.process_time, "perf_counter"),
        (os.times, "perf_counter"),
        (lambda: socket.gethostbyname("orders.test"), "can't look up"),
        (lambda: socket.getaddrinfo("orders.test", 443), "can't look up"),
        (lambda: asyncio.run(look_up()), "can't look up"),
    ]:
        with raises(RuntimeError, reason):
            function()
    with raises(OSError, "can't read this option"):
        socket.socket().getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
    with raises(OSError, "settimeout"):
        socket.socket().setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, bytes(16))
    with raises(OSError, "can't see the server's certificate"):
        socket.socket().getpeercert()
    assert socket.getfqdn() == socket.gethostname()


def lambda_results():
    from decimal import Decimal

    from pumphouse_runtime.triggers.aws_lambda import to_outcome

    assert isinstance(to_outcome({"total": Decimal(1), "body": b"text"}, ["a"]), Ack)
    with raises(TypeError, "ValueError"):
        to_outcome(ValueError("returned, not raised"), ["a"])

    report = {"batchItemFailures": [{"itemIdentifier": "b"}]}
    assert [isinstance(outcome, Ack) for outcome in to_outcome(report, ["a", "b"])] == [True, False]
    with raises(TypeError, "itemIdentifier"):
        to_outcome(report, ["a", "c"])


def cloud_run_functions():
    import base64
    import sys
    from types import SimpleNamespace

    from pumphouse_runtime.triggers import cloud_run

    calls = []
    assert cloud_run.adapt(lambda *arguments: calls.append(arguments) or "ignored", "older")(None) == Ack()
    [(message, context)] = calls
    assert base64.b64decode(message["data"]) == b"cloud_run_functions" and "messageId" not in message
    assert context.event_type == "google.pubsub.topic.publish" and context.resource["name"].startswith("projects/")
    assert os.environ["FUNCTION_TARGET"] == "older" and os.environ["K_SERVICE"]

    @cloud_run.cloud_event
    async def newer(event):
        calls.append(event)

    # This project doesn't install the package cloudevents.
    sys.modules["functions_framework"] = SimpleNamespace(CloudEvent=lambda attributes, data: (attributes, data))
    with raises(TypeError, "HTTP function"):
        cloud_run.adapt(lambda request: None, "web")
    with raises(TypeError, "didn't run"):
        cloud_run.adapt(lambda event, context: (yield), "generator")(None)

    cloud_run.adapt(newer, "alias")(None)
    attributes, data = calls[1]
    assert attributes["id"] == data["message"]["messageId"] == context.event_id


def deferred_publishes():
    from concurrent import futures
    from types import SimpleNamespace

    from pumphouse_runtime.libraries.google_pubsub import patches

    class Client:
        batch_settings = SimpleNamespace(max_latency=0)

        def publish(self, topic, data):
            future = library.Future()
            finish = future.set_exception if isinstance(data, Exception) else future.set_result
            library.threading.Thread(target=finish, args=[data]).start()
            return future

    def call(function):
        [outcome] = patches.call_and_flush(answer_batch, lambda _: (function(), Ack())[1], [None])
        return outcome

    library = SimpleNamespace(Client=Client, Future=futures.Future)
    patches.patch_client(library)
    patches.patch_futures(library)
    publish, sent = Client().publish, []

    assert publish("topic", 1).result() == 1
    assert futures.wait([publish("topic", 1)], timeout=0).done
    publish("topic", 1)
    assert not threading.Event().wait(0)
    call(lambda: publish("topic", 1).add_done_callback(sent.append))
    assert sent

    assert call(lambda: publish("topic", OSError("lost")).exception()) == Ack()
    with raises(RuntimeError, "lost"):
        call(lambda: publish("topic", OSError("lost")))
    with raises(RuntimeError, "lost"):
        call(lambda: publish("topic", OSError("lost")).add_done_callback(lambda future: future.result()))


def removed_modules():
    from pumphouse_runtime.engine import errors, snapshot

    error = ModuleNotFoundError(name="distutils")
    for text in (errors.describe(error), snapshot.describe(error)):
        assert "has removed it" in text and "requirements.txt" not in text, text


def threads():
    import queue
    from concurrent.futures import ThreadPoolExecutor

    from pumphouse_runtime.platform import threads as runtime_threads

    with ThreadPoolExecutor(4) as executor, threading.Lock():
        assert list(executor.map(abs, [-1, -2])) == [1, 2]
        assert isinstance(executor.submit(int, "x").exception(), ValueError)
    assert asyncio.run(asyncio.to_thread(asyncio.run, asyncio.sleep(0, "done"))) == "done"

    # With real threads, the task would get the second item. Here it runs inside the second `put`, and waits for an item
    # that `put` can't add yet. Nothing reads the task's future, so the deadlock must be recorded to fail the call.
    items = queue.Queue(maxsize=1)
    ThreadPoolExecutor().submit(lambda: [items.get(timeout=60) for _ in range(2)])
    items.put(1)
    items.put(2)
    with raises(RuntimeError, "deadlock"):
        runtime_threads.raise_deadlock()
    assert runtime_threads.take_deadlock()

    with raises(RuntimeError, "can't start threads"):
        threading.Thread(target=print).start()
    with raises(RuntimeError, "deadlock"):
        threading.Event().wait()


def write_request(method, path, body=None, headers=None):
    import http.client

    connection = http.client.HTTPConnection(os.environ["SERVER"], timeout=60)
    connection.request(method, path, body, headers or {})
    return connection


def unread_requests():
    """Requests whose responses nobody reads must be sent, whether their connection is closed, dropped or kept."""
    global kept

    write_request("POST", "/note", b"closed").close()
    write_request("POST", "/note", b"dropped")
    kept = write_request("POST", "/note", b"kept")


def unread_request_without_grant():
    write_request("PUT", "/echo").close()


def read_timeouts():
    def read_briefly(*request):
        connection = write_request(*request)
        connection.sock.settimeout(1e-9)
        connection.getresponse()

    with raises(TimeoutError):
        read_briefly("POST", "/note", b"timed out")
    with raises(ConnectionError, "may not have been sent"):
        read_briefly("GET", "/never", bytes(20_000))


def connect_timeout():
    import http.client

    connection = http.client.HTTPSConnection(os.environ["SILENT_SERVER"], timeout=0.01)
    connection.request("GET", "/")
    with raises(ConnectionError, "timed out while connecting"):
        connection.getresponse()


def body_sizes():
    """Checks bodies around 64 KiB. Only a larger one may be streamed through `wasi:http`."""
    from wit_world.imports import outgoing_handler

    url = f"http://{os.environ['SERVER']}/echo"
    handle, streamed = outgoing_handler.handle, []

    def record(*args):
        streamed.append(size)
        return handle(*args)

    outgoing_handler.handle = record
    try:
        for size in (0, 1, 65_535, 65_536, 65_537):
            body = LARGE[:size]
            assert fetch(url, body=body).body == body, size
            assert fetch(url, body=body, timeout=60).body == body, size
            for content in (body, [body[:100], body[100:]]):
                connection = write_request("POST", "/echo", content, {"Content-Length": size})
                assert connection.getresponse().read() == body, size
    finally:
        outgoing_handler.handle = handle
    assert streamed == [65_537] * 4, streamed


def large_fetch():
    assert len(fetch(f"http://{os.environ['SERVER']}/large").body) == 30 << 20


def stalled_response():
    connection = write_request("GET", "/stalled")
    connection.sock.settimeout(1e9)
    response = connection.getresponse()
    assert response.headers.get_all("transfer-encoding") == ["chunked"]
    assert response.read(5) == b"start"

    connection.sock.settimeout(0.01)
    with raises(TimeoutError):
        response.read()
    with raises(TimeoutError):
        fetch(f"http://{os.environ['SERVER']}/stalled", timeout=0.05)


def header_bytes():
    url = f"http://{os.environ['SERVER']}/header"
    for body in (b"", bytes(300_000)):
        connection = write_request("POST", "/header", body, {"X-Name": "é:ü"})
        response = connection.getresponse()
        assert (response.headers["x-name"], response.read()) == ("é:ü", b"\xe9:\xfc")

        # The last byte of "Å" is a line break in Latin-1.
        response = fetch(url, body=body, headers={"X-Name": "Å:€", "TE": "trailers"})
        assert response.header("x-name") == response.text() == "Å:€"

        for headers in ({"x-name": "a\nb:c"}, {"x-name:a": "b"}, {"a\nx-name": "b"}):
            with raises(FetchError, "has an invalid character"):
                fetch(url, body=body, headers=headers)
        with raises(FetchError, "can't set the header `host`"):
            fetch(url, body=body, headers={"Host": "example.com"})


def bodies_larger_than_the_memory():
    from urllib.request import urlopen

    url = f"http://{os.environ['SERVER']}"
    with urlopen(f"{url}/count", (LARGE for _ in range(30))) as response:
        assert int(response.read()) == 30 * len(LARGE)
    with urlopen(f"{url}/zeros/80") as response:
        assert sum(map(len, iter(lambda: response.read(100_000), b""))) == 80 << 20


def network_errors():
    import ssl
    from urllib.error import URLError
    from urllib.request import urlopen

    with raises(OSError, "needs the header Content-Length"):
        write_request("GET", "/hello", iter([b"streamed"]))
    with raises(URLError, 'needs a rule like `{ host = "example.com", methods = ["GET"] }`'):
        urlopen("https://example.com")
    with raises(URLError, '`{ host = "http://127.0.0.1:1", methods = ["GET"], private = true }`'):
        urlopen("http://127.0.0.1:1")
    with raises(URLError, "invalid method or URL"):
        urlopen(f"http://example.com%2F{os.environ['SERVER']}")
    with raises(URLError, "always verifies"):
        urlopen("https://example.com", context=ssl._create_unverified_context())
    with raises(ssl.SSLError, "host.http.ca_file"):
        ssl.create_default_context(cafile="ca.pem")
    with raises(ssl.SSLError, "client certificate"):
        ssl.create_default_context().load_cert_chain("key.pem")
    with raises(URLError, "can't choose certificate authorities"):
        urlopen("https://example.com", context=ssl.create_default_context(cadata="an authority"))

    context = ssl.create_default_context()
    context.load_cert_chain("checks.py")
    with raises(URLError, "client certificate"):
        urlopen("https://example.com", context=context)


def socket_errors():
    import smtplib
    import socket

    # The handler has `grants.http` for this server, but that must not allow plain TCP connections to it.
    host, port = os.environ["SERVER"].split(":")
    for connect in (
        smtplib.SMTP,
        smtplib.SMTP_SSL,
        lambda *address: socket.socket().connect_ex(address),
        lambda *address: asyncio.run(asyncio.open_connection(*address)),
    ):
        with raises(PermissionError, "grants.tcp"):
            connect(host, int(port))

    with raises(OSError, "UDP"):
        socket.socket(type=socket.SOCK_DGRAM).connect((host, 53))
    with raises(OSError, "can't listen"):
        asyncio.run(asyncio.start_server(print, port=80))
    with raises(OverflowError):
        socket.create_connection((host, 65536))


def handles_are_returned():
    import gc
    from urllib.request import urlopen

    from wit_world.imports.monotonic_clock import subscribe_duration

    url = f"http://{os.environ['SERVER']}"

    def fail(text, request, *args, **kwargs):
        with raises(OSError, text):
            request(*args, **kwargs).read()

    steps = [
        lambda: urlopen(f"{url}/echo", b"text", timeout=60).read(),
        lambda: urlopen(f"{url}/hello", timeout=60),
        lambda: fail("timed out", urlopen, f"{url}/never", timeout=0.001),
        lambda: fail("incomplete", urlopen, f"{url}/incomplete", timeout=60),
        lambda: fail("not granted", urlopen, "https://example.com", bytes(200_000), timeout=60),
        lambda: fail("not granted", urlopen, "https://example.com", bytes(300_000), timeout=60),
        lambda: urlopen(f"{url}/echo", iter([b"streamed"]), timeout=60).read(),
        lambda: urlopen(f"{url}/stalled", timeout=60).close(),
        lambda: fetch(f"{url}/echo", body=b"text", timeout=60),
        lambda: fail("", fetch, f"{url}/never", timeout=0.001),
        lambda: time.sleep(0.001),
        lambda: asyncio.run(asyncio.sleep(0.001)),
    ]

    # An instance may have 1,024 handles to the host's objects, and a timer needs two. We use up most of them, so that a
    # leak of handles fails after a few requests.
    with ExitStack() as undo:
        for _ in range(500):
            undo.enter_context(subscribe_duration(0))
        gc.disable()
        undo.callback(gc.enable)

        for step in steps * 30:
            step()


def our_fetch():
    import gzip

    url = f"http://{os.environ['SERVER']}"
    assert fetch(f"{url}/echo", body=LARGE).body == LARGE
    assert fetch(f"{url}/gzip", body=gzip.compress(b"text"), timeout=60).body == b"text"
    with raises(TimeoutError):
        fetch(f"{url}/never", timeout=0.05)
    with raises(FetchError, "invalid URL"):
        fetch("http://user:password@example.com", timeout=60)
