//! Builds projects in Go.
//!
//! Go's target for WASI has no network. So the build overlays a few files of the standard library,
//! which make `net/http` use `wasi:http` (ADR 41). Go's installation isn't changed.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};

use super::{Built, Project, tool};
use crate::commands::wrap;

macro_rules! overlay {
    ($($path:literal,)+) => {
        &[$(($path, include_str!(concat!("../../../../../guests/go/overlay/", $path)))),+]
    };
}

/// The files to add or replace, by their paths in the standard library.
const OVERLAY: &[(&str, &str)] = overlay![
    "net/http/internal/wasi/abi.go",
    "net/http/internal/wasi/body.go",
    "net/http/internal/wasi/errors.go",
    "net/http/internal/wasi/poll.go",
    "net/http/internal/wasi/send.go",
    "net/http/internal/wasi/upload.go",
    "net/http/request_wasip1.go",
    "net/http/roundtrip.go",
    "runtime/idle_wasip1.go",
];

/// The file with the scheduler's empty hook, which `runtime/idle_wasip1.go` replaces.
const HOOK_FILE: &str = "runtime/lock_wasip1.go";
const HOOK: &str = "func beforeIdle(";

pub(super) fn build(project: &Project) -> Result<Built> {
    let scratch = tempfile::tempdir().context("can't create a temporary folder")?;
    let root = link_root(project, scratch.path())?;
    let overlay = write_overlay(&root, scratch.path())?;

    let module = scratch.path().join("module.wasm");
    let mut go = go(project, &root);
    // Without `-trimpath`, the temporary folder's name would make each component different.
    go.args(["build", "-buildmode=c-shared", "-trimpath", "-overlay"]).arg(overlay);
    tool::run(go.arg("-o").arg(&module))
        .map_err(|error| explain(project, &root).unwrap_or(error))?;

    let component = wrap::component(&fs::read(module)?).context(
        "the project isn't a handler; its package `main` must call `pumphouse.Handle`, \
         as in a project from `pumphouse new`",
    )?;
    Built::with_assets(component, project)
}

/// Returns a link to the installation of Go that the project uses. Go refuses to overlay files in
/// its module cache, where it keeps the versions that it has downloaded.
fn link_root(project: &Project, scratch: &Path) -> Result<PathBuf> {
    let root = tool::run(Command::new("go").args(["env", "GOROOT"]).current_dir(&project.folder))?;
    let link = scratch.join("go");
    std::os::unix::fs::symlink(root.trim(), &link)?;
    Ok(link)
}

fn go(project: &Project, root: &Path) -> Command {
    let mut go = Command::new(root.join("bin/go"));
    go.env("GOROOT", root).env("GOTOOLCHAIN", "local").current_dir(&project.folder);
    go.env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0");
    go
}

/// Writes the overlay's files, and returns the path of their list.
fn write_overlay(root: &Path, scratch: &Path) -> Result<PathBuf> {
    let library = root.join("src");
    let with_hook = fs::read_to_string(library.join(HOOK_FILE)).unwrap_or_default();
    ensure!(with_hook.contains(HOOK), "this version of Go isn't supported; use Go 1.26");
    let without_hook = with_hook.replace(HOOK, "func _(");

    let mut replacements = BTreeMap::new();
    for (path, text) in OVERLAY.iter().copied().chain([(HOOK_FILE, without_hook.as_str())]) {
        let file = scratch.join(path.replace('/', "-"));
        fs::write(&file, text)?;
        replacements.insert(library.join(path), file);
    }

    let list = scratch.join("overlay.json");
    fs::write(&list, serde_json::to_vec(&BTreeMap::from([("Replace", replacements)]))?)?;
    Ok(list)
}

/// Names the packages that use cgo. Go's own error only mentions build constraints, or the names
/// that it misses.
fn explain(project: &Project, root: &Path) -> Option<anyhow::Error> {
    let format = "{{if and .CgoFiles (not .Standard)}}{{.ImportPath}}{{end}}";
    let mut list = go(project, root);
    let packages =
        tool::ask(list.env("CGO_ENABLED", "1").args(["list", "-e", "-deps", "-f", format]));

    let packages = packages.split_whitespace().collect::<Vec<_>>().join(", ");
    (!packages.is_empty()).then(|| {
        anyhow!(
            "the build failed, perhaps because handlers can't use cgo; \
             replace these packages with ones in pure Go: {packages}"
        )
    })
}
