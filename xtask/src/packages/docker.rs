//! Runs Docker's client, and removes what the test has created in the engine.

use std::process::Command;

use anyhow::{Result, ensure};

use crate::run::{check, output, root, run};

/// The name of Compose's project. The name of everything that we create starts with it.
pub(super) const PROJECT: &str = "pumphouse-packages-test";
/// The image from the Dockerfile.
pub(super) const IMAGE: &str = "pumphouse-packages-test-image";
/// Compose creates this network and this container.
pub(super) const NETWORK: &str = "pumphouse-packages-test_default";
pub(super) const POSTGRES: &str = "pumphouse-packages-test-postgres-1";

pub(super) fn docker(arguments: &[&str]) -> Command {
    let mut command = Command::new("docker");
    command.args(arguments).current_dir(root());
    command
}

/// One field of a container, such as `.State.ExitCode`.
pub(super) fn inspect(container: &str, field: &str) -> Result<String> {
    let format = format!("--format={{{{{field}}}}}");
    Ok(output(&mut docker(&["inspect", &format, container]))?.trim().to_owned())
}

/// Both output streams of a container.
pub(super) fn log(container: &str) -> Result<String> {
    let output = docker(&["logs", container]).output()?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success(), "can't read the log of {container}: {text}");
    Ok(text)
}

pub(super) fn print_logs() -> Result<()> {
    for name in containers()? {
        run(&mut docker(&["logs", "--tail=20", &name]))?;
    }
    Ok(())
}

pub(super) fn remove_all() -> Result<()> {
    for name in containers()? {
        check(&mut docker(&["rm", "--force", "--volumes", &name]))?;
    }
    for (kind, format) in
        [("volume", "{{.Name}}"), ("network", "{{.Name}}"), ("image", "{{.Repository}}")]
    {
        for name in list_ours(&[kind, "ls", "--format", format])? {
            check(&mut docker(&[kind, "rm", &name]))?;
        }
    }
    Ok(())
}

fn containers() -> Result<Vec<String>> {
    list_ours(&["ps", "--all", "--format={{.Names}}"])
}

fn list_ours(arguments: &[&str]) -> Result<Vec<String>> {
    let names = output(&mut docker(arguments))?;
    Ok(names.lines().filter(|name| name.starts_with(PROJECT)).map(str::to_owned).collect())
}
