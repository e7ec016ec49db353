//! Builds projects in Go.
//!
//! Go's target for WASI has no network. So the build overlays a few files of the standard library,
//! which make `net/http` use `wasi:http` (ADR 41). Go's installation isn't changed.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

use anyhow::{Context, Result, anyhow, ensure};

use crate::bundle::Built;
use crate::guests::GO_OVERLAY;
use crate::project::Project;
use crate::tool;
use crate::wrap::wrap_module;

/// The file with the scheduler's empty hook, which `runtime/idle_wasip1.go` replaces.
const HOOK_FILE: &str = "runtime/lock_wasip1.go";
const HOOK: &str = "func beforeIdle(";

pub(crate) fn build(project: &Project) -> Result<Built> {
    let scratch = tempfile::tempdir().context("can't create a temporary folder")?;
    let root = scratch.path().join("go");
    create_root(project, &root)?;

    let module = scratch.path().join("module.wasm");
    let mut go = go(project, &root);
    // Without `-trimpath`, Go's cache would miss, and each component would be different.
    go.args(["build", "-buildmode=c-shared", "-trimpath"]);
    tool::run(go.arg("-o").arg(&module))
        .map_err(|error| explain(project, &root).unwrap_or(error))?;

    let component = wrap_module(&fs::read(module)?).context(
        "the project isn't a handler; its package `main` must call `pumphouse.Handle`, \
         as in a project from `pumphouse new`",
    )?;
    Built::with_assets(component, project)
}

fn go(project: &Project, root: &Path) -> Command {
    let mut go = Command::new(root.join("bin/go"));
    go.env("GOROOT", root).env("GOTOOLCHAIN", "local").current_dir(&project.folder);
    go.env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0");
    // Go would store another index of the standard library for each temporary root.
    go.env("GODEBUG", "goindex=0");
    go
}

/// Creates an installation of Go that consists of the overlay, and of links to the project's Go.
fn create_root(project: &Project, root: &Path) -> Result<()> {
    let real = tool::run(Command::new("go").args(["env", "GOROOT"]).current_dir(&project.folder))?;
    symlink(real.trim(), root)?;

    let with_hook = fs::read_to_string(root.join("src").join(HOOK_FILE)).unwrap_or_default();
    ensure!(with_hook.contains(HOOK), "this version of Go isn't supported; use Go 1.26");
    let without_hook = with_hook.replace(HOOK, "func _(");

    for (path, text) in GO_OVERLAY.iter().copied().chain([(HOOK_FILE, without_hook.as_str())]) {
        replace_file(root, &Path::new("src").join(path), text)
            .with_context(|| format!("can't write {path} into {}", root.display()))?;
    }
    Ok(())
}

/// Writes a file in a tree of links, without changing anything that they lead to.
fn replace_file(root: &Path, path: &Path, text: &str) -> io::Result<()> {
    let mut at = root.to_owned();
    for name in path {
        make_own_folder(&at)?;
        at.push(name);
    }

    if at.is_symlink() {
        fs::remove_file(&at)?;
    }
    fs::write(at, text)
}

/// Creates a folder. If a link to one is in its place, it gets a link to each entry of that.
fn make_own_folder(path: &Path) -> io::Result<()> {
    if !path.is_symlink() {
        return fs::create_dir_all(path);
    }

    let real = fs::read_link(path)?;
    fs::remove_file(path)?;
    fs::create_dir(path)?;
    for entry in fs::read_dir(real)? {
        let entry = entry?;
        symlink(entry.path(), path.join(entry.file_name()))?;
    }
    Ok(())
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
            "handlers can't use cgo; \
             replace these packages with ones in pure Go: {packages}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_real_installation_is_not_changed() {
        let folder = tempfile::tempdir().unwrap();
        let (real, root) = (folder.path().join("real"), folder.path().join("root"));
        fs::create_dir_all(real.join("src")).unwrap();
        for name in ["src/kept.go", "src/replaced.go"] {
            fs::write(real.join(name), "real").unwrap();
        }
        symlink(&real, &root).unwrap();

        for path in ["src/replaced.go", "src/new/added.go"] {
            replace_file(&root, Path::new(path), "ours").unwrap();
        }

        let texts = |root: &Path| {
            ["src/kept.go", "src/replaced.go", "src/new/added.go"]
                .map(|path| fs::read_to_string(root.join(path)).unwrap_or_default())
        };
        assert_eq!(texts(&root), ["real", "ours", "ours"]);
        assert_eq!(texts(&real), ["real", "real", ""]);
    }
}
