"""Prepares Google's libraries, and adds the stand-ins that they and Cloud Run functions need. See docs/adr/0106."""

import gzip
import re
import shutil
from pathlib import Path

from . import pyjwt, remove
from .sources import Code
from .sql import OVERLAY
from .unused import installed_packages

#: Google installs the Functions Framework for every function, so functions import its dependencies without listing them.
FRAMEWORK_DEPENDENCIES = {"click", "flask", "itsdangerous", "jinja2", "markupsafe", "werkzeug"}

REMOVED_IMPORTS = {
    b"import cgi": b"import google._removed as cgi",
    b"import pkg_resources": b"import google._removed as pkg_resources",
    b"from distutils import util": b"import google._removed as util",
    b"from pkg_resources import": b"from google._removed import",
}

#: A raw string that is alone on the first lines of a block.
DOCSTRING = re.compile(rb'(:\n +)r"""((?:[^"]|"(?!""))*)"""(?=\n)')

#: Documentation in an API's description. Each key has a separate line there.
DESCRIPTION = re.compile(rb'"description": ".*"(?=,?\n)')


def needs_framework(code: Code) -> bool:
    return any(it.package == "functions_framework" for it in code.imports)


def provided_packages(code: Code) -> set[str]:
    imported, provided = {it.package for it in code.imports}, set()
    # Older clients import six without listing it, because google-auth used to install it.
    if "google" in imported:
        provided.add("six")
    if needs_framework(code):
        provided |= {"cloudevents<2"} | (FRAMEWORK_DEPENDENCIES & imported)
    return provided


def prepare(libraries: Path, code: Code):
    packages = installed_packages(libraries)
    if needs_framework(code):
        add_framework(libraries)
    if "grpcio" in packages:
        replace(libraries, "grpc")
    if "google-auth" in packages:
        pyjwt.use_host_signatures(libraries, "google.auth.crypt")
        redirect_removed_modules(libraries)
        remove_generated_docstrings(libraries)

    # These descriptions wouldn't fit into a component. libraries/google_clients.py reads the compressed ones.
    for path in list(libraries.glob("googleapiclient/discovery_cache/documents/*.json")):
        text = DESCRIPTION.sub(b'"description": ""', path.read_bytes())
        path.with_suffix(".json.gz").write_bytes(gzip.compress(text, compresslevel=6, mtime=0))
        path.unlink()


def redirect_removed_modules(libraries: Path):
    """Lets older releases import our replacements. No other library sees those."""
    shutil.copytree(OVERLAY / "google", libraries / "google", dirs_exist_ok=True)
    for path in libraries.glob("google*/**/*.py"):
        code = original = path.read_bytes()
        for statement, replacement in REMOVED_IMPORTS.items():
            code = code.replace(b"\n" + statement, b"\n" + replacement)
        if code != original:
            path.write_bytes(code)


def remove_generated_docstrings(libraries: Path):
    """They are a large part of a generated client. Line numbers stay the same."""
    for pattern in ("google/**/services/**/*.py", "google/**/types/*.py"):
        for path in libraries.glob(pattern):
            path.write_bytes(DOCSTRING.sub(lambda it: it[1] + b'""' + b"\n" * it[2].count(b"\n"), path.read_bytes()))


def add_framework(libraries: Path):
    replace(libraries, "functions_framework")
    # Functions import these modules of the framework for their type hints.
    for name in ("functions", "functions_v1"):
        folder = libraries / "google/cloud" / name
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "context.py").write_text("from pumphouse_runtime.triggers.cloud_run import Context\n")


def replace(libraries: Path, name: str):
    remove(libraries / name)
    shutil.copytree(OVERLAY / name, libraries / name)
