import re
import shutil
from pathlib import Path

from build.sources import Code

from .. import Steps


def prepare(libraries: Path, _code: Code):
    package = libraries / "confluent_kafka"
    if package.is_dir():
        shutil.copy(Path(__file__).parent / "overlay/cimpl.py", package)
        remove_oauth(package)


def remove_oauth(package: Path):
    """Removes the Schema Registry client's import of authlib, which needs the native code of cryptography."""
    for file in package.glob("schema_registry/**/schema_registry_client.py"):
        code = file.read_text(encoding="utf-8")
        pattern = r"from authlib\S* import (\w*OAuth2Client)"
        file.write_text(re.sub(pattern, r"from confluent_kafka.cimpl import NoOAuth as \1", code), encoding="utf-8")


STEPS = Steps(prepare=prepare)
