//! Runs other programs and prints their command lines.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::thread::{self, ScopedJoinHandle};

use anyhow::{Context, Result, bail};

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.parent().unwrap_or(here).to_owned()
}

/// Cargo's target directory.
pub(crate) fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("target"), PathBuf::from)
}

/// Returns an empty folder in the target directory.
pub(crate) fn recreate_folder(name: &str) -> Result<PathBuf> {
    let folder = std::path::absolute(target().join(name))?;
    if folder.exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// Prefixes of the variables that describe xtask's own package.
const PACKAGE_VARIABLES: [&str; 2] = ["CARGO_PKG_", "CARGO_MANIFEST_"];

/// Prepares a cargo command in the root of the repository.
pub(crate) fn cargo(arguments: &[&str]) -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(arguments).current_dir(root());
    remove_package_variables(&mut command);
    // Incremental compilation makes a first build slower.
    if std::env::var_os("CARGO_INCREMENTAL").is_none() {
        command.env("CARGO_INCREMENTAL", "0");
    }
    command
}

/// Returns the same command, but it gets only the processor time that others leave.
pub(crate) fn at_low_priority(command: &Command) -> Command {
    wrap("nice", &["-n", "19"], command)
}

/// Returns the same command, with Linux's usual limit on open files. macOS starts with 256.
pub(crate) fn with_usual_file_limit(command: &Command) -> Command {
    wrap("sh", &["-c", r#"ulimit -Sn 1024; exec "$@""#, "sh"], command)
}

fn wrap(program: &str, arguments: &[&str], command: &Command) -> Command {
    let mut wrapper = Command::new(program);
    wrapper.args(arguments).arg(command.get_program()).args(command.get_args());
    wrapper.current_dir(command.get_current_dir().unwrap_or(&root()));
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => wrapper.env(name, value),
            None => wrapper.env_remove(name),
        };
    }
    wrapper
}

/// Removes the variables that describe xtask's own package. Build scripts read them, so cargo would
/// otherwise recompile many packages whenever somebody switches between xtask and plain cargo.
pub(crate) fn remove_package_variables(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        if PACKAGE_VARIABLES
            .iter()
            .any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes()))
        {
            command.env_remove(name);
        }
    }
}

/// Prints the command, runs it, and shows its output.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let line = command_line(command);
    println!("\n$ {line}");
    let status = command.status().with_context(|| format!("{line} could not be started"))?;
    if !status.success() {
        bail!("{line} failed: {status}");
    }
    Ok(())
}

fn command_line(command: &Command) -> String {
    let program = Path::new(command.get_program()).file_name().unwrap_or_default();
    let words = std::iter::once(program).chain(command.get_args());
    words.map(|word| word.to_string_lossy().into_owned()).collect::<Vec<_>>().join(" ")
}

/// Runs the command and returns its output.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let line = command_line(command);
    let output = command.output().with_context(|| format!("{line} could not be started"))?;
    if !output.status.success() {
        bail!("{line} failed: {}\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs the command silently. If it fails, the error includes its standard error.
pub(crate) fn check(command: &mut Command) -> Result<()> {
    output(command).map(drop)
}

/// Waits for a thread, and passes its panic on.
pub(crate) fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}

/// Calls `work` for each item, on this many threads. The results are in no particular order.
pub(crate) fn map_concurrently<T: Send, R: Send>(
    threads: usize,
    items: Vec<T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let items = Mutex::new(items.into_iter());
    let next = || items.lock().ok()?.next();
    let worker = || Vec::from_iter(std::iter::from_fn(next).map(&work));

    thread::scope(|scope| {
        let workers = Vec::from_iter((0..threads).map(|_| scope.spawn(worker)));
        workers.into_iter().flat_map(join).collect()
    })
}
