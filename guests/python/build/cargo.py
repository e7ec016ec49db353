"""Compiles a package's Rust code to a WebAssembly library, which componentize-py links with its interpreter."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from . import PYTHON_VERSION, lock, remove, say
from .tools import pip_install

TARGET = "wasm32-wasip2"

#: Keep this the same as in requirements/ziglang.txt, and as in host/build/src/c.rs, which shares Zig's folder and lock
#: with us.
ZIG_VERSION = "0.17.1"

#: PyO3 needs types for WASI that older releases of the crate `libc` lack.
MIN_LIBC = "0.2.185"

#: Describes the interpreter to PyO3, which would otherwise ask this machine's Python.
INTERPRETER = f"""\
implementation=CPython
version={PYTHON_VERSION}
shared=true
abi3=false
pointer_width=32
suppress_build_script_link_lines=true
"""

RUST_FLAGS = [
    "-Crelocation-model=pic",
    # The module must use the interpreter's C library. A second `malloc` would corrupt the memory.
    "-Clink-self-contained=no",
    # Makes a library instead of a component. componentize-py resolves its calls to Python and the C library.
    "-Clink-args=--skip-wit-component -shared --experimental-pic --unresolved-symbols=import-dynamic",
    # Otherwise the module exports thousands of internal functions. The host refuses an instance with that many.
    "-Clink-args=--no-export-dynamic -Bsymbolic",
]

VARIABLES = {
    # A host compiles the module again for every version of the handler, so we prefer small code.
    "CARGO_PROFILE_RELEASE_OPT_LEVEL": "s",
    "CARGO_PROFILE_RELEASE_STRIP": "symbols",
    # Packages ask for one codegen unit and for LTO, which are slow and use only one processor.
    "CARGO_PROFILE_RELEASE_CODEGEN_UNITS": "16",
    "CARGO_PROFILE_RELEASE_LTO": "off",
    # Otherwise the user's wrapper, such as clippy, would check the package and could refuse it.
    "RUSTC_WORKSPACE_WRAPPER": "",
    # For the crate `cc`. Its default flags name the target in a way that Zig doesn't know.
    "CRATE_CC_NO_DEFAULTS": "1",
    f"CC_{TARGET}": "zig-cc",
    f"AR_{TARGET}": "zig ar",
}

#: `CC="zig cc"` doesn't work: the crate `cc` runs only the first word to detect the compiler. So we wrap it.
C_COMPILER = '#!/bin/sh\nexec zig cc -target wasm32-wasi -fPIC -O2 -g0 "$@"\n'

#: Before 0.27, PyO3 needs the unstable feature `wasip2`. This script enables it for PyO3 alone.
OLD_PYO3_WRAPPER = """\
#!/bin/sh
if [ "$CARGO_CRATE_NAME" = pyo3 ]; then RUSTC_BOOTSTRAP=1 exec "$@" "-Zcrate-attr=feature(wasip2)"; fi
exec "$@"
"""

#: All settings that affect a compiled module. If one of them changes, the module is compiled again.
RECIPE = [TARGET, INTERPRETER, RUST_FLAGS, VARIABLES, C_COMPILER, ZIG_VERSION, MIN_LIBC, OLD_PYO3_WRAPPER]


def ask_rustc(tools: Path, *arguments: str) -> str:
    """Returns rustc's output, or "" if Rust isn't installed.

    rustup chooses the toolchain by the current folder. cargo will run in a subfolder of `tools`, so we run rustc in
    `tools` to get the same toolchain.
    """
    if not shutil.which("rustc") or not shutil.which("cargo"):
        return ""
    return subprocess.run(["rustc", *arguments], cwd=tools, capture_output=True, text=True).stdout.strip()


def installed_rust(tools: Path) -> tuple[str, bool]:
    """Returns rustc's version, which is empty without Rust, and whether our target is installed."""
    version = ask_rustc(tools, "--version").removeprefix("rustc ").partition(" ")[0]
    library = ask_rustc(tools, "--print", "target-libdir", "--target", TARGET)
    return version, bool(library) and Path(library).is_dir()


def missing_tools(source: Path, tools: Path) -> str | None:
    """Returns what the user must install to compile this source, and how. Returns None if nothing is missing."""
    version, has_target = installed_rust(tools)
    add_target = f"`rustup target add {TARGET}`"
    if not version:
        return f"Rust; install it from https://rustup.rs, and run {add_target}"

    required = re.search(r'(?m)^rust-version\s*=\s*"(.+)"', (source / "Cargo.toml").read_text(encoding="utf-8"))
    if required and release(version) < release(required[1]):
        commands = "`rustup update`" if has_target else f"`rustup update` and {add_target}"
        return f"Rust {required[1]} or later, but rustc is {version}; run {commands}"
    return None if has_target else f"Rust's WebAssembly target; run {add_target}"


def release(version: str) -> list[int]:
    """Returns the numbers at the start of a version, for comparing."""
    return [int(number) for number in re.findall(r"\d+", re.match(r"[\d.]*", version)[0])]


def build(source: Path, folder: Path, tools: Path, has_c_code: bool) -> Path | None:
    """Compiles in `folder`, and continues an interrupted build there. Returns the module, or None if cargo has failed.

    The user sees cargo's progress and errors.
    """
    package, target = folder / "package", folder / "target"
    remove(package)
    shutil.copytree(source, package)

    # Make the package its own workspace. Otherwise cargo would fail if any folder above has a workspace.
    manifest = (package / "Cargo.toml").read_text(encoding="utf-8")
    if not re.search(r"(?m)^\[workspace\b", manifest):
        (package / "Cargo.toml").write_text(f"{manifest}\n[workspace]\n", encoding="utf-8")

    write_if_changed(folder / "interpreter.txt", INTERPRETER)
    # Rust always asks the linker for a C library, so it gets an empty one.
    write_if_changed(folder / "libc.a", "!<arch>\n")

    # Panic messages contain the paths of source files, which would reveal the user's name. So we remap those paths.
    cargo_home = os.environ.get("CARGO_HOME") or Path.home() / ".cargo"
    paths = {"/cargo": cargo_home, "/rust": ask_rustc(tools, "--print", "sysroot"), "/build": folder}
    flags = [*RUST_FLAGS, f"-Lnative={folder}", *(f"--remap-path-prefix={path}={name}" for name, path in paths.items())]

    environment = os.environ | VARIABLES
    environment["CARGO_ENCODED_RUSTFLAGS"] = "\x1f".join(flags)
    environment["CARGO_TARGET_DIR"] = environment["CARGO_BUILD_BUILD_DIR"] = str(target)
    environment["PYO3_CONFIG_FILE"] = str(folder / "interpreter.txt")
    if has_c_code:
        write_script(folder / "zig-cc", C_COMPILER)
        environment["PATH"] = f"{folder}:{install_zig(tools.parent)}:{environment['PATH']}"
    if pins_older(package, "pyo3", "0.27"):
        environment["RUSTC_WRAPPER"] = str(write_script(folder / "rustc-wrapper", OLD_PYO3_WRAPPER))
    if pins_older(package, "libc", MIN_LIBC):
        # This fails if the package vendors its crates. We continue, because its `libc` may still work.
        update = ["cargo", "update", "libc", "--precise", MIN_LIBC]
        subprocess.run(update, cwd=package, env=environment, capture_output=True)

    command = ["cargo", "rustc", "--lib", "--crate-type=cdylib", "--release", "--locked", "--target", TARGET]
    command += ["--manifest-path", module_manifest(package)]
    if subprocess.run(command, cwd=package, env=environment, stdout=sys.stderr).returncode != 0:
        return None
    return next((target / TARGET / "release").glob("*.wasm"))


def module_manifest(package: Path) -> str:
    """Returns the module's Cargo.toml. A package with several crates names it in pyproject.toml."""
    named = re.search(r'(?m)^manifest-path\s*=\s*"(.+)"', (package / "pyproject.toml").read_text(encoding="utf-8"))
    return named[1] if named else "Cargo.toml"


def pins_older(package: Path, crate: str, version: str) -> bool:
    """Whether the package pins a release of the crate before this version."""
    locked = re.search(rf'name = "{crate}"\s+version = "(.+)"', (package / "Cargo.lock").read_text(encoding="utf-8"))
    return bool(locked) and release(locked[1]) < release(version)


def write_script(path: Path, text: str) -> Path:
    write_if_changed(path, text)
    path.chmod(0o755)
    return path


def write_if_changed(path: Path, text: str):
    """Leaves an unchanged file alone, because a newer timestamp makes cargo compile everything again."""
    if not path.exists() or path.read_text() != text:
        path.write_text(text)


def install_zig(tools_folder: Path) -> Path:
    """Returns the folder of a C compiler that has the headers for WASI."""
    folder, download = tools_folder / f"zig-{ZIG_VERSION}", tools_folder / "zig.partial"
    with lock(tools_folder / "zig.lock"):
        if not folder.exists():
            say("installing the C compiler")
            remove(download)
            pip_install(["ziglang"], download)
            (download / "ziglang").rename(folder)
            remove(download)
    return folder
