from pathlib import Path

from build.sources import Code
from build.unused import installed_packages

from .. import Steps
from ..cryptography.redirect import use_host_signatures


def prepare(libraries: Path, _code: Code):
    if "pyjwt" in installed_packages(libraries):
        use_host_signatures(libraries, "jwt")


STEPS = Steps(prepare=prepare)
