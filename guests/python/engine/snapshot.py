"""Prepares the *snapshot*: the interpreter's memory after the build has imported the handler's libraries.

`prepare` runs just before the snapshot is taken, and `resume` runs in each instance that starts from it.
"""

import importlib
import json
import logging
import sys
import tempfile
import time
import traceback

import pumphouse

from ..libraries import ALL_LIBRARIES
from ..platform import crypto, modes, sockets, system, threads, tls
from . import BUILD, LIBRARIES, bytecode, calls, event_loop, handles, hooks, host, imports, recorder, sharing, unusable

#: Modules that the standard library imports only when it first needs them. We import them into the snapshot, or every
#: instance would load them from files.
LATE_IMPORTS = ["_strptime", "encodings.ascii", "encodings.idna", "encodings.latin_1", "encodings.utf_8_sig"]

#: Libraries have such late imports too. Each pair is a library's module, and the import statements that it runs late.
LATE_LIBRARY_IMPORTS = [pair for library in ALL_LIBRARIES for pair in library.late_imports.items()]
LARGE_NAMESPACES = [module for library in ALL_LIBRARIES for module in library.large_namespaces]


def prepare():
    """Imports the libraries that ../build/snapshot.py asks for, and reports those that fail."""
    with open(f"{BUILD}/request.json") as file:
        request = json.load(file)

    # An instance doesn't have the runtime's folder, so `import pumphouse.sql` would fail there. ../build/sql.py
    # copies that package to the libraries' folder, and this makes Python look for it there.
    pumphouse.__path__ = [f"{LIBRARIES}/pumphouse"]

    install_stand_ins(request["native_modules"])
    if request["needs_standard_library"]:
        bytecode.export_standard_library(f"{BUILD}/python")

    with recorder.recording(), calls.watching():
        # Compiling the large files of namespaces such as `google` takes much memory, and WebAssembly's memory never
        # shrinks. If we compile first, the imports reuse that memory.
        for name in LARGE_NAMESPACES:
            bytecode.compile_libraries(f"{LIBRARIES}/{name}")
        for name in LATE_IMPORTS:
            importlib.import_module(name)
        results = {it: try_import(it, is_required=it in request["required"]) for it in request["imports"]}
        failures = {statement: failure for statement, failure in results.items() if failure}
        for statement in [it for module, late in LATE_LIBRARY_IMPORTS if module in sys.modules for it in late]:
            try_import(statement)

        has_failed = any(failures[statement]["is_final"] for statement in failures.keys() & request["required"])
        deferred = {library: sorted(names) for library, names in unusable.deferred.items()}
        with open(f"{BUILD}/report.json", "w") as file:
            json.dump({"failures": failures, "has_failed": has_failed, "deferred": deferred}, file)
        if has_failed:
            # Ends componentize-py. The remaining steps are slow, and would only delay the errors.
            raise ImportError("see report.json")

        bytecode.compile_libraries(LIBRARIES)
        hooks.preload(request["preload_names"])

    imports.set_aside()
    # An instance's files are read-only.
    sys.dont_write_bytecode = True
    # Python has cached the listings of the build's folders. In an instance, those folders have other contents.
    sys.path_importer_cache.clear()

    sharing.share()
    # Must come last: it replaces `weakref.finalize`, and no library may get the replacement.
    handles.install()


def install_stand_ins(native_modules: dict[str, str]):
    sys.modules["ssl"] = tls
    # Otherwise printing a string that isn't valid Unicode would raise.
    sys.stdout.reconfigure(errors="backslashreplace")
    # Otherwise `gettempdir` would search for a folder by writing test files, and the build has no /tmp.
    tempfile.tempdir = "/tmp"
    # `expanduser` tries to import `pwd`, which doesn't exist here. An entry of None makes that import fail
    # immediately, without a search through the files.
    sys.modules["pwd"] = None

    imports.native_modules.update(native_modules)
    sys.meta_path.insert(0, imports.Finder(hooks.find_patch))
    for module in (crypto, event_loop, host, modes, sockets, system, threads, unusable):
        module.install()
    hooks.run(hooks.install)


def try_import(statement: str, is_required: bool = False) -> dict | None:
    """Runs an import statement. Returns None, or the failure's `text` and `is_final`.

    `is_final` means that the import would fail in an instance too. Other failures may happen only during the build,
    for example because an environment variable isn't set yet.
    """
    imports.missed_modules.clear()
    try:
        # The handler may rely on an optional import failing. But if the library imports a module that can't work here,
        # unusable.py gives it a placeholder, and the import succeeds. unusable.py doesn't do that inside a `try`, so we
        # add one.
        exec(statement if is_required else f"try: {statement}\nexcept ImportError: raise", {})
        return None
    except BaseException as error:
        text = unusable.explain(error, imports.missed_modules) or imports.explain_native(error)
        is_final = text is not None or isinstance(error, (ImportError, SyntaxError))

        package = statement.split()[1].partition(".")[0]
        # Forget the submodules that loaded before the package failed. An instance may import the package successfully,
        # but Python wouldn't attach submodules that are already in `sys.modules` to the new package.
        if package not in sys.modules:
            for name in [name for name in sys.modules if name.startswith(f"{package}.")]:
                del sys.modules[name]

        if not is_final:
            imports.packages[package].depends_on_instance = True
        return {"text": text or describe(error), "is_final": is_final}


def describe(error: BaseException) -> str:
    places = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    places = [f"{path.removeprefix(f'{LIBRARIES}/')}:{line}" for path, line in places if path.startswith(LIBRARIES)]
    where = f" ({places[-1]})" if places else ""

    if isinstance(error, ModuleNotFoundError):
        return f"there is no module {error.name}{where}; {imports.advise_on_missing(error.name)}"
    first_line = str(error).strip().partition("\n")[0]
    return f"{type(error).__name__}: {first_line}{where}"


def resume():
    """Corrects what an instance must not inherit. componentize-py has already filled `os.environ` and seeded `random`."""
    # A log record's `relativeCreated` would count from the build.
    logging._startTime = time.time_ns()
    # The host passes no arguments, but argparse fails without the program's name.
    sys.argv[:] = ["handler"]
    handles.resume()
    system.resume()
    hooks.run(hooks.resume)
    # Otherwise the libraries' own random generators would produce the same numbers in every instance.
    for generator in recorder.generators:
        generator.seed()
