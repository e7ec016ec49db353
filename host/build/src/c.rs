//! Builds projects in C with Zig's compiler, which comes with a C library for WASI.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::bundle::Built;
use crate::project::Project;
use crate::tool;
use crate::wrap::wrap_module;

/// Keep this in sync with `guests/python/build/cargo.py`, which installs Zig into the same folder.
const ZIG_VERSION: &str = "0.17.1";
const ZIG_REQUIREMENTS: &str =
    include_str!("../../../guests/python/build/requirements/ziglang.txt");

/// The project's folders with C files. The Makefile of a new project uses the same two.
const SOURCE_FOLDERS: [&str; 2] = ["", "sdk"];
/// The file with the project's tests, which isn't part of the handler.
const TESTS: &str = "test.c";

const FLAGS: &[&[&str]] = &[
    &["-target", "wasm32-wasi", "-mexec-model=reactor", "-std=gnu11", "-Wall", "-Wextra", "-Isdk"],
    // `-g` keeps the functions' names for stack traces. `-UNDEBUG` keeps `assert`, which Zig would
    // otherwise remove because of `-O2`.
    &["-O2", "-g", "-UNDEBUG"],
    // Growing memory is slower than starting with enough: 2 MiB, 256 KiB of it for the stack.
    &["-Wl,-z,stack-size=262144", "-Wl,--initial-memory=2097152"],
    // The SDK replaces these functions of the C library.
    &["-D__assert_fail=ph_assert_fail", "-Drand=ph_rand", "-Dsrand=ph_srand"],
    &["-Drandom=ph_random", "-Dsrandom=ph_srandom"],
    // In WebAssembly, using a null pointer or overflowing a buffer normally corrupts memory
    // silently. These checks make the handler crash instead.
    &["-Xclang", "-fsanitize=null,array-bounds", "-fstack-protector-strong"],
];

pub(crate) fn build(project: &Project) -> Result<Built> {
    let zig = install_zig(&project.tools_folder()?)
        .context("can't install the C compiler from PyPI; that needs Python 3 with pip")?;

    let scratch = tempfile::tempdir().context("can't create a temporary folder")?;
    let module = scratch.path().join("module.wasm");
    let mut compiler = Command::new(zig);
    compiler.arg("cc").args(FLAGS.concat()).args(sources(&project.folder)?);
    tool::run(compiler.arg("-o").arg(&module).current_dir(&project.folder))?;

    let component = wrap_module(&fs::read(module)?)
        .context("the project isn't a handler; if it has no folder `sdk`, run `pumphouse sdk`")?;
    Built::with_assets(component, project)
}

/// Lists the C files to compile. Their paths are relative to the project, because they appear in
/// the handler's errors.
fn sources(project: &Path) -> Result<Vec<PathBuf>> {
    let mut sources = Vec::new();
    for folder in SOURCE_FOLDERS.iter().filter(|folder| project.join(folder).is_dir()) {
        for entry in fs::read_dir(project.join(folder))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if name.ends_with(".c") && !name.starts_with('.') && name != TESTS {
                sources.push(Path::new(folder).join(name));
            }
        }
    }

    sources.sort();
    Ok(sources)
}

/// Downloads Zig if it is missing, and returns the compiler's path. A lock makes concurrent builds
/// download it only once. Zig is unpacked into a temporary folder, which is then renamed, so no
/// build sees half a download.
fn install_zig(tools: &Path) -> Result<PathBuf> {
    let folder = tools.join(format!("zig-{ZIG_VERSION}"));
    let lock = File::create(tools.join("zig.lock"))?;
    lock.lock()?;

    if !folder.exists() {
        let _ = writeln!(
            std::io::stderr(),
            "installing the C compiler; the first build also compiles its library, for a minute or two",
        );
        let download = tempfile::tempdir_in(tools)?;
        let requirements = download.path().join("requirements.txt");
        fs::write(&requirements, ZIG_REQUIREMENTS)?;
        let mut pip = Command::new("python3");
        pip.args(["-m", "pip", "install", "--quiet", "--no-deps", "--only-binary=:all:"]);
        pip.args(["--require-hashes", "--requirement"]).arg(requirements);
        pip.arg("--target").arg(download.path());
        tool::run(&mut pip)?;
        fs::rename(download.path().join("ziglang"), &folder)?;
    }
    Ok(folder.join("zig"))
}
