"""Compiles modules to bytecode during the build, so that instances needn't compile any that the snapshot lacks.

The build script can't do this: bytecode differs between versions of Python, and the build machine may have another one.
"""

import marshal
import os
from importlib.util import MAGIC_NUMBER, cache_from_source

from . import STANDARD_LIBRARY

#: The start of a .pyc file (PEP 552): Python's version, flags, and a hash of the source. The flags are 1, which says
#: that the interpreter needn't compare the bytecode with its source. So the hash can be zeros.
HEADER = MAGIC_NUMBER + (1).to_bytes(4, "little") + bytes(8)

#: Folders of the standard library that we leave out: caches, programs with windows or terminals, and installers.
UNUSABLE = {"__pycache__", "_pyrepl", "curses", "ensurepip", "idlelib", "pydoc_data", "tkinter", "turtledemo", "venv"}


def export_standard_library(destination: str):
    """Writes bytecode without sources, which halves the size."""
    for folder, subfolders, names in os.walk(STANDARD_LIBRARY):
        subfolders[:] = set(subfolders) - UNUSABLE
        for name in names:
            if name.endswith(".py"):
                path = f"{folder}/{name}"
                # `name.py` becomes `name.pyc`.
                write(f"{destination}{path.removeprefix(STANDARD_LIBRARY)}c", compile_file(path))


def compile_libraries(root: str):
    for folder, _, names in os.walk(root):
        for name in names:
            if name.endswith(".py"):
                path = f"{folder}/{name}"
                write(cache_from_source(path), compile_file(path))


def compile_file(path: str) -> bytes | None:
    # If the build has imported the module, its bytecode exists already, and only needs our header.
    if os.path.exists(cached := cache_from_source(path)):
        with open(cached, "rb") as file:
            return HEADER + file.read()[len(HEADER) :]

    try:
        with open(path, "rb") as file:
            return HEADER + marshal.dumps(compile(file.read(), path, "exec", dont_inherit=True))
    except (SyntaxError, ValueError, RecursionError):
        # Packages contain templates and files for Python 2. We skip those. If a handler imports one, it gets the error.
        return None


def write(path: str, content: bytes | None):
    if content is not None:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as file:
            file.write(content)
