"""Adapts other people's libraries to the sandbox. Each library has a folder here, which we find by listing this one.

    NAME/__init__.py   `LIBRARY = Library(…)`: its tested versions, the list of its patches, and other facts. This is
                       the only required file.
    NAME/install.py    `STEPS = Steps(…)`: changes its files. Runs on the build machine, and imports from `build`.
    NAME/patches.py    the functions of its patches, and perhaps `HOOKS = Hooks(…)`. Runs in the component, and imports
                       from `...engine` and `...platform`.
    NAME/overlay/      files that install.py copies among the installed packages
    NAME/*_test.py     tests in plain Python. tests/libraries, at the repository's root, tests it in a handler.

dotenv/ is a short example. The program `pumphouse` embeds only the source files of these folders: see
host/build/build.rs.

Every build and every snapshot loads all folders, whether or not the handler uses their library. So these files must not
import the library at their top, and a step or hook must do nothing if its library is absent.
"""

import importlib
import os
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass, field


@dataclass
class RustModule:
    """A native module that maturin builds. build/compiled.py compiles it for WebAssembly.

    Before you add one, check whether its import draws random numbers: the build imports it once for all instances, so
    they would all have the same numbers. The modules that we list today use random numbers only to seed their hash
    tables.
    """

    module: str
    #: The first release that supports our version of Python.
    min_version: str
    #: Completes the advice "require …" for a release that is too old.
    requirement: str
    has_c_code: bool = False


@dataclass
class Patch:
    """A change to a package. It *fits* if the package has one of `modules`, and their code has all texts of `find`.

    If a needed patch doesn't fit, the build fails, and names the tested version. If the needed patches fit a version
    that is newer than the tested one, the build prints a note. See build/patch_check.py.
    """

    #: The name of a function in patches.py. It gets each of the modules right after that module's code has run.
    function: str
    #: List several if the code has moved between versions. `*` stands for any text.
    modules: Sequence[str]
    _: KW_ONLY
    #: Pieces of code that the function replaces or relies on, such as "def submit(". The build searches `modules` and
    #: their submodules for each, and ignores comment lines.
    find: Sequence[str] = ()
    #: Whether install.py calls the function instead, to change the modules' files.
    is_in_install: bool = False
    #: Whether the package also works without the patch, or fails with a clear error. The build doesn't check it then.
    is_optional: bool = False
    #: The patch is needed only from this version on, or only before it. It still runs in other versions.
    needed_from: str | None = None
    needed_before: str | None = None


@dataclass(kw_only=True)
class Library:
    """Facts about one library, which the build and the runtime read.

    A *package* is a name on PyPI, in lowercase and with hyphens. A *module* is a name in an import statement. The
    *snapshot* is the interpreter's memory after the build has imported the libraries. Every instance starts from it.
    """

    #: For each package, the newest version that we have tested. A package with a needed patch must have one.
    tested: dict[str, str] = field(default_factory=dict)
    #: For each package, its patches.
    patches: dict[str, list[Patch]] = field(default_factory=dict)

    # Advice

    #: Top-level modules that can be imported, but can't work. The build's error is the module's name and then this
    #: text.
    refused: dict[str, str] = field(default_factory=dict)
    #: Parts of a refused module that do work.
    allowed_modules: Sequence[str] = ()
    #: For a package that can't work without its native code, what to use instead.
    native_advice: dict[str, str] = field(default_factory=dict)
    #: For a module that a handler doesn't find, what to do instead of installing it.
    missing_advice: dict[str, str] = field(default_factory=dict)

    # Installation

    #: Packages that the build doesn't install, even if the project lists them.
    excluded_packages: Sequence[str] = ()
    #: Folders of a project that are a copy of the library, although no installer has listed their files.
    copied_folders: Sequence[str] = ()
    #: Patterns for installed files that no handler needs.
    unneeded_files: Sequence[str] = ()
    #: For a package, the native module that the build compiles.
    rust_modules: dict[str, RustModule] = field(default_factory=dict)

    # The snapshot

    #: Top-level modules that contain many large libraries. The snapshot gets each of the handler's imports from them,
    #: including those in functions.
    large_namespaces: Sequence[str] = ()
    #: For a module, the import statements that it runs only when it first needs them. The snapshot gets those too.
    late_imports: dict[str, list[str]] = field(default_factory=dict)
    #: Modules that read the clock or random numbers at import, but whose result all instances may share. If any other
    #: module reads them at import, each instance must import that module's library again.
    harmless_modules: Sequence[str] = ()
    #: Variables that the library reads at import, each with the value that has the same effect as leaving it unset. An
    #: instance with that value can still use the snapshot's copy of the library.
    variable_defaults: dict[str, str] = field(default_factory=dict)

    # Sockets

    #: Modules whose sockets use `grants.http` instead of `grants.tcp`. A part of the module's name is enough.
    http_clients: Sequence[str] = ()


@dataclass(kw_only=True)
class Steps:
    """Functions that a library adds to the build, which calls them in this order. `code` is build/sources.py's
    `Code`.
    """

    #: `(node) -> names`: searches each syntax node of the handler's code. `Hooks.preload` gets the names.
    find_names: Callable | None = None
    #: `(code) -> requirements`: returns packages to install although the project may not list them.
    provide: Callable | None = None
    #: `(lines, code, copies) -> (lines, copies)`: changes the pinned requirements, and the files that the build takes
    #: from packages in the project's folder.
    replace: Callable | None = None
    #: `(folder, code)`: changes the installed files.
    prepare: Callable | None = None


@dataclass(kw_only=True)
class Hooks:
    """Functions that a library adds to the runtime. engine/hooks.py collects them."""

    # During the build

    #: `()`: runs before the snapshot imports any library.
    install: Callable | None = None
    #: `(caller) -> bool`: whether instances may share the time that this code object reads at import.
    may_read_clock: Callable | None = None
    #: `(names)`: loads more into the snapshot, after the imports. The names are those from `Steps.find_names`.
    preload: Callable | None = None

    # In an instance

    #: `()`: runs when an instance starts, before it imports the handler.
    resume: Callable | None = None
    #: `()`: runs in the `except` block if importing the handler has failed.
    on_failed_import: Callable | None = None
    #: `()`: runs if the handler's function is a `handle(message)`, and not written for another platform.
    on_plain_handler: Callable | None = None
    #: `(answer, function, messages) -> outcomes`: surrounds every call, and must run `answer(function, messages)`.
    wrap_call: Callable | None = None
    #: `(function, event, context) -> result`: surrounds a Lambda function, and must run `function(event, context)`.
    wrap_lambda: Callable | None = None
    #: `(error) -> error or None`: returns the first error in the library's own kind of exception group.
    unwrap_error: Callable | None = None
    #: `(error) -> text or None`: returns advice for an exception that has ended the call.
    advise: Callable | None = None


FOLDER = os.path.dirname(__file__)
NAMES = sorted(name for name in os.listdir(FOLDER) if name[0].isalpha() and os.path.isdir(f"{FOLDER}/{name}"))


def load(module: str) -> dict:
    """Imports this module from each folder that has it. Returns it by the folder's name."""
    names = [name for name in NAMES if os.path.exists(f"{FOLDER}/{name}/{module}.py")]
    return {name: importlib.import_module(f".{name}.{module}", __name__) for name in names}


BY_NAME: dict[str, Library] = {name: importlib.import_module(f".{name}", __name__).LIBRARY for name in NAMES}
ALL_LIBRARIES = list(BY_NAME.values())
