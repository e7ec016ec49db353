//! Builds projects in Rust with cargo, whose target for WASI 0.2 already produces a component.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use serde::Deserialize;

use crate::bundle::Built;
use crate::project::Project;
use crate::tool;

const TARGET: &str = "wasm32-wasip2";

const USE_SDK: &str =
    "for HTTP, use `pumphouse_sdk::fetch` or the crate `wstd`; for TCP, `pumphouse_sdk::tcp`";

/// Crates that often fail to build, with the reason and an alternative.
const KNOWN_CRATES: [(&str, &str, &str); 5] = [
    ("reqwest", "needs native sockets", USE_SDK),
    ("mio", "needs native sockets, for example for tokio's feature `net`", USE_SDK),
    ("socket2", "needs native sockets", USE_SDK),
    ("openssl-sys", "needs OpenSSL", "the host does TLS, and crates such as `sha2` do the rest"),
    ("tokio", "has no threads here", "enable only `sync`, `macros`, `io-util`, `rt` and `time`"),
];

/// A line of cargo's output that describes a compiled crate.
#[derive(Deserialize)]
struct Artifact {
    manifest_path: PathBuf,
    target: Target,
    filenames: Vec<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    crate_types: Vec<String>,
}

pub(crate) fn build(project: &Project) -> Result<Built> {
    check_target(project)?;

    let mut cargo = cargo(project, "build");
    cargo.args(["--release", "--message-format=json-render-diagnostics"]);
    let messages = tool::run(&mut cargo).map_err(|error| explain(project).unwrap_or(error))?;

    let path = find_component(&messages, &project.folder.join("Cargo.toml")).context(
        "cargo built no component; build in the handler's own folder, and add \
         `crate-type = [\"cdylib\"]` to the section `[lib]` of its Cargo.toml",
    )?;
    let component = fs::read(&path).with_context(|| format!("can't read {}", path.display()))?;
    Built::with_assets(component, project)
}

fn cargo(project: &Project, command: &str) -> Command {
    let mut cargo = Command::new("cargo");
    cargo.args([command, "--target", TARGET]).current_dir(&project.folder);
    cargo
}

/// Fails if Rust's WebAssembly target isn't installed. Cargo would notice that too, but would print
/// an error for each crate.
fn check_target(project: &Project) -> Result<()> {
    let mut rustc = Command::new("rustc");
    rustc.args(["--print", "target-libdir", "--target", TARGET]).current_dir(&project.folder);
    ensure!(
        Path::new(tool::run(&mut rustc)?.trim()).is_dir(),
        "Rust's WebAssembly target is missing; run `rustup target add {TARGET}`"
    );
    Ok(())
}

fn find_component(messages: &str, manifest: &Path) -> Option<PathBuf> {
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    artifacts
        .filter(|artifact| artifact.manifest_path == manifest)
        .filter(|artifact| artifact.target.crate_types.iter().any(|kind| kind == "cdylib"))
        .flat_map(|artifact| artifact.filenames)
        .find(|file| file.extension().is_some_and(|extension| extension == "wasm"))
}

/// Names the dependencies that may have made the build fail.
fn explain(project: &Project) -> Option<anyhow::Error> {
    let mut tree = cargo(project, "tree");
    let tree = tool::ask(tree.args(["--offline", "--edges=normal", "--prefix=none"]));
    let is_used = |name: &str| tree.lines().any(|line| line.split(' ').next() == Some(name));

    let used = KNOWN_CRATES.iter().filter(|(name, ..)| is_used(name));
    let lines: Vec<_> =
        used.map(|(name, reason, instead)| format!("  {name} {reason}; {instead}")).collect();
    (!lines.is_empty()).then(|| anyhow!("a crate may be the cause:\n{}", lines.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a project whose only dependency is a crate with this name and source.
    fn error_with_dependency(name: &str, source: &str) -> String {
        let folder = tempfile::tempdir().unwrap();
        let package = |name| format!("[package]\nname = '{name}'\nedition = '2024'\n");
        let dependency = format!("[dependencies]\n{name}.path = 'dependency'\n[workspace]");
        for (path, text) in [
            ("Cargo.toml", package("orders") + &dependency),
            ("src/lib.rs", String::new()),
            ("dependency/Cargo.toml", package(name) + "[lib]\ncrate-type = ['lib', 'cdylib']"),
            ("dependency/src/lib.rs", source.to_owned()),
        ] {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        build(&Project::open(folder.path(), None).unwrap()).err().unwrap().to_string()
    }

    #[test]
    fn a_library_that_is_no_cdylib_is_explained_even_if_a_dependency_is_one() {
        let error = error_with_dependency("prices", "");
        assert!(error.contains(r#"crate-type = ["cdylib"]"#), "{error}");
    }

    #[test]
    fn a_failed_build_names_a_crate_that_needs_sockets() {
        let error = error_with_dependency("socket2", "use std::os::unix::net;");
        assert!(
            error.ends_with(&format!(":\n  socket2 needs native sockets; {USE_SDK}")),
            "{error}"
        );
    }
}
