"""Builds a project in Python for `pumphouse build`: python3 build.py PROJECT WORK TOOLS [ENTRY]

WORK is the project's folder for intermediate results, and TOOLS a folder that all projects share. ENTRY names the
handler's function, as in `app.handler`. For a Cloud Run function, it is only the function's name.

The command and this script talk through files in WORK:

    own-files.txt   from the command: the project's files that it is going to bundle
    left-out.txt    from us: the files of that list that the command must not bundle
    component.wasm  from us: the interpreter, with the libraries already imported
    files/          from us: more files to bundle, such as the libraries

The package build/ has the steps, and sdk/ is what a handler imports. engine/, platform/ and triggers/ run inside the
component. libraries/ has code for both the build and the component.

platform/ must not get an __init__.py: it would hide Python's module `platform` from this script.
"""

import json
import signal
import sys
from pathlib import Path

# Before the import below, which would fail with a confusing error in an older Python.
if sys.version_info < (3, 10):  # noqa: UP036
    sys.exit(f"error: the build needs Python 3.10 or later, but python3 is {sys.version.split()[0]}")
sys.dont_write_bytecode = True

from build import BuildError, dependencies, refusals, snapshot, sources, tools, vendored  # noqa: E402


def build(project: Path, work: Path, tools_folder: Path, entry: str | None):
    copies = vendored.find(project)
    own_files = (work / "own-files.txt").read_text(encoding="utf-8").splitlines()
    code = sources.scan(project, entry, copies, own_files, tools_folder)
    refusals.check(code.imports)
    installed_tools = tools.install(tools_folder)

    files = work / "files"
    files.mkdir(exist_ok=True)
    installed = dependencies.install(project, work, installed_tools, code, copies)
    sources.check_left_out(code, project, installed.folder)
    snapshot.make(work, installed_tools, code, installed)

    entry_file = {
        "module": code.module,
        "function": code.function,
        "signature_type": code.signature_type,
        "own_modules": sorted(code.own_modules),
    }
    # Libraries such as dynaconf look for settings next to the first file on the call stack. That file is in the
    # runtime's folder `engine`, so the folder must exist in an instance, although its code is already in memory.
    (files / "1/pumphouse_runtime/engine").mkdir(parents=True, exist_ok=True)
    (files / "1/pumphouse_runtime/engine/.keep").touch()
    (files / ".entry.json").write_text(json.dumps(entry_file))

    # The project's copy of the package `pumphouse` is only for its tests and its editor.
    sdk_copy = [path for path in own_files if path.startswith("pumphouse/") and path.endswith(".py")]
    (work / "left-out.txt").write_text("\n".join([*copies, *sdk_copy]), encoding="utf-8")


if __name__ == "__main__":
    # Lets Ctrl-C end the build immediately. Python's own signal handler would wait for componentize-py to return.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    project, work, tools_folder = map(Path, sys.argv[1:4])
    try:
        build(project, work, tools_folder, sys.argv[4] if len(sys.argv) > 4 else None)
    except (BuildError, OSError) as error:
        sys.exit(f"error: {error}")
