"""Installs the programs that a build needs into a folder that all of the user's projects share."""

import subprocess
import sys
from pathlib import Path

from . import BuildError, digest, lock, remove, say

#: Has a file for each package, with its version and its hashes. guests/README.md says how to update them.
REQUIREMENTS = Path(__file__).parent / "requirements"

#: Unlike pip, uv can choose packages for another version of Python than the one that it runs in.
TOOLS = ["componentize-py", "uv"]


def install(tools_folder: Path, packages: list[str] = TOOLS, python_version: str | None = None) -> Path:
    """Pass `python_version` if the packages work with only that version. Each version then gets a separate folder."""
    requirements = [(REQUIREMENTS / f"{name}.txt").read_bytes() for name in packages]
    folder = tools_folder / f"python-{digest(requirements, python_version)[:12]}"
    with lock(tools_folder / "python.lock"):
        if not (folder / "done").exists():
            say(f"installing {' and '.join(packages)}")
            remove(folder)
            pip_install(packages, folder)
            (folder / "done").touch()
    return folder


def pip_install(packages: list[str], folder: Path):
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:", "--require-hashes"]
    files = [f"--requirement={REQUIREMENTS / name}.txt" for name in packages]
    result = subprocess.run([*pip, "--target", folder, *files], capture_output=True, text=True)
    if result.returncode != 0:
        raise BuildError(f"pip can't install the build's tools:\n{result.stderr.strip()}")
