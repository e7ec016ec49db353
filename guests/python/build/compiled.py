"""Compiles the native modules of a few packages for WebAssembly, after native.py has removed those for Linux.

All of a user's projects share the results. A module that we can't supply doesn't fail the build here, because the
handler may never import it. If the handler does import it, that import's error says why the module is missing.
"""

from importlib.metadata import Distribution
from pathlib import Path

from libraries import ALL_LIBRARIES

from . import PYTHON_VERSION, BuildError, cargo, digest, lock, remove, say, unused
from .installer import PLATFORM, Installer
from .unused import package_name

PACKAGES = {name: module for library in ALL_LIBRARIES for name, module in library.rust_modules.items()}

SUFFIX = f".cpython-{PYTHON_VERSION.replace('.', '')}-wasm32-wasi.so"


class Unavailable(Exception):
    """Says why a module can't be compiled on this machine or for this project, and what to do."""


def inputs_digest(libraries: Path, imported: list[str], tools: Path) -> str:
    """Returns a digest that changes when the handler needs other native modules, or when the user installs Rust."""
    is_relevant = PACKAGES.keys() & unused.installed_packages(libraries).keys()
    names = sorted(PACKAGES.keys() & unused.needed_packages(libraries, imported)) if is_relevant else []
    return digest(names, names and cargo.installed_rust(tools))


def add_modules(
    libraries: Path, imported: list[str], explanations: dict, lines: list[str], installer: Installer, work: Path
) -> bool:
    """Adds the modules that the handler can import, and updates native.py's `explanations` of the missing ones.

    `imported` are the handler's imports, and `lines` the requirements that `installer` has installed. Returns
    whether the next build should try again, because a download or the compiler has failed.
    """
    installed, needed = unused.installed_packages(libraries), unused.needed_packages(libraries, imported)
    should_retry = False
    for name in sorted(PACKAGES.keys() & installed.keys()):
        module = PACKAGES[name].module
        if name not in needed:
            explanations[module] = f"the build compiles {name} only if an `import` statement of the handler leads to it"
            continue

        try:
            path = find_or_compile(name, Distribution.at(installed[name]).version, lines, installer, work)
            (libraries / (module.replace(".", "/") + SUFFIX)).write_bytes(path.read_bytes())
            explanations.pop(module, None)
        except (Unavailable, BuildError) as error:
            say(f"warning: {error}")
            explanations[module] = str(error)
            should_retry |= isinstance(error, BuildError)
    return should_retry


def find_or_compile(name: str, version: str, lines: list[str], installer: Installer, work: Path) -> Path:
    package, source, tools = PACKAGES[name], work / "download/source", installer.tools
    if cargo.release(version) < cargo.release(package.min_version):
        raise Unavailable(f"{name} {version} is too old for Python {PYTHON_VERSION}; require {package.requirement}")

    # The file's name has a digest of the source, because another project's index may have other code for this version.
    download(name, version, lines, installer, source)
    files = [(str(path.relative_to(source)), path.read_bytes()) for path in sorted(source.rglob("*")) if path.is_file()]
    stem = f"{name}-{version}-{digest(cargo.RECIPE, files)[:32]}"
    module, build_folder = tools / f"{stem}.wasm", tools / f"{stem}.build"

    if not module.exists():
        if missing := cargo.missing_tools(source, tools):
            raise Unavailable(f"compiling {name} {version} needs {missing}")

        say(f"compiling {name} {version} for WebAssembly; this can take minutes, but only once on this machine")
        with lock(tools / f"{stem}.lock"):
            # A concurrent build may have compiled it while we waited.
            if not module.exists():
                result = cargo.build(source, build_folder, tools, package.has_c_code)
                if not result:
                    raise BuildError(f"cargo can't compile {name} {version}; try `rustup update`, or another release")
                result.rename(module)
                remove(build_folder)

    remove(source.parent)
    return module


def download(name: str, version: str, lines: list[str], installer: Installer, folder: Path):
    """Unpacks a package's source. uv does that, so the project's indexes, passwords and hashes apply.

    The parent of `folder` is for temporary files.
    """
    remove(folder.parent)

    # A package that was copied from the project's folder has no line in the requirements, so we make one up.
    requirement = next((line for line in lines if package_name(line) == name), f"{name}=={version}")
    options = [line for line in lines if line.startswith("-")]

    # PYTHONPATH below makes uv call our backend/maturin.py instead of the build tool maturin. That file copies the
    # source to `folder`, and then makes the installation fail on purpose.
    install = ["install", "--no-deps", "--target", folder.parent, "--requirements", "-"]
    install += [*PLATFORM, "--python-version", PYTHON_VERSION, "--no-binary", name, "--no-build-isolation"]
    # uv would reuse a wheel that it has built from this source before. Any new setting makes it skip that cache.
    install += ["--config-settings", "pumphouse=source"]
    variables = {"PYTHONPATH": str(Path(__file__).parent / "backend"), "PUMPHOUSE_SOURCE_FOLDER": str(folder)}
    result = installer.run(install, [*options, requirement], variables)

    if not folder.exists():
        advice = "; the index must have it, and any hashes of the requirement must include it"
        raise BuildError(f"can't download the source of {name} {version}{advice}:\n{result.stderr.strip()}")
