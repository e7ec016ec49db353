"""Fails the build if a package needs one of our patches, but the patch doesn't fit the installed version.

A patch *fits* if the package still has the modules and names that it relies on. `Patch` in ../libraries/__init__.py has
the rules.

We search the text of the installed files, because running a patch without an error doesn't prove that it has worked.
Assigning to a name that the package no longer uses succeeds. A patch for a module that has moved never runs. And some
modules aren't imported during the build, but only later in an instance.
"""

import re
from fnmatch import fnmatchcase
from importlib.metadata import Distribution
from pathlib import Path

from libraries import ALL_LIBRARIES, Library, Patch

from . import BuildError, say
from .unused import installed_packages, needed_packages
from .vendored import recorded_files

COMMENT_LINE = re.compile(r"(?m)^[ \t]*#.*")


def inspect(folder: Path, libraries: list[Library] = ALL_LIBRARIES) -> dict:
    """Returns `problems`, with a text for each package that a patch doesn't fit, and a list of `untested` versions."""
    problems, untested = {}, []
    installed = installed_packages(folder)
    for library in libraries:
        for name in sorted(library.patches.keys() & installed.keys()):
            version = Distribution.at(installed[name]).version
            needed = [patch for patch in library.patches[name] if is_needed(patch, version)]
            if not needed:
                continue

            modules, tested = list_modules(folder, installed[name]), library.tested[name]
            if problem := next(filter(None, (find_problem(patch, modules) for patch in needed)), None):
                problems[name] = f"{name} {version} {problem}; install {tested}, which we have tested"
            elif release(version) > release(tested):
                untested.append(f"{name} {version} (tested: {tested})")
    return {"problems": problems, "untested": sorted(untested)}


def report(findings: dict, folder: Path, imported: list[str]):
    """Fails the build for the problems that `inspect` has found, or only warns if the handler doesn't seem to use the
    package. `imported` has the top-level modules that the handler imports.
    """
    problems = findings["problems"]
    used = needed_packages(folder, imported) if problems else []
    if errors := [f"  {problem}" for name, problem in sorted(problems.items()) if name in used]:
        heading = "these packages wouldn't work correctly in a handler:"
        advice = "if another package installs one of them, change that package's version"
        raise BuildError("\n".join([heading, *errors, advice]))

    for problem in problems.values():
        say(f"warning: {problem}")
    if findings["untested"]:
        say(f"note: the needed patches fit, but these versions are untested: {', '.join(findings['untested'])}")


def is_needed(patch: Patch, version: str) -> bool:
    is_too_old = patch.needed_from and release(version) < release(patch.needed_from)
    is_too_new = patch.needed_before and release(version) >= release(patch.needed_before)
    return not (patch.is_optional or is_too_old or is_too_new)


def release(version: str) -> list[int]:
    """Returns `[2, 1, 0]` for `2.1.0rc1`: a prerelease counts as its release."""
    return [int(number) for number in re.match(r"[\d.]*", version).group().split(".") if number]


def list_modules(folder: Path, metadata: Path) -> dict[str, Path]:
    """Returns the file of each of a package's modules."""
    paths = [path for path in recorded_files(metadata / "RECORD") if path.endswith(".py") and (folder / path).is_file()]
    return {path.removesuffix(".py").removesuffix("/__init__").replace("/", "."): folder / path for path in paths}


def find_problem(patch: Patch, modules: dict[str, Path]) -> str | None:
    targets = [name for name in modules if any(fnmatchcase(name, pattern) for pattern in patch.modules)]
    if not targets:
        return f"needs the patch {patch.function}, but has no module {' or '.join(patch.modules)}"

    prefixes = tuple(f"{target}." for target in targets)
    paths = [path for name, path in modules.items() if f"{name}.".startswith(prefixes)]
    code = COMMENT_LINE.sub("", "\n".join(path.read_text(encoding="utf-8", errors="replace") for path in paths))
    for text in patch.find:
        if text not in code:
            return f"needs the patch {patch.function}, but its module {targets[0]} lacks `{text}`"
    return None
