//! Runs the benchmarks, which compare ratios within one run with their targets.

use std::path::PathBuf;

use anyhow::Result;

use crate::guests;
use crate::run;

const BINARY_VARIABLE: &str = "PUMPHOUSE_BINARY";

/// Returns `None` if the arguments are invalid.
pub(crate) fn run(arguments: &[&str]) -> Option<Result<()>> {
    match *arguments {
        [] => Some(everyday(&["everyday"]).and(in_process(&[]))),
        // The names of single rows replace their group.
        ["everyday" | "everyday-long" | "isolation", row, ..] if !row.starts_with('-') => {
            Some(everyday(arguments.get(1..)?))
        }
        ["everyday" | "everyday-long" | "isolation", ..] => Some(everyday(arguments)),
        [_] | ["store" | "deploy" | "effects", ..] => Some(in_process(arguments)),
        _ => None,
    }
}

/// Measures the program in `PUMPHOUSE_BINARY`, or else a release build with only SQS.
fn everyday(arguments: &[&str]) -> Result<()> {
    let mut bench = run::cargo(&["run", "-p", "pumphouse-bench-everyday", "--"]);
    let binary = match std::env::var_os(BINARY_VARIABLE) {
        Some(binary) => std::path::absolute(binary)?,
        None => {
            let mut build = run::cargo(&["build", "--release", "-p", "pumphouse"]);
            run::run(build.args(["--no-default-features", "--features", "sqs"]))?;
            run::target().join("release/pumphouse")
        }
    };
    run::run(bench.args(arguments).env(BINARY_VARIABLE, binary))
}

/// Runs the groups that use the host's crates as libraries.
fn in_process(arguments: &[&str]) -> Result<()> {
    guests::build_some(&[
        "bench",
        "bare",
        "conformance",
        "forward",
        "hostile",
        "ledger",
        "orders",
    ])?;
    let mut bench = run::cargo(&["run", "--release", "-p", "pumphouse-bench", "--"]);
    bench.args(arguments);
    if matches!(arguments, [] | ["sandbox"])
        && let Some(peer) = peer()
    {
        bench.env("PUMPHOUSE_BENCH_PEER", peer);
    }
    run::run(&mut bench)
}

/// Builds another plug-in host for comparison. It has its own workspace and its own engine. Returns
/// `None` if it doesn't build.
fn peer() -> Option<PathBuf> {
    let folder = run::target().join("peer");
    let manifest = run::root().join("tests/peer/Cargo.toml");
    let mut build = run::cargo(&["build", "--release", "--locked", "--manifest-path"]);
    build.arg(manifest).arg("--target-dir").arg(&folder);
    match run::run(&mut build) {
        Ok(()) => Some(folder.join("release/pumphouse-bench-peer")),
        Err(error) => {
            println!("no plug-in host to compare with: {error:#}");
            None
        }
    }
}
