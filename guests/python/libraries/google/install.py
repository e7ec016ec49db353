"""Changes the files of Google's clients."""

import re
import shutil
from pathlib import Path

from build.sources import Code
from build.unused import installed_packages

from .. import Steps
from ..cryptography.redirect import use_host_signatures

OVERLAY = Path(__file__).parent / "overlay"

REMOVED_IMPORTS = {
    b"import cgi": b"import google._removed as cgi",
    b"import pkg_resources": b"import google._removed as pkg_resources",
    b"from distutils import util": b"import google._removed as util",
    b"from pkg_resources import": b"from google._removed import",
}

#: Matches a docstring of the generated code: a raw string that is the first statement of a block.
DOCSTRING = re.compile(rb'(:\n +)r"""((?:[^"]|"(?!""))*)"""(?=\n)')


def provide(code: Code) -> set[str]:
    """Older clients import six without listing it, because google-auth used to install it."""
    return {"six"} if any(it.package == "google" for it in code.imports) else set()


def prepare(libraries: Path, _code: Code):
    if "google-auth" in installed_packages(libraries):
        use_host_signatures(libraries, "google.auth.crypt")
        redirect_removed_modules(libraries)
        remove_generated_docstrings(libraries)


def redirect_removed_modules(libraries: Path):
    """Makes Google's older releases import google/_removed.py in place of standard modules that no longer exist."""
    shutil.copytree(OVERLAY / "google", libraries / "google", dirs_exist_ok=True)
    for path in libraries.glob("google*/**/*.py"):
        code = original = path.read_bytes()
        for statement, replacement in REMOVED_IMPORTS.items():
            code = code.replace(b"\n" + statement, b"\n" + replacement)
        if code != original:
            path.write_bytes(code)


def remove_generated_docstrings(libraries: Path):
    """Empties the docstrings, which are a large part of a generated client. Line numbers stay the same."""
    for pattern in ("google/**/services/**/*.py", "google/**/types/*.py"):
        for path in libraries.glob(pattern):
            path.write_bytes(DOCSTRING.sub(lambda it: it[1] + b'""' + b"\n" * it[2].count(b"\n"), path.read_bytes()))


STEPS = Steps(provide=provide, prepare=prepare)
