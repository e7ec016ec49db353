"""What a program learns from its operating system, and asks of it. A sandbox is tempted to invent these answers."""

import concurrent.futures
import io
import logging
import os
import queue
import socket
import stat
import tempfile
import threading
import time


def unknown_name_does_not_resolve(message):
    try:
        return socket.gethostbyname("no-such-host.invalid")
    except socket.gaierror:
        return "unknown"


def localhost_resolves_to_loopback(message):
    return sorted({entry[4] for entry in socket.getaddrinfo("localhost", 80, socket.AF_INET, socket.SOCK_STREAM)})


def host_names_agree(message):
    import platform

    return bool(socket.gethostname()), socket.gethostname() == platform.node() == os.uname().nodename


def socket_knows_both_ends(message):
    from urllib.parse import urlsplit

    server = urlsplit(os.environ["SERVER_URL"])
    with socket.create_connection((server.hostname, server.port)) as connection:
        return connection.getpeername()[1] == server.port, connection.getsockname()[1] > 0


def socket_remembers_an_option(message):
    with socket.socket() as connection:
        before = connection.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        return bool(before), bool(connection.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE))


def wait_returns_the_first_future(message):
    def sleep(seconds):
        time.sleep(seconds)
        return seconds

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        futures = [pool.submit(sleep, 1), pool.submit(sleep, 0.01)]
        done, _ = concurrent.futures.wait(futures, return_when=concurrent.futures.FIRST_COMPLETED)
        return sorted(future.result() for future in done)


def future_times_out(message):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        try:
            return pool.submit(time.sleep, 1).result(timeout=0.05)
        except TimeoutError:
            return "timed out"


def thread_has_its_own_identity_and_locals(message):
    local, seen = threading.local(), queue.Queue()
    local.user = "main"

    def work():
        seen.put((threading.current_thread().name, threading.get_ident(), getattr(local, "user", None)))
        local.user = "worker"

    thread = threading.Thread(target=work, name="billing")
    thread.start()
    thread.join()
    name, ident, user = seen.get()
    return name, ident != threading.get_ident(), user, local.user


def cancelled_timer_does_not_fire(message):
    fired = []
    cancelled, kept = threading.Timer(0.2, fired.append, ["cancelled"]), threading.Timer(0.3, fired.append, ["kept"])
    cancelled.start()
    kept.start()
    cancelled.cancel()
    kept.join()
    return fired


def temporary_file_is_private(message):
    with tempfile.NamedTemporaryFile() as file:
        return stat.filemode(os.stat(file.name).st_mode)


def umask_returns_the_previous_mask(message):
    os.umask(0o027)
    return oct(os.umask(0o022))


def file_keeps_the_time_it_was_given(message):
    with tempfile.NamedTemporaryFile() as file:
        os.utime(file.name, (1_600_000_000, 1_700_000_000))
        return os.path.getmtime(file.name)


def file_belongs_to_the_current_user(message):
    with tempfile.NamedTemporaryFile() as file:
        return os.stat(file.name).st_uid == os.getuid()


def local_time_follows_tz(message):
    os.environ["TZ"] = "EST5"
    time.tzset()
    return time.strftime("%H:%M %Z", time.localtime(0))


def alarm_interrupts_a_sleep(message):
    import signal

    def interrupt(number, frame):
        raise TimeoutError

    signal.signal(signal.SIGALRM, interrupt)
    signal.alarm(1)
    try:
        time.sleep(3)
    except TimeoutError:
        return "interrupted"
    return "slept"


def signal_reaches_its_handler(message):
    import signal

    received = []
    signal.signal(signal.SIGTERM, lambda number, frame: received.append(signal.Signals(number).name))
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0.05)
    return received


def sleeping_takes_no_processor_time(message):
    before = time.process_time()
    time.sleep(0.5)
    return time.process_time() - before < 0.25


def basic_config_sets_level_and_format(message):
    stream = io.StringIO()
    logging.basicConfig(stream=stream, level=logging.WARNING, format="%(levelname)s %(threadName)s %(message)s")
    logging.getLogger("billing").info("hidden")
    logging.getLogger("billing").warning("shown")
    return stream.getvalue()
