"""Makes the component's code: the interpreter, with the libraries already imported.

The tool componentize-py runs the imports, and stores the interpreter's memory in the component. That is the *snapshot*.
"""

import json
import shutil
import sys
from dataclasses import replace
from pathlib import Path

from libraries import ALL_LIBRARIES

from . import SDK, BuildError, digest, immortal, lock, read_state, remove, repairs, say, sdk_digest
from .dependencies import Libraries
from .sources import Code, Import

#: In a component, these folders are parts of the package `pumphouse_runtime`. As top-level packages, they would collide
#: with Python's `platform`, and with modules of the handler.
RUNTIME_FOLDERS = ["engine", "libraries", "platform", "triggers"]

#: Top-level modules, such as `google`, whose imports go into the snapshot even if they are inside a function.
LARGE_NAMESPACES = {module for library in ALL_LIBRARIES for module in library.large_namespaces}


def make(work: Path, tools: Path, code: Code, libraries: Libraries):
    """Writes component.wasm, unless the last one still fits.

    A snapshot is slow to make, so we reuse it until our own code, the installed libraries or the set of packages that
    the handler imports changes. If the handler just imports another module of the same package, instances load that
    module from its file.
    """
    component, state_file = work / "component.wasm", work / "snapshot.json"
    # The standard library's bytecode. The first build writes it, and all projects share it. bytecode.py decides its
    # contents, so the name has that file's digest. Otherwise a new release would reuse an outdated folder.
    standard_library = tools / f"standard-library-{digest((SDK / 'engine/bytecode.py').read_bytes())[:12]}"

    imports = [it for it in code.imports if it.is_early]
    late_imports = [it for it in code.imports if not it.is_early and it.package in LARGE_NAMESPACES]
    imports += [replace(it, is_optional=True) for it in late_imports]
    packages = sorted({it.package for it in imports} - set(sys.stdlib_module_names) - {"pumphouse"})
    # A namespace such as `google` contains many libraries, and its name doesn't say which of them the handler imports.
    # So the digest gets the whole statements.
    packages += sorted({it.statement for it in imports if it.package in LARGE_NAMESPACES})
    inputs = digest(sdk_digest(), libraries.version, packages)

    state = read_state(state_file)
    if state.get("inputs") != inputs or not component.exists() or not standard_library.exists():
        say("importing the libraries into a snapshot; changes to your own code won't need this step")
        remove(state_file)
        request = {
            # Required imports come first, so that a failed optional one can't leave a library half loaded for them.
            "imports": list(dict.fromkeys(it.statement for it in sorted(imports, key=lambda it: it.is_optional))),
            "required": [it.statement for it in imports if not it.is_optional],
            "preload_names": {library: sorted(names) for library, names in code.preload_names.items()},
            "native_modules": libraries.native_modules,
            "needs_standard_library": not standard_library.exists(),
        }
        report = componentize(request, work, tools, libraries.folder, standard_library)
        failures = report["failures"]
        for library, names in report["deferred"].items():
            say(f"warning: {library} imports {', '.join(names)}, which a handler can't use; some features will fail")

        # A snapshot that fails this check is incomplete, so the next build must not keep it.
        check(imports, failures)
        state_file.write_text(json.dumps({"inputs": inputs, "failures": failures}))
    else:
        check(imports, state["failures"])

    remove(work / "files/python")
    (work / "files/python").symlink_to(standard_library)


def componentize(request: dict, work: Path, tools: Path, libraries: Path, standard_library: Path) -> dict:
    """Runs engine/snapshot.py in the component's interpreter, and returns its report."""
    shared = work / "shared"
    remove(shared)
    shared.mkdir()
    (shared / "request.json").write_text(json.dumps(request))
    immortal.write(shared)
    runtime = work / "runtime"
    copy_runtime(runtime)

    # We call componentize-py as a library, because its command would add this machine's packages. This way, the
    # interpreter sees only the folders of `python_path`, as /0, /1 and /2, and none of our environment variables.
    sys.path.insert(0, str(tools))
    import componentize_py

    try:
        componentize_py.componentize(
            wit_path=[SDK / "wit"],
            worlds=["python"],
            features=[],
            all_features=False,
            world_module=None,
            python_path=[str(libraries), str(runtime), str(shared)],
            module_worlds=[],
            app_name="pumphouse_runtime.engine.app",
            output_path=work / "component.wasm",
            stub_wasi=False,
            import_interface_names=[],
            export_interface_names=[],
            full_names=False,
            intersect_world=None,
        )
    except AssertionError as error:
        if not read_state(shared / "report.json").get("has_failed"):
            raise BuildError(f"the interpreter crashed while it imported the libraries:\n{error}") from None
    else:
        repairs.apply(work / "component.wasm")

    if request["needs_standard_library"]:
        move_atomically(shared / "python", standard_library)
    return json.loads((shared / "report.json").read_text())


def copy_runtime(folder: Path):
    """Writes the packages `pumphouse` and `pumphouse_runtime`."""
    remove(folder)
    shutil.copytree(SDK / "sdk", folder)
    for name in RUNTIME_FOLDERS:
        shutil.copytree(SDK / name, folder / "pumphouse_runtime" / name)
    (folder / "pumphouse_runtime/__init__.py").touch()


def move_atomically(source: Path, destination: Path):
    """Moves a folder so that concurrent builds see all of it or nothing. Between disks, moving alone isn't atomic."""
    with lock(destination.with_suffix(".lock")):
        if not destination.exists():
            partial = destination.with_suffix(".partial")
            remove(partial)
            shutil.move(source, partial)
            partial.rename(destination)


def check(imports: list[Import], failures: dict):
    """Reports why required imports have failed. Each package appears once for each reason, with its first import.

    A failure is an error if it `is_final`, which means that an instance would fail too. Otherwise it is a warning.
    """
    errors, warnings = {}, {}
    for it in imports:
        if (failure := failures.get(it.statement)) and not it.is_optional:
            lines = errors if failure["is_final"] else warnings
            lines.setdefault((it.package, failure["text"]), f"{it.place}: `{it.statement}` fails: {failure['text']}")

    if errors:
        raise BuildError("\nerror: ".join(errors.values()))
    for line in warnings.values():
        say(f"warning: {line}; every instance will try it again, with the handler's environment")
