"""The steps of build.py, and their helpers. They run in the Python of the build machine, in this order:

    vendored.py      finds *copies*: packages that were installed into the project's own folder
    sources.py       finds the handler's function, and what its code imports; syntax.py parses that code
                     signatures.py checks that the function gets the event that it expects
    refusals.py      refuses imports of clients that don't work in a handler
    tools.py         installs componentize-py and uv
    dependencies.py  installs the dependencies, with installer.py, sql.py, native.py and unused.py
                     patch_check.py checks that our patches fit them
                     compiled.py and cargo.py compile native modules
    snapshot.py      makes the component, with a module from immortal.py, and repairs.py corrects it

Everything about a particular library is in ../libraries. steps.py runs the code that those folders add to the build.

The slow steps store a digest of their inputs, and don't run again while that stays the same.
"""

import contextlib
import fcntl
import hashlib
import json
import shutil
import sys
from pathlib import Path

#: The folder of build.py.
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
    """Returns a digest of our code and our tools' versions, so that a new release doesn't reuse old build results."""
    paths = sorted(path for path in SDK.rglob("*") if path.suffix in (".py", ".txt", ".wit"))
    return digest([path.read_bytes() for path in paths])


def read_state(path: Path) -> dict:
    """Returns the JSON that an earlier build has stored, or an empty dict if that build didn't get so far."""
    try:
        return json.loads(path.read_text())
    except (FileNotFoundError, ValueError):
        return {}


def remove(path: Path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
