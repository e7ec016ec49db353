//! Installs the tools for the tests into the target folder. Nothing here needs root.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, iter};

use anyhow::{Context, Result};

use crate::browser;
use crate::debian::Packages;
use crate::run::{check, root, target};
use crate::tools::{self, Missing};

/// The environment variable for the folder of downloads, which several clones can share.
const CACHE: &str = "PUMPHOUSE_TEST_CACHE";

/// The folder of downloads.
pub(crate) fn cache() -> PathBuf {
    root().join(env::var_os(CACHE).map_or_else(|| target().join("test-servers"), PathBuf::from))
}

/// The search path for tests. It starts with the installed tools.
pub(crate) fn search_path() -> Result<OsString> {
    let path = env::var_os("PATH").unwrap_or_default();
    Ok(env::join_paths(iter::once(cache().join("bin")).chain(env::split_paths(&path)))?)
}

/// Installs or finds the tools that are neither a server nor a language.
pub(crate) fn other_tools() -> Vec<Missing> {
    let missing = [
        tools::NAMESPACES.install(check_namespaces),
        tools::PROMTOOL.install(promtool),
        tools::OPENAPI.install(openapi_tools),
        tools::BROWSER.install(browser::install),
    ];
    missing.into_iter().flatten().collect()
}

/// Creates the same namespaces as the tests, and mounts a disk in them.
fn check_namespaces() -> Result<()> {
    let script = r#"[ "$(id -u)" = 0 ] || user=--map-root-user
        unshare $user --mount --pid --fork --mount-proc mount -t tmpfs tmpfs /tmp"#;
    check(Command::new("sh").args(["-c", script]))
}

/// Unpacks Debian's package, because installing it needs root and starts a server.
fn promtool() -> Result<()> {
    let path = search_path()?;
    let check_version = || check(Command::new("promtool").arg("--version").env("PATH", &path));
    if check_version().is_ok() {
        return Ok(());
    }

    let packages = Packages::new(cache().join("promtool"))?;
    // Debian 12 has no separate package.
    packages.download(&["promtool"]).or_else(|_| packages.download(&["prometheus"]))?;

    add_to_search_path(&packages.unpack()?.join("usr/bin/promtool"), "promtool")?;
    check_version()
}

fn openapi_tools() -> Result<()> {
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

/// Links only this program. The others in its folder, such as `python3`, must not hide the
/// system's.
pub(crate) fn add_to_search_path(program: &Path, name: &str) -> Result<()> {
    let links = cache().join("bin");
    fs::create_dir_all(&links)?;

    let link = links.join(name);
    // The link may not exist yet.
    let _ = fs::remove_file(&link);
    std::os::unix::fs::symlink(program, &link)
        .with_context(|| format!("can't create {}", link.display()))
}
