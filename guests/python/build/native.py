"""Removes native code from installed packages, because it can't run in WebAssembly.

Many packages then fall back to plain Python. We needn't know which ones do, because a package that can't fall back
fails when the build imports it. compiled.py replaces the native code of a few packages.
"""

import re
from pathlib import Path

from libraries import ALL_LIBRARIES

from .vendored import recorded_files

NATIVE_FILE = re.compile(r".*\.(so(\.\d+)*|pyd|dylib|dll|a|exe)")

ALTERNATIVES = {name: advice for library in ALL_LIBRARIES for name, advice in library.native_advice.items()}


def remove(libraries: Path) -> dict[str, str]:
    """Returns an explanation for each removed module."""
    explanations = {}
    for record in sorted(libraries.glob("*.dist-info/RECORD")):
        package = record.parent.name.partition("-")[0].lower().replace("_", "-")
        for path in filter(NATIVE_FILE.fullmatch, recorded_files(record)):
            (libraries / path).unlink(missing_ok=True)

            # `yaml/_yaml.cpython-314-x86_64-linux-gnu.so` is the module `yaml._yaml`.
            folder, _, name = path.rpartition("/")
            module = f"{folder}/{name.partition('.')[0]}".strip("/").replace("/", ".")
            explanations[module] = explain(package)
    return explanations


def explain(package: str) -> str:
    alternative = ALTERNATIVES.get(package, "use a package in pure Python")
    return f"{package} needs native code, which can't run in WebAssembly; {alternative}"
