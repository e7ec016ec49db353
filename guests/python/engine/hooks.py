"""Collects the `Hooks` of all folders in ../libraries. They run in the order of the folders' names."""

import functools
from collections.abc import Callable

from .. import libraries

BY_LIBRARY: dict[str, libraries.Hooks] = libraries.load("patches", "HOOKS")


def collect_patches() -> dict[str, Callable]:
    patches = {}
    for library, hooks in BY_LIBRARY.items():
        # Otherwise one of the two patches would silently be lost.
        if modules := patches.keys() & hooks.patches.keys():
            raise ValueError(f"libraries/{library} patches {', '.join(modules)}, but another folder already does")
        patches |= hooks.patches
    return patches


PATCHES = collect_patches()
PATTERN_PATCHES = [pair for hooks in BY_LIBRARY.values() for pair in hooks.pattern_patches.items()]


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
