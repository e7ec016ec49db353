//! The commands that take minutes: `conformance`, `hostile`, `libraries`, `runtimes`, `random`,
//! `memory`, `idle` and `fuzz`. The usage text in `main.rs` describes each.

use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::builds::Build;
use crate::cache::search_path;
use crate::groups::{self, QUICK};
use crate::run::{cargo, remove_package_variables, root, run};
use crate::{brokers, guests, install, programs, tools};

const RUNS: &str = "20";
const SECONDS: &str = "60";

/// Runs all conformance trials of these groups, or of all brokers, and writes their columns in
/// `docs/results/conformance.md`.
pub(crate) fn conformance(named: &[&str]) -> Result<()> {
    let known = Vec::from_iter([QUICK].into_iter().chain(brokers::ALL.iter().map(|it| it.name)));
    let groups = if named.is_empty() { &known } else { named };
    ensure!(
        groups.iter().all(|group| known.contains(group)),
        "unknown group; expected one or more of {}",
        known.join(", ")
    );

    guests::build()?;
    Build::Minimal.build_binaries()?;
    if let Some(missing) = tools::install(groups::tools(&groups::select(groups)?)).first() {
        bail!("can't prepare {}; {}", missing.tool.name, missing.tool.advice);
    }

    let mut suite = Build::Full.cargo(&["test", "--test", "conformance"]);
    if !named.is_empty() {
        suite.env("PUMPHOUSE_TEST_GROUPS", named.join(","));
    }
    run(suite.env("PUMPHOUSE_WRITE_CONFORMANCE", "1"))
}

/// Runs the conformance suite in the account that the environment names.
pub(crate) fn conformance_in_cloud(service: &str, arguments: &[&str]) -> Result<()> {
    guests::build()?;
    // The suite replaces this process, so that after Ctrl-C the shell waits for its cleanup.
    let error = programs::build_conformance()?.args(["--cloud", service]).args(arguments).exec();
    Err(error).context("can't start the conformance suite")
}

/// Measures the hostile guests, or only those whose name contains `named`, and writes their table.
pub(crate) fn hostile(named: Option<&str>) -> Result<()> {
    guests::build()?;
    let mut suite = cargo(&["test", "--release", "-p", "pumphouse-hostile", "--test", "hostile"]);
    match named {
        Some("--missing") => suite.env("PUMPHOUSE_WRITE_HOSTILE", "missing"),
        _ => suite.env("PUMPHOUSE_WRITE_HOSTILE", "figures").arg("--").args(named),
    };
    run(&mut suite)
}

/// Runs the tests of all third-party libraries. It also follows `docs/guides/components.md` with
/// toolchains other than Rust's. `named` selects tests by a part of their name. A complete run
/// writes `docs/results/libraries.md`.
pub(crate) fn libraries(named: &[&str]) -> Result<()> {
    install::wac()?;
    let programs = ["test", "--no-fail-fast", "--test", "libraries", "--test", "embedded"];
    run_libraries(&mut Build::Full.cargo(&programs), named)
}

/// Runs copies of the libraries' projects, with the newest versions of their direct dependencies.
pub(crate) fn newest_libraries(named: &[&str]) -> Result<()> {
    let mut suite = Build::Full.cargo(&["test", "--test", "libraries"]);
    run_libraries(suite.env("PUMPHOUSE_NEWEST_LIBRARIES", "1"), named)
}

fn run_libraries(suite: &mut Command, named: &[&str]) -> Result<()> {
    guests::ensure_target()?;
    Build::Full.build_binaries()?;
    suite.arg("--").args(named).env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    run(suite.env("PUMPHOUSE_ALL_LIBRARIES", "1").env("PATH", search_path()?))
}

/// Compares handlers with the real runtimes. Takes `[--write] [NAME]`.
pub(crate) fn runtimes(arguments: &[&str]) -> Result<()> {
    let (writes, named): (Vec<&str>, Vec<&str>) =
        arguments.iter().partition(|it| **it == "--write");
    ensure!(named.len() < 2, "usage: cargo xtask runtimes [--write] [NAME]");
    Build::Full.build_binaries()?;

    let mut suite = Build::Full.cargo(&["test", "--test", "runtimes"]);
    suite.arg("--").args(named).env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    if !writes.is_empty() {
        suite.env("PUMPHOUSE_WRITE_RUNTIMES", "1");
    }
    run(suite.env("PUMPHOUSE_ALL_RUNTIMES", "1"))
}

/// Runs the random test. Takes `[--runs N] [--seed N] [--with TAG,…] [--messages N] [--jobs N]`.
pub(crate) fn random(arguments: &[&str]) -> Result<()> {
    let mut test = Build::Full.cargo(&["test", "--test", "random"]);
    test.arg("--");
    // `--seed` repeats an earlier run, so it means one run unless `--runs` is given too.
    test.env("PUMPHOUSE_RANDOM_RUNS", if arguments.contains(&"--seed") { "1" } else { RUNS });
    for option in arguments.chunks(2) {
        match option {
            ["--runs", runs] => test.env("PUMPHOUSE_RANDOM_RUNS", runs),
            ["--seed", seed] => test.env("PUMPHOUSE_RANDOM_SEED", seed),
            ["--with", words] => test.env("PUMPHOUSE_RANDOM_WITH", words),
            ["--messages", messages] => test.env("PUMPHOUSE_RANDOM_MESSAGES", messages),
            ["--jobs", jobs] => test.args(["--test-threads", jobs]),
            _ => bail!(
                "usage: cargo xtask random [--runs N] [--seed N] [--with TAG,...] [--messages N] [--jobs N]"
            ),
        };
    }
    guests::build()?;
    Build::Full.build_binaries()?;
    if std::env::var_os("PUMPHOUSE_BINARY").is_none() {
        test.env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    }
    run(&mut test)
}

/// Attacks hosts that have little memory. Takes `[--seconds N]`.
pub(crate) fn memory(arguments: &[&str]) -> Result<()> {
    let seconds: u64 = match arguments {
        [] => 120,
        ["--seconds", seconds] => seconds.parse().context("the number of seconds")?,
        _ => bail!("usage: cargo xtask memory [--seconds N]"),
    };
    guests::build()?;

    let mut test = Build::Full.cargo(&["test", "--test", "memory"]);
    if std::env::var_os("PUMPHOUSE_BINARY").is_none() {
        Build::Full.build_binaries()?;
        test.env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    }
    run(test.env("PUMPHOUSE_MEMORY_SECONDS", seconds.to_string()))
}

/// Checks that idle hosts log nothing and stay connected. Takes `[--seconds N]`.
pub(crate) fn idle(arguments: &[&str]) -> Result<()> {
    let seconds: u64 = match arguments {
        [] => 600,
        ["--seconds", seconds] => seconds.parse().context("the number of seconds")?,
        _ => bail!("usage: cargo xtask idle [--seconds N]"),
    };
    guests::build()?;
    Build::Full.build_binaries()?;

    let mut test = Build::Full.cargo(&["test", "--test", "cloud"]);
    test.env("PUMPHOUSE_BINARY", Build::Full.pumphouse());
    run(test.env("PUMPHOUSE_IDLE_SECONDS", seconds.to_string()))
}

/// Fuzzes one target, or all in turn. Takes `[TARGET] [--seconds N]`.
pub(crate) fn fuzz(arguments: &[&str]) -> Result<()> {
    let (only, seconds) = match arguments {
        [] => (None, SECONDS),
        ["--seconds", seconds] => (None, *seconds),
        [target] => (Some(*target), SECONDS),
        [target, "--seconds", seconds] => (Some(*target), *seconds),
        _ => bail!("usage: cargo xtask fuzz [TARGET] [--seconds N]"),
    };
    let seconds: u64 = seconds.parse().context("the number of seconds")?;
    let targets = targets()?;
    if let Some(only) = only {
        ensure!(
            targets.iter().any(|it| it == only),
            "unknown target; expected one of {}",
            targets.join(", ")
        );
    }
    // Starts from the host's versions. Cargo adds the fuzzer's own crates.
    std::fs::copy(root().join("Cargo.lock"), root().join("fuzz/Cargo.lock"))?;
    for target in targets.iter().filter(|it| only.is_none_or(|only| it.as_str() == only)) {
        run(&mut fuzz_one(target, seconds))?;
    }
    Ok(())
}

/// Prepares the command that fuzzes one target. It starts with the committed inputs, and saves new
/// ones in a folder that isn't committed.
fn fuzz_one(target: &str, seconds: u64) -> Command {
    let found = format!("fuzz/target/corpus/{target}");
    let committed = format!("fuzz/corpus/{target}");
    // The folder may already exist.
    let _ = std::fs::create_dir_all(root().join(&found));
    let mut command = Command::new("cargo");
    // These variables name the toolchain that runs xtask, and would override `+nightly`.
    command.env_remove("CARGO").env_remove("RUSTUP_TOOLCHAIN").current_dir(root());
    remove_package_variables(&mut command);
    command.args([
        "+nightly",
        "fuzz",
        "run",
        "--sanitizer",
        "none",
        target,
        &found,
        &committed,
        "--",
    ]);
    let bounds =
        [format!("-max_total_time={seconds}"), "-max_len=8192".into(), "-timeout=60".into()];
    command.args(bounds).arg("-rss_limit_mb=4096");
    command
}

/// The names of the programs in `fuzz/fuzz_targets`.
fn targets() -> Result<Vec<String>> {
    let mut targets = Vec::new();
    for entry in std::fs::read_dir(root().join("fuzz/fuzz_targets"))? {
        let path = entry?.path();
        targets.extend(path.file_stem().map(|name| name.to_string_lossy().into_owned()));
    }
    targets.sort();
    Ok(targets)
}
