"""Installs the programs that a build needs into a folder that all of the user's projects share."""

import subprocess
import sys
from pathlib import Path

from . import BuildError, digest, lock, remove, say

#: Unlike pip, uv can choose packages for another version of Python than the one that it runs in.
TOOLS = ["componentize-py==0.25.1", "uv==0.13.15"]


def install(tools_folder: Path, packages: list[str] = TOOLS) -> Path:
    folder = tools_folder / f"python-{digest(packages)[:12]}"
    with lock(tools_folder / "python.lock"):
        if not (folder / "done").exists():
            say(f"installing {' and '.join(packages)}")
            remove(folder)
            pip_install(packages, folder)
            (folder / "done").touch()
    return folder


def pip_install(requirements: list[str], folder: Path):
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:"]
    result = subprocess.run([*pip, "--target", folder, *requirements], capture_output=True, text=True)
    if result.returncode != 0:
        raise BuildError(f"pip can't install the build's tools:\n{result.stderr.strip()}")
