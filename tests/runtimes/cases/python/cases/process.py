"""The process, its settings and its limits."""

import locale
import os
import platform
import socket
import sys
from functools import cache
from pathlib import Path
from urllib.request import urlopen


def _register_lock_owner():
    owner = f"{socket.gethostname()}:{os.getpid()}"
    with urlopen(os.environ["SERVER_URL"] + "/owners", owner.encode()) as response:
        return response.read().decode()


def lock_owner_of_first_worker(message):
    return _register_lock_owner()


def lock_owner_of_second_worker(message):
    """Runs after the first worker's case, and must not get the same owner."""
    return _register_lock_owner()


def rejects_missing_locale(message):
    try:
        locale.setlocale(locale.LC_ALL, "xx_XX.UTF-8")
    except locale.Error:
        return "not installed"
    return "installed"


def restores_locale(message):
    previous = locale.setlocale(locale.LC_ALL)
    locale.setlocale(locale.LC_ALL, "C")
    return locale.setlocale(locale.LC_ALL, previous) == previous


def has_one_host_name(message):
    return socket.gethostname() == platform.node() == os.uname().nodename


def looks_for_settings_in_home_folder(message):
    return (Path.home() / ".orders.toml").exists(), Path("~/.orders.toml").expanduser().parent == Path.home()


def recurses_through_cache(message):
    @cache
    def balance_after(days):
        return 0 if days == 0 else balance_after(days - 1) + days

    return balance_after(400)


def has_the_same_version(message):
    """If this differs, update `tests/brokers/cpython/packages.txt`."""
    return tuple(sys.version_info)
