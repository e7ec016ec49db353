import shutil
from pathlib import Path

from build import remove
from build.sources import Code

from .. import Steps

OVERLAY = Path(__file__).parent / "overlay"

#: Google installs the Functions Framework for every function, so functions import its dependencies without listing them.
FRAMEWORK_DEPENDENCIES = {"click", "flask", "itsdangerous", "jinja2", "markupsafe", "werkzeug"}


def needs_framework(code: Code) -> bool:
    return any(it.package == "functions_framework" for it in code.imports)


def provide(code: Code) -> set[str]:
    if not needs_framework(code):
        return set()
    return {"cloudevents<2"} | (FRAMEWORK_DEPENDENCIES & {it.package for it in code.imports})


def prepare(libraries: Path, code: Code):
    if not needs_framework(code):
        return
    remove(libraries / "functions_framework")
    shutil.copytree(OVERLAY / "functions_framework", libraries / "functions_framework")

    # Functions import these modules of the framework for their type hints.
    for name in ("functions", "functions_v1"):
        folder = libraries / "google/cloud" / name
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "context.py").write_text("from pumphouse_runtime.triggers.cloud_run import Context\n")


STEPS = Steps(provide=provide, prepare=prepare)
