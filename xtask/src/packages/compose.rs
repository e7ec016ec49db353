//! Runs `docker-compose.yaml` as a separate project.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use super::docker::{PROJECT, docker, inspect};
use super::images::{BaseImages, stand_in};
use super::wait::wait_for;
use crate::run::{check, output, run};

/// Checks that the Compose file's hosts handle a message. Leaves PostgreSQL running, because the
/// rollout test uses it.
pub(super) fn test(bases: &BaseImages, folder: &Path) -> Result<()> {
    let overrides = write_overrides(bases, folder)?;
    let compose = |arguments: &[&str]| -> Command {
        let mut command = docker(&["compose", "--project-name", PROJECT]);
        command.args(["--file=docker-compose.yaml", "--file"]).arg(&overrides).args(arguments);
        command
    };

    run(&mut compose(&["up", "--detach"]))?;
    wait_for("the greeting in a host's log", || {
        let code = inspect(&format!("{PROJECT}-sender-1"), ".State.ExitCode")?;
        ensure!(code == "0", "Compose's sender exited with code {code}");
        Ok(output(&mut compose(&["logs", "host-1", "host-2"]))?.contains("Hello, Compose!"))
    })?;
    run(&mut compose(&["logs", "host-1", "host-2", "sender"]))?;
    run(&mut compose(&["exec", "-T", "host-1", "pumphouse", "status"]))?;
    check(&mut compose(&["stop", "host-1", "host-2"]))
}

/// Writes a second Compose file, and returns its path. That file selects the stand-ins for the base
/// images, if there are any. It also removes the published ports, which may be in use.
fn write_overrides(bases: &BaseImages, folder: &Path) -> Result<PathBuf> {
    let build = format!("build: {{ args: {:?} }}", bases.build_arguments());
    let image = match bases {
        BaseImages::Registry => String::new(),
        BaseImages::StandIns { .. } => format!("image: {}", stand_in("postgres")),
    };
    let text = format!(
        "services:
           host-1: {{ ports: !reset [], {build} }}
           host-2: {{ ports: !reset [], {build} }}
           sender: {{ {build} }}
           postgres: {{ ports: !reset [], {image} }}"
    );

    let path = folder.join("overrides.yaml");
    fs::write(&path, text)?;
    Ok(path)
}
