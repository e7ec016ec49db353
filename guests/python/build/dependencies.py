"""Puts the project's dependencies among the component's files, unless an earlier build has done that."""

import codecs
import json
import re
import shutil
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from libraries import ALL_LIBRARIES

from . import compiled, digest, native, patch_check, read_state, remove, say, sdk_digest, sql, steps, unused
from .installer import Installer
from .sources import Code
from .unused import package_name

#: Files that no handler needs. The first patterns match files that contain paths of the build machine, and perhaps
#: passwords.
UNNEEDED = [
    "bin",
    "*.dist-info/direct_url.json",
    "*.dist-info/uv_*.json",
    "*.pth",
    ".lock",
    "**/__pycache__",
    "**/*.pyi",
    *(pattern for library in ALL_LIBRARIES for pattern in library.unneeded_files),
]


@dataclass
class Libraries:
    folder: Path
    #: A digest that changes with every installation, so that snapshot.py knows when to make the component again.
    version: str
    #: An explanation for each module that was removed.
    native_modules: dict[str, str]


def install(project: Path, work: Path, tools: Path, code: Code, copies: set[str]) -> Libraries:
    # The build imports the libraries with the tool componentize-py, which shows their folder to Python as `/0`. The
    # imported modules keep that path, so the component must have their files in `/0` too.
    folder, state_file = work / "files/0", work / "libraries.json"

    # If both files list dependencies, we use only requirements.txt.
    files = [name for name in ("requirements.txt", "pyproject.toml") if lists_dependencies(project / name)][:1]
    # `copies` are the files of packages that were installed into the project's folder (see vendored.py). They were
    # installed for another version of Python, so we ignore them if the project lists its dependencies.
    copies = set() if files else copies
    # The sandbox has no files of time zones, so `zoneinfo` always needs tzdata.
    provided = steps.provide(code) | {"tzdata"}
    provided = sorted(name for name in provided if f"{name.removeprefix('python-')}/__init__.py" not in copies)

    texts = [text for name in files for text in read_with_includes(project / name)]
    # `steps.replace` may add a package that no file lists, such as psycopg2, because the handler imports it. The digest
    # must change then too.
    added, _ = steps.replace([], code, copies)
    copy_times = change_times(project / path for path in copies)
    inputs = digest(sdk_digest(), texts, provided, added, sql.is_imported(code), copy_times)

    imported = sorted({it.package for it in code.imports} | {"tzdata"})

    # The last installation has stored:
    #   inputs    the digest above
    #   only_for  the handler's imports, if unused.py has removed all other packages
    #   paths     the requirements that are folders or files on this machine
    #   local     a digest of the times at which those files last changed
    #   native    the modules that native.py has removed
    #   patches   the findings of patch_check.py
    #   compiled  a digest of compiled.py's inputs, or None if it should try again
    state = read_state(state_file)
    is_outdated = state.get("inputs") != inputs or state.get("only_for", imported) != imported
    is_outdated = is_outdated or state["compiled"] != compiled.inputs_digest(folder, imported, tools)
    if is_outdated or state["local"] != local_change_times(project, state["paths"]) or not folder.exists():
        say("installing the dependencies")
        remove(state_file)
        remove(folder)

        installer = Installer(tools, project)
        lines, copies = steps.replace(with_hashes(installer.resolve(files, provided), texts), code, copies)
        paths = local_paths(project, lines)
        installer.install(lines, folder, has_local_packages=bool(paths))
        copy(project, copies, folder)
        if sql.is_imported(code):
            sql.add(folder)
        # Must come before `steps.prepare`, which changes the code that this check searches.
        findings = patch_check.inspect(folder)
        steps.prepare(folder, code)

        state = {"inputs": inputs, "paths": paths, "local": local_change_times(project, paths), "native": clean(folder)}
        state["patches"] = findings
        if unused.is_too_large(folder):
            unused.remove_others(folder, imported)
            state["only_for"] = imported
        should_retry = compiled.add_modules(folder, imported, state["native"], lines, installer, work)
        state["compiled"] = None if should_retry else compiled.inputs_digest(folder, imported, tools)
        state_file.write_text(json.dumps(state))

    patch_check.report(state["patches"], folder, imported)
    return Libraries(folder, digest(state, state_file.stat().st_mtime_ns), state["native"])


def lists_dependencies(path: Path) -> bool:
    """Whether the file lists dependencies. Some projects have a pyproject.toml only for their tools' settings."""
    return path.is_file() and (path.suffix == ".txt" or b"dependencies" in path.read_bytes())


def read_with_includes(path: Path, depth: int = 0) -> list[str]:
    """Returns the text of a requirements file, and of those that it includes. The limit on `depth` ends a cycle."""
    # PowerShell writes UTF-16, and uv accepts it. If we misread it, we would miss its hashes.
    encoding = "utf-16" if path.read_bytes().startswith(codecs.BOM_UTF16_LE) else "utf-8-sig"
    text = path.read_text(encoding=encoding, errors="replace")
    names = re.findall(r"(?m)^\s*(?:-r|-c|--requirement|--constraint)[\s=]*(\S+)", text) if depth < 10 else []
    included = [path.parent / name for name in names if (path.parent / name).is_file()]
    return [text, *(text for path in included for text in read_with_includes(path, depth + 1))]


def with_hashes(lines: list[str], texts: list[str]) -> list[str]:
    """Adds the hashes from the project's files (`texts`) to the resolved `lines`, so that installing checks them.

    Resolving has dropped those hashes.
    """
    hashes = {}
    for line in "\n".join(texts).replace("\\\n", " ").splitlines():
        hashes.setdefault(package_name(line), []).extend(re.findall(r"--hash[= ]\S+", line.partition(" #")[0]))
    # `package_name` is empty both for a comment and for an option such as `--index-url`. Without `or None`, an option
    # would get the hashes of requirements that are commented out.
    return [" ".join([line, *hashes.get(package_name(line) or None, [])]) for line in lines]


def local_paths(project: Path, lines: list[str]) -> list[str]:
    """Returns the requirements that are folders or files on this machine."""
    paths = [unquote(line.rpartition(" @ ")[2].removeprefix("file://")) for line in lines if not line.startswith("-")]
    return [path for path in paths if "==" not in path and (project / path).exists()]


def local_change_times(project: Path, paths: list[str]) -> str:
    """Returns a digest that changes when somebody edits one of the requirements that are on this machine."""
    # A project may list itself, as `.`. Its modules are bundled from its folder anyway, so editing them needs no new
    # installation. Only those in `src` are imported from the installed copy.
    roots = [project / ("src" if (project / path).resolve() == project else path) for path in paths]
    files = [file for root in roots for file in (root, *root.rglob("*")) if not file.is_dir()]
    return change_times(file for file in files if not {".git", ".pumphouse", "__pycache__"} & set(file.parts))


def change_times(files) -> str:
    """Returns a digest of the files' names and of the times of their last change."""
    return digest([(str(file), file.stat().st_mtime_ns) for file in sorted(files) if file.exists()])


def copy(project: Path, paths: set[str], folder: Path):
    for path in paths:
        if (project / path).is_file() and not (project / path).is_symlink():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(project / path, folder / path)


def clean(folder: Path) -> dict[str, str]:
    """Removes what a handler can't use or doesn't need. Returns an explanation for each removed native module."""
    native_modules = native.remove(folder)
    for pattern in UNNEEDED:
        for path in list(folder.glob(pattern)):
            remove(path)

    # A native module may have a folder of the same name, with only the .pyi files that we have just removed. Python
    # would import that folder as an empty package, and libraries wouldn't get the `ModuleNotFoundError` on which they
    # fall back.
    for path in (folder / module.replace(".", "/") for module in native_modules):
        if path.is_dir() and not any(file.is_file() for file in path.rglob("*")):
            remove(path)
    return native_modules
