//! Installs the pinned tools of `xtask/lint` into the cache.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::cache::cache;
use crate::run::{check, root, target};

/// A file in the folder of the tools' versions and settings.
pub(super) fn config(name: &str) -> PathBuf {
    root().join("xtask/lint").join(name)
}

/// A file or folder in which a tool remembers its results for this clone.
pub(super) fn results(name: &str) -> PathBuf {
    root().join(target()).join("lint").join(name)
}

pub(super) fn npm_folder() -> PathBuf {
    cache().join("lint/npm")
}

pub(super) fn npm_program(name: &str) -> PathBuf {
    npm_folder().join("node_modules/.bin").join(name)
}

fn pip_folder() -> PathBuf {
    cache().join("lint/pip")
}

pub(super) fn pip_program(name: &str) -> PathBuf {
    pip_folder().join("bin").join(name)
}

pub(super) fn install_from_npm() -> Result<()> {
    let installed = install_once("package-lock.json", &npm_folder(), |folder| {
        for name in ["package.json", "package-lock.json"] {
            fs::copy(config(name), folder.join(name))?;
        }
        let mut npm = Command::new("npm");
        npm.args(["ci", "--include=dev", "--ignore-scripts", "--no-audit"]);
        check(npm.current_dir(folder))
    });
    installed.context("can't install the linters; they need Node.js 20 or later, with npm")
}

pub(super) fn install_from_pypi() -> Result<()> {
    let installed = install_once("requirements.txt", &pip_folder(), |folder| {
        check(Command::new("python3").args(["-m", "venv"]).arg(folder))?;
        let mut pip = Command::new(pip_program("pip"));
        pip.args(["install", "--quiet", "--no-compile", "--only-binary=:all:", "--requirement"]);
        check(pip.arg(config("requirements.txt")))
    });
    installed.context("can't install the linters; they need Python 3.10 or later, with venv")
}

/// Calls `install` with an empty folder, unless it has succeeded with the same file of versions.
fn install_once(versions: &str, folder: &Path, install: fn(&Path) -> Result<()>) -> Result<()> {
    let (wanted, installed) = (fs::read(config(versions))?, folder.join("installed"));
    if fs::read(&installed).is_ok_and(|found| found == wanted) {
        return Ok(());
    }

    println!("installing the tools in xtask/lint/{versions}");
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    install(folder)?;
    Ok(fs::write(installed, wanted)?)
}
