import shutil
from pathlib import Path

from build.sources import Code
from build.unused import installed_packages

from .. import Steps

OVERLAY = Path(__file__).parent / "overlay/cryptography"


def prepare(libraries: Path, _code: Code):
    if "cryptography" in installed_packages(libraries):
        shutil.copytree(OVERLAY, libraries / "cryptography", dirs_exist_ok=True)


STEPS = Steps(prepare=prepare)
