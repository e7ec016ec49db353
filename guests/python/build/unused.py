"""Removes packages that the handler doesn't need, if they would make the component too large.

Many projects list their tools for testing and deploying among their dependencies.
"""

import re
from importlib.metadata import Distribution
from pathlib import Path

from . import remove, say
from .vendored import recorded_files

#: A host accepts components of up to 128 MiB. The snapshot and the standard library need a little more than half.
MAX_BYTES = 60 * 1024 * 1024
#: A later step adds each module's bytecode, which is about this many times as large as its source.
BYTECODE_RATIO = 1.25

#: Matches a tool that a package lists as an optional dependency, only for its own developers. idna lists pytest that
#: way, so without this check every project that uses requests would seem to need pytest.
OPTIONAL_TOOL = re.compile(r"(black|coverage|flake8|mypy|pip|pylint|pytest|ruff|sphinx|tox)(?!\w).*\bextra *==", re.I)

#: Finds the module in an import statement that isn't indented.
TOP_LEVEL_IMPORT = re.compile(r"(?m)^(?:import|from) (\w+)")


def is_too_large(folder: Path) -> bool:
    files = sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())
    sources = sum(path.stat().st_size for path in folder.rglob("*.py"))
    return files + BYTECODE_RATIO * sources > MAX_BYTES


def installed_packages(folder: Path) -> dict[str, Path]:
    """Returns the folder with each package's metadata."""
    return {package_name(path.name.partition("-")[0]): path for path in folder.glob("*.dist-info")}


def needed_packages(folder: Path, modules: list[str]) -> list[str]:
    """Returns the packages that provide the top-level `modules`, and their dependencies, including optional ones."""
    packages = installed_packages(folder)
    files = {name: set(recorded_files(path / "RECORD")) for name, path in packages.items()}
    provided = {name: {re.split(r"[/.]", path)[0] for path in paths} for name, paths in files.items()}

    def providers(modules) -> set[str]:
        return {name for name in packages if not provided[name].isdisjoint(modules)}

    needed = sorted(providers(modules))
    # The list grows while we go through it, so this also finds the dependencies of dependencies.
    for name in needed:
        requirements = Distribution.at(packages[name]).requires or []
        listed = {package_name(it) for it in requirements if not OPTIONAL_TOOL.match(it)} & packages.keys()
        # A team's own package often imports others without listing them, because they are in the same Lambda layer.
        imported = providers(top_level_imports(folder, files[name]))
        needed.extend((listed | imported) - set(needed))
    return needed


def top_level_imports(folder: Path, paths: set[str]) -> set[str]:
    sources = [folder / path for path in paths if path.endswith(".py") and (folder / path).is_file()]
    texts = (path.read_text(encoding="utf-8", errors="replace") for path in sources)
    return {module for text in texts for module in TOP_LEVEL_IMPORT.findall(text)}


def remove_others(folder: Path, modules: list[str]):
    """Removes all packages that the top-level `modules` don't need."""
    packages, needed = installed_packages(folder), needed_packages(folder, modules)
    files = {name: set(recorded_files(path / "RECORD")) for name, path in packages.items()}

    others = sorted(packages.keys() - set(needed))
    if others:
        say(f"the dependencies are too large; leaving out those that the handler doesn't import: {', '.join(others)}")

    needed_files = set().union(*(files[name] for name in needed))
    for path in set().union(*files.values()) - needed_files:
        remove(folder / path)

    # Python would import an empty folder as a package.
    for path in sorted(folder.rglob("*"), reverse=True):
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()


def package_name(line: str) -> str:
    """Returns the normalized name at the start of a requirement."""
    return re.sub(r"[-_.]+", "-", re.match(r"(\w[\w.-]*)?", line).group()).lower()
