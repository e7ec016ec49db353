"""Chooses and downloads packages with uv, an installer like pip. A wheel is a package that is already built."""

import ast
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from libraries import ALL_LIBRARIES

from . import PYTHON_VERSION, BuildError, native, say
from .unused import package_name

#: If we asked for WebAssembly, an installer would choose ancient or empty releases of native packages. So we ask for
#: what Lambda would get, and remove the native code afterwards.
PLATFORM = ["--python-platform", "x86_64-manylinux_2_34"]

#: The versions of Python whose wheels we try, in this order. An old release of a package has no wheel for ours. We
#: remove the native code anyway, so a wheel for another version is just as good.
WHEEL_VERSIONS = [PYTHON_VERSION, "3.12", "3.11", "3.9", "3.7"]

#: Packages that we never install. A list from `pip freeze` includes our own wheel, whose SDK would hide the SDK that
#: matches this build.
EXCLUDED = ["pumphouse", *(name for library in ALL_LIBRARIES for name in library.excluded_packages)]

#: uv doesn't read pip's settings, so we pass each in one of uv's variables. If uv ignored the user's private index, it
#: could install a stranger's package of the same name from PyPI.
PIP_SETTINGS = {"index-url": "UV_DEFAULT_INDEX", "extra-index-url": "UV_INDEX", "cert": "SSL_CERT_FILE"}


class Installer:
    def __init__(self, tools: Path, project: Path):
        self.tools = tools
        self.project = project
        self.environment = {"UV_SYSTEM_CERTS": "1", "UV_LINK_MODE": "copy", **pip_settings(), **os.environ}

    def resolve(self, files: list[str], extra: list[str]) -> list[str]:
        """Returns the lines of a requirements file that pins every package. `extra` are requirements beyond the files'."""
        options = ["--no-header", "--no-annotate", "--emit-index-url", "--emit-find-links", *PLATFORM]
        with tempfile.NamedTemporaryFile("w", suffix=".txt") as excluded:
            print(*EXCLUDED, sep="\n", file=excluded, flush=True)
            options += ["--excludes", excluded.name]
            result = self.run(["compile", "--python-version", PYTHON_VERSION, *options, *files, "-"], extra)
        if result.returncode != 0 and "non-package mode" in result.stderr:
            raise BuildError("only Poetry can read this pyproject.toml; run `poetry export --output requirements.txt`")
        if result.returncode != 0:
            raise BuildError(f"can't choose packages for Python {PYTHON_VERSION}:\n{result.stderr.strip()}")

        # `-e` would install only a link to a folder on this machine, but the component needs the files.
        return [line.removeprefix("-e ") for line in result.stdout.splitlines() if line.strip()]

    def install(self, lines: list[str], folder: Path, has_local_packages: bool):
        install = ["install", "--no-deps", "--target", folder, "--requirements", "-"]
        if has_local_packages:
            install.append("--reinstall")  # uv's cache doesn't notice changes to their code
        attempts = [[*install, *PLATFORM, "--only-binary=:all:", "--python-version", it] for it in WHEEL_VERSIONS]
        if self.run(attempts[0], lines).returncode == 0:
            return

        # Some package has no wheel for our Python. So we install them one by one, each from the first wheel that
        # exists, or else from its source. Lines such as `--index-url` apply to all of them.
        options = [line for line in lines if line.startswith("-")]
        for line in (line for line in lines if line not in options):
            if any(self.run(attempt, [*options, line]).returncode == 0 for attempt in attempts):
                continue

            # If the line is a URL, it may have a password before the `@`, so we print only the rest.
            say(f"building {line.split()[0].rpartition('@')[2]} from its source")
            if (result := self.run(install, [*options, line])).returncode != 0:
                if (name := package_name(line)) in native.ALTERNATIVES:
                    raise BuildError(native.explain(name))
                reason = "\n".join(result.stderr.strip().splitlines()[:8])
                raise BuildError(f"can't install a package; if it has native code, a handler can't use it:\n{reason}")

    def run(self, arguments: list, lines: list[str], variables: dict | None = None) -> subprocess.CompletedProcess:
        command = [self.tools / "bin/uv", "pip", *arguments, "--quiet", "--python", sys.executable]
        text, environment = "\n".join(lines), self.environment | (variables or {})
        return subprocess.run(command, input=text, cwd=self.project, env=environment, capture_output=True, text=True)


def pip_settings() -> dict[str, str]:
    """Returns pip's settings as variables for uv. pip prints lines such as `global.index-url='https://…'`."""
    listing = subprocess.run([sys.executable, "-m", "pip", "config", "list"], capture_output=True, text=True).stdout
    settings = dict(line.split("=", 1) for line in listing.splitlines() if "=" in line)

    variables = {}
    # Later sections override earlier ones.
    for section in ("global", "install", ":env:"):
        for name, variable in PIP_SETTINGS.items():
            if value := settings.get(f"{section}.{name}"):
                variables[variable] = " ".join(ast.literal_eval(value).split())
    return variables
