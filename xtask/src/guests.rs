//! Builds the WebAssembly components, which have their own workspace and target.

use std::process::Command;

use anyhow::{Result, bail};

use crate::builds::Build;
use crate::languages::{C, GO, JAVASCRIPT, Language, PYTHON, build_project};
use crate::run::{cargo, output, root, run};

pub(crate) const TARGET: &str = "wasm32-wasip2";

/// Builds every component into `guests/target/wasm32-wasip2/release`.
pub(crate) fn build() -> Result<()> {
    ensure_target()?;
    run(cargo(&["build", "--release", "--target", TARGET]).current_dir(root().join("guests")))
}

/// Also builds the components in other languages.
pub(crate) fn build_all() -> Result<()> {
    build()?;
    build_minimal_pumphouse()?;
    [C, GO, JAVASCRIPT, PYTHON].iter().try_for_each(Language::build)
}

/// Builds the handlers for the benchmark of fresh instances into `guests/target/small`.
pub(crate) fn build_small_handlers() -> Result<()> {
    build_minimal_pumphouse()?;
    let folder = root().join("guests/target/small");
    for (language, project) in [
        ("c", "guests/c/examples/orders"),
        ("go", "tests/bench/handlers/go"),
        ("python", "tests/bench/handlers/python"),
        ("typescript", "tests/bench/handlers/typescript"),
    ] {
        build_project(&root().join(project), &folder.join(format!("{language}.wasm")))?;
    }
    Ok(())
}

fn build_minimal_pumphouse() -> Result<()> {
    run(&mut cargo(&["build", "-p", "pumphouse", "--no-default-features"]))?;
    Build::Minimal.save_pumphouse()
}

/// Builds only some packages.
pub(crate) fn build_some(packages: &[&str]) -> Result<()> {
    ensure_target()?;
    let mut arguments = vec!["build", "--quiet", "--release", "--target", TARGET];
    arguments.extend(packages.iter().flat_map(|package| ["-p", *package]));
    run(cargo(&arguments).current_dir(root().join("guests")))
}

/// Installs Rust's WebAssembly target, unless it is installed.
pub(crate) fn ensure_target() -> Result<()> {
    if installed().is_ok_and(|is_installed| is_installed) {
        return Ok(());
    }
    if run(Command::new("rustup").args(["target", "add", TARGET])).is_err() {
        bail!("the Rust target {TARGET} is needed for the guests: install it for your toolchain");
    }
    Ok(())
}

fn installed() -> Result<bool> {
    let sysroot = output(Command::new("rustc").args(["--print", "sysroot"]))?;
    let libraries = std::path::Path::new(sysroot.trim()).join("lib/rustlib").join(TARGET);
    Ok(libraries.is_dir())
}
