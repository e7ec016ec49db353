import shutil
from pathlib import Path

from build import remove
from build.sources import Code
from build.unused import installed_packages

from .. import Steps

OVERLAY = Path(__file__).parent / "overlay"


def prepare(libraries: Path, _code: Code):
    if "grpcio" in installed_packages(libraries):
        remove(libraries / "grpc")
        shutil.copytree(OVERLAY / "grpc", libraries / "grpc")


STEPS = Steps(prepare=prepare)
