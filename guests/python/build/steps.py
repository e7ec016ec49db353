"""Runs the build steps that the folders in libraries/ define, in the order of the folders' names.

`Steps` in libraries/__init__.py describes each kind of step.
"""

import ast
import functools
from pathlib import Path

import libraries


@functools.cache
def load() -> dict[str, libraries.Steps]:
    """Returns each library's steps. We load them on first use, because they import modules that import this one."""
    return {name: module.STEPS for name, module in libraries.load("install").items()}


def find_names(node: ast.AST) -> dict[str, list[str]]:
    """Returns what each library has found, by the name of its folder."""
    return {library: steps.find_names(node) for library, steps in load().items() if steps.find_names}


def provide(code) -> set[str]:
    return {requirement for steps in load().values() if steps.provide for requirement in steps.provide(code)}


def replace(lines: list[str], code, copies: set[str]) -> tuple[list[str], set[str]]:
    for steps in load().values():
        if steps.replace:
            lines, copies = steps.replace(lines, code, copies)
    return lines, copies


def prepare(folder: Path, code):
    for steps in load().values():
        if steps.prepare:
            steps.prepare(folder, code)
