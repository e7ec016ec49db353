"""Decides where a library comes from: the snapshot, or its files.

The snapshot's libraries wait outside of `sys.modules`. When the handler imports one, it gets the waiting modules only
if importing the files would give the same result.
"""

import copy
import itertools
import os
import sys
from collections import defaultdict
from dataclasses import dataclass, field
from importlib.machinery import PathFinder

from . import LIBRARIES, STANDARD_LIBRARY

MAX_CAUSES = 10


@dataclass
class Package:
    """What a top-level package did while the build imported it."""

    modules: dict = field(default_factory=dict)
    #: The packages that it imported.
    dependencies: set[str] = field(default_factory=set)
    #: The environment variables that it read. None of them was set.
    variables: set[str] = field(default_factory=set)
    #: Whether it used something that differs between instances, such as random numbers or the time.
    depends_on_instance: bool = False


packages: dict[str, Package] = defaultdict(Package)

#: The modules that the build has removed because they are native code, each with an explanation.
native_modules: dict[str, str] = {}
#: Those that somebody has tried to import, in that order. Many libraries can do without them.
missed_modules: list[str] = []


class Finder:
    def __init__(self, patches: dict):
        self.patches = patches

    def find_spec(self, name, path=None, target=None):
        saved = packages[name].modules.get(name) if name in packages and target is None else None
        if saved and is_current(name):
            spec = copy.copy(saved.__spec__)
            spec.loader = Loader(spec.loader, lambda _module: restore(name))
            return spec
        if name not in self.patches and name not in native_modules:
            return None

        spec = PathFinder.find_spec(name, path)
        if spec is None and name in native_modules:
            missed_modules.append(name)
        if spec and name in self.patches:
            loader, patch = spec.loader, self.patches[name]
            spec.loader = Loader(loader, lambda module: (loader.exec_module(module), patch(module)))
        return spec


class Loader:
    """A loader with another `exec_module`."""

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


def is_current(name: str) -> bool:
    """Whether importing the library's files now would give what the snapshot has."""
    for member in with_dependencies(name):
        package = packages[member]
        saved = package.modules.get(member)
        if saved and sys.modules.get(member, saved) is not saved:
            return False
        if member not in sys.modules and member not in sys.stdlib_module_names and is_in_project(member):
            return False
        if package.depends_on_instance or any(variable in os.environ for variable in package.variables):
            return False
    return True


def is_in_project(name: str) -> bool:
    """The project's modules come first, but the snapshot was made without them."""
    folders = itertools.takewhile(lambda folder: folder != STANDARD_LIBRARY, sys.path)
    spec = PathFinder.find_spec(name, list(folders))
    return spec is not None and spec.origin is not None


def restore(name: str):
    for member in with_dependencies(name):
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
    """Returns the libraries that are running, from the innermost call to the module that is being imported."""
    running, frame = [], sys._getframe()
    while frame:
        is_in_library = frame.f_code.co_filename.startswith(f"{LIBRARIES}/")
        if is_in_library:
            running.append(packages[frame.f_globals.get("__name__", "").partition(".")[0]])
        if frame.f_code.co_name == "<module>" and not frame.f_code.co_filename.startswith("<"):
            # The standard library reads only Python's own variables, and we keep nothing that our calls return.
            return running if is_in_library else []
        frame = frame.f_back
    return []


def depend_on_instance():
    for package in running_packages():
        package.depends_on_instance = True


def explain_native(error: BaseException | None) -> str | None:
    """Returns the explanation for a removed module, if that caused the error."""
    for _ in range(MAX_CAUSES):
        if isinstance(error, ImportError):
            for name in (error.name, f"{error.name}.{error.name_from}"):
                if name in native_modules:
                    return native_modules[name]
        error = error and (error.__cause__ or error.__context__)
    return None
