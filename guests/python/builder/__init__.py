"""The steps of build.py. They run in the Python of the build machine."""

import contextlib
import fcntl
import hashlib
import json
import shutil
import sys
from pathlib import Path

SDK = Path(__file__).parent.parent

#: The version of Python in a component. It follows from the version of componentize-py.
PYTHON_VERSION = "3.14"


class BuildError(Exception):
    """A problem that the project's author can solve."""


def say(text: str):
    print(text, file=sys.stderr, flush=True)


@contextlib.contextmanager
def lock(path: Path):
    """Makes concurrent builds take turns."""
    with open(path, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def digest(*values) -> str:
    return hashlib.sha256(repr(values).encode()).hexdigest()


def sdk_digest() -> str:
    paths = sorted(path for path in SDK.rglob("*") if path.suffix in (".py", ".wit"))
    return digest([path.read_bytes() for path in paths])


def read_state(path: Path) -> dict:
    """Returns what an earlier build has stored, if it got that far."""
    try:
        return json.loads(path.read_text())
    except (FileNotFoundError, ValueError):
        return {}


def remove(path: Path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
