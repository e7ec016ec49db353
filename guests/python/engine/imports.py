"""Decides where a library comes from: the snapshot, or its files.

The build imports the libraries, and stores the interpreter's memory as a *snapshot*, from which every instance starts.
Using the snapshot's copy of a library is fast, but that copy may be wrong. A library with
`REGION = os.getenv("AWS_REGION")` at its top has stored None during the build. One that has drawn a random ID would
have the same ID in all instances.

So the build records what each library uses (recorder.py, calls.py), and `set_aside` then moves all libraries out of
`sys.modules`. When the handler imports one, Python asks our `Finder`. If importing the library's files would give the
same result, the finder puts the saved modules back. Otherwise, Python imports the files as usual.
"""

import copy
import itertools
import os
import sys
from collections import defaultdict
from dataclasses import dataclass, field
from importlib.machinery import PathFinder

from ..libraries import ALL_LIBRARIES
from . import LIBRARIES, STANDARD_LIBRARY

#: Limits how far `explain_native` follows an exception's causes, because they can form a cycle.
MAX_CAUSES = 10

DEFAULTS = {name: value for library in ALL_LIBRARIES for name, value in library.variable_defaults.items()}
HARMLESS_MODULES = {module for library in ALL_LIBRARIES for module in library.harmless_modules}

#: Modules that older versions of Python had. No package has their name.
REMOVED_MODULES = {"cgi", "distutils", "imp"}


@dataclass
class Package:
    """What a top-level package did while the build imported it."""

    #: The package and its submodules by their full names, as `set_aside` has saved them.
    modules: dict = field(default_factory=dict)
    #: The packages that it imported.
    dependencies: set[str] = field(default_factory=set)
    #: The environment variables that it read. During the build, none of them was set.
    variables: set[str] = field(default_factory=set)
    #: The paths that it looked at, outside the libraries. During the build, the project's files didn't exist.
    paths: set[str] = field(default_factory=set)
    #: Whether it used something that differs between instances, such as random numbers or the time.
    depends_on_instance: bool = False


packages: dict[str, Package] = defaultdict(Package)

#: The modules that the build has removed because they are native code, each with an explanation.
native_modules: dict[str, str] = {}
#: The removed modules that code has tried to import, oldest first. That isn't always an error: many libraries fall back
#: to pure Python.
missed_modules: list[str] = []


class Finder:
    """The first item of `sys.meta_path`. Python asks it about every module that isn't in `sys.modules`."""

    def __init__(self, find_patch):
        #: For a module's name, returns the function that changes the module after its code has run, or None.
        self.find_patch = find_patch

    def find_spec(self, name, path=None, target=None):
        """Returns how to load the module, or None to leave it to Python."""
        # `target` is set by `importlib.reload`, which must run the files again.
        saved = packages[name].modules.get(name) if name in packages and target is None else None
        if saved and can_use_snapshot(name):
            # Python creates an empty module for the loader to fill. We ignore that and replace it in `sys.modules`,
            # from where `import` takes its result.
            spec = copy.copy(saved.__spec__)
            spec.loader = Loader(spec.loader, lambda _module: restore(name))
            return spec
        patch = self.find_patch(name)
        if not patch and name not in native_modules:
            return None

        spec = PathFinder.find_spec(name, path)
        if spec is None and name in native_modules:
            missed_modules.append(name)
        if spec and patch:
            loader = spec.loader
            spec.loader = Loader(loader, lambda module: (loader.exec_module(module), patch(module)))
        return spec


class Loader:
    """Behaves like the original loader, except for `exec_module`, the step that runs a module's code."""

    def __init__(self, original, exec_module):
        self._original = original
        self.exec_module = exec_module

    def __getattr__(self, name):
        return getattr(self._original, name)


def with_dependencies(name: str) -> set[str]:
    names, unvisited = set(), {name}
    while unvisited:
        names |= unvisited
        unvisited = {dependency for name in unvisited for dependency in packages[name].dependencies} - names
    return names


def can_use_snapshot(name: str) -> bool:
    """Whether importing the library's files now would give what the snapshot has."""
    for member in with_dependencies(name):
        package = packages[member]
        saved = package.modules.get(member)
        # This instance has already imported `member` from its files. The saved modules refer to the snapshot's copy of
        # `member`, so two copies would be in use.
        if saved and sys.modules.get(member, saved) is not saved:
            return False
        # The project has a module of this name, which the library would import instead.
        if member not in sys.modules and member not in sys.stdlib_module_names and is_in_project(member):
            return False
        if package.depends_on_instance or any(map(is_changed, package.variables)):
            return False
        # After `chdir`, the library might also build other paths than it did during the build.
        if package.paths and (os.getcwd() != "/" or any(map(os.path.exists, package.paths))):
            return False
    return True


def is_changed(variable: str) -> bool:
    """Whether the instance sets this variable, which was unset during the build.

    A value from `DEFAULTS` doesn't count, because its library behaves as if the variable were unset.
    """
    return variable in os.environ and os.environ[variable] != DEFAULTS.get(variable)


def is_in_project(name: str) -> bool:
    """Whether the project has a module of this name. It would hide a library, but the snapshot was made without it."""
    folders = itertools.takewhile(lambda folder: folder != STANDARD_LIBRARY, sys.path)
    spec = PathFinder.find_spec(name, list(folders))
    # A folder without `__init__.py` has no origin, and doesn't hide a library.
    return spec is not None and spec.origin is not None


def restore(name: str):
    """Puts a library's saved modules back into `sys.modules`, with those of its dependencies."""
    for member in with_dependencies(name):
        # `name` is already in `sys.modules`, but only as the empty module that Python has created for this import.
        if member == name or member not in sys.modules:
            sys.modules.update(packages[member].modules)


def set_aside():
    """Moves all libraries out of `sys.modules`."""
    libraries = {name for name, module in sys.modules.items() if "." not in name and is_library(module)}
    for name in list(sys.modules):
        if (top := name.partition(".")[0]) in libraries:
            packages[top].modules[name] = sys.modules.pop(name)


def is_library(module) -> bool:
    spec = getattr(module, "__spec__", None)
    places = [spec.origin or "", *(spec.submodule_search_locations or [])] if spec else []
    return any(place.startswith(f"{LIBRARIES}/") for place in places)


def running_packages() -> list[Package]:
    """Returns the libraries to blame when code reads a variable, the time or a random number during the build.

    They are the libraries on the call stack, from this frame up to the top-level code of the module that is being
    imported. If `a` calls `b.region()` while it is imported, and that reads a variable, either may store the result.
    """
    running, frame = [], sys._getframe()
    while frame:
        is_in_library = frame.f_code.co_filename.startswith(f"{LIBRARIES}/")
        if is_in_library:
            running.append(packages[frame.f_globals.get("__name__", "").partition(".")[0]])
        # Python names a module's top-level code `<module>`. We skip code from `exec`, which is also named `<module>`,
        # but has the file name `<string>`.
        if frame.f_code.co_name == "<module>" and not frame.f_code.co_filename.startswith("<"):
            # We record nothing if the module belongs to the standard library or to this runtime. The standard library
            # reads only Python's own variables, and the runtime doesn't keep the results of its calls.
            return running if is_in_library else []
        frame = frame.f_back
    return []


def depend_on_instance():
    """Notes that the running libraries have used something that differs between instances."""
    frame = sys._getframe()
    while frame and not frame.f_code.co_filename.startswith(f"{LIBRARIES}/"):
        frame = frame.f_back
    if frame and frame.f_globals.get("__name__") in HARMLESS_MODULES:
        return
    for package in running_packages():
        package.depends_on_instance = True


def advise_on_missing(module: str | None) -> str:
    if module in REMOVED_MODULES:
        return "Python has removed it; upgrade the package that imports it, or replace the import"
    return "add its package to requirements.txt"


def explain_native(error: BaseException | None) -> str | None:
    """Returns the explanation for a removed module, if that caused the error."""
    for _ in range(MAX_CAUSES):
        if isinstance(error, ImportError):
            # If `from package import native` fails, `name` is the package, and `name_from` is the missing module.
            for name in (error.name, f"{error.name}.{error.name_from}"):
                if name in native_modules:
                    return native_modules[name]
        error = error and (error.__cause__ or error.__context__)
    return None
