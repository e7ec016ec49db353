"""Collects the patches and `Hooks` of all folders in ../libraries. Hooks run in the order of the folders' names."""

import fnmatch
import functools
import re
from collections.abc import Callable

from .. import libraries

MODULES = libraries.load("patches")
BY_LIBRARY: dict[str, libraries.Hooks] = {name: it.HOOKS for name, it in MODULES.items() if hasattr(it, "HOOKS")}


def collect_patches() -> dict[str, Callable]:
    """Returns the patch function for each module's name. A name may be a pattern with `*`."""
    functions = {}
    for name, library in libraries.BY_NAME.items():
        for patch in (it for patches in library.patches.values() for it in patches if not it.is_in_install):
            function = getattr(MODULES[name], patch.function)
            for module in patch.modules:
                # Otherwise one of the two patches would silently be lost.
                if functions.setdefault(module, function) is not function:
                    raise ValueError(f"libraries/{name} patches {module}, but another patch already does")
    return functions


PATCHES = collect_patches()
PATTERN_PATCHES = [(re.compile(fnmatch.translate(module)), patch) for module, patch in PATCHES.items() if "*" in module]


def find_patch(module: str) -> Callable | None:
    for pattern, patch in PATTERN_PATCHES:
        if pattern.fullmatch(module):
            return patch
    return PATCHES.get(module)


def collect(name: str) -> list[Callable]:
    """Returns the hook of this name from each library that has one."""
    return [hook for hooks in BY_LIBRARY.values() if (hook := getattr(hooks, name))]


def run(hooks: list[Callable]):
    for hook in hooks:
        hook()


def wrap(function: Callable, wrappers: list[Callable]) -> Callable:
    """Each wrapper gets the function that it surrounds as its first argument."""
    for wrapper in wrappers:
        function = functools.partial(wrapper, function)
    return function


def preload(names: dict[str, list[str]]):
    for library, hooks in BY_LIBRARY.items():
        if hooks.preload:
            hooks.preload(names.get(library, []))


install = collect("install")
may_read_clock = collect("may_read_clock")
resume = collect("resume")
on_failed_import = collect("on_failed_import")
on_plain_handler = collect("on_plain_handler")
wrap_call = collect("wrap_call")
wrap_lambda = collect("wrap_lambda")
unwrap_error = collect("unwrap_error")
advise = collect("advise")
