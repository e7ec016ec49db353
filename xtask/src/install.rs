//! Installs the tools for the tests into the target folder. Nothing here needs root.

use std::fs;
use std::process::Command;

use anyhow::Result;

use crate::cache::{add_to_search_path, cache, search_path};
use crate::debian::Packages;
use crate::run::{cargo, check, root, target};

/// Installs servers by their names in the crate `tests/brokers`. It runs that crate's program
/// instead of depending on the crate, because a dependency would have to be compiled before any
/// command of xtask could run.
pub(crate) fn servers(names: &[&str]) -> Result<()> {
    let program = target().join("debug/pumphouse-test-brokers");
    names.iter().try_for_each(|name| check(Command::new(&program).args(["install", name])))
}

/// Checks that this machine allows the tests' namespaces, by creating the same ones and mounting a
/// disk in them.
pub(crate) fn check_namespaces() -> Result<()> {
    let script = r#"[ "$(id -u)" = 0 ] || user=--map-root-user
        unshare $user --mount --pid --fork --mount-proc mount -t tmpfs tmpfs /tmp"#;
    check(Command::new("sh").args(["-c", script]))
}

/// Provides `promtool`. It only unpacks Debian's package, because installing the package needs root
/// and starts a server.
pub(crate) fn promtool() -> Result<()> {
    let path = search_path()?;
    let check_version = || check(Command::new("promtool").arg("--version").env("PATH", &path));
    if check_version().is_ok() {
        return Ok(());
    }

    let packages = Packages::new(cache().join("promtool"))?;
    // On Debian 12, `promtool` is part of the package `prometheus`.
    packages.download(&["promtool"]).or_else(|_| packages.download(&["prometheus"]))?;

    add_to_search_path(&packages.unpack()?.join("usr/bin/promtool"), "promtool")?;
    check_version()
}

/// Installs `wac` as `docs/guides/components.md` does, but without optimizations, which take
/// minutes to compile.
pub(crate) fn wac() -> Result<()> {
    let folder = cache().join("wac");
    // Does nothing if this version is installed.
    let mut install = cargo(&["install", "--locked", "wac-cli@0.12.0", "--debug"]);
    check(install.args(["--no-default-features", "--features", "wit", "--root"]).arg(&folder))?;
    add_to_search_path(&folder.join("bin/wac"), "wac")
}

pub(crate) fn openapi_tools() -> Result<()> {
    let requirements = root().join("tests/e2e/requirements.txt");
    let folder = cache().join("openapi");
    let installed = folder.join("requirements.txt");

    if fs::read(&installed).ok() != Some(fs::read(&requirements)?) {
        check(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&folder))?;
        let mut pip = Command::new(folder.join("bin/pip"));
        // Compiling all modules in advance takes longer than the tests.
        pip.args(["install", "--quiet", "--no-compile", "--requirement"]);
        check(pip.arg(&requirements))?;
        fs::copy(&requirements, &installed)?;
    }

    add_to_search_path(&folder.join("bin/schemathesis"), "schemathesis")?;
    add_to_search_path(&folder.join("bin/openapi-spec-validator"), "openapi-spec-validator")
}
