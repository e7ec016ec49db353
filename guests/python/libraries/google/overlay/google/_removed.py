"""Replaces the parts of `cgi`, `distutils.util` and `pkg_resources` that Google's older libraries use.

Those modules no longer exist. install.py of libraries/google redirects their imports here.
"""

import re
from email.message import Message
from importlib.metadata import PackageNotFoundError as DistributionNotFound
from importlib.metadata import version
from types import SimpleNamespace


def parse_header(line: str) -> tuple[str, dict]:
    message = Message()
    message["content-type"] = line
    (value, _), *parameters = message.get_params()
    return value, dict(parameters)


def strtobool(text: str) -> bool:
    return text.lower() in ("y", "yes", "t", "true", "on", "1")


def get_distribution(name: str):
    text = version(name)
    return SimpleNamespace(version=text, parsed_version=parse_version(text))


def parse_version(text: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", text)))
