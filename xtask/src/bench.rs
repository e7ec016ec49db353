//! Runs the benchmarks. The first argument names a group of them, such as `everyday` or `kafka`.
//! Each benchmark is a row of a table in `docs/results/benchmarks.md`.

use anyhow::Result;

use crate::{chart, guests, run};

const BINARY_VARIABLE: &str = "PUMPHOUSE_BINARY";
/// The Rust handlers of the groups that use the host as a library.
const GUESTS: [&str; 8] = [
    "bench",
    "bench-batch",
    "conformance",
    "forward",
    "hostile",
    "ledger",
    "ledger-batch",
    "orders",
];

/// Returns `None` if the arguments are invalid.
pub(crate) fn run(arguments: &[&str]) -> Option<Result<()>> {
    if arguments == ["chart"] {
        return Some(chart::write());
    }

    let measured = measure(arguments)?;
    // Draw the chart even after a failure, because the run may already have updated some rows.
    let drawn = if arguments.contains(&"--write") { chart::write() } else { Ok(()) };
    Some(measured.and(drawn))
}

fn measure(arguments: &[&str]) -> Option<Result<()>> {
    match *arguments {
        [] => Some(everyday(&["everyday"]).and(in_process(&[]))),
        // If rows are named, pass on only their names, without the group's.
        ["everyday" | "everyday-long" | "isolation" | "backlog", row, ..]
            if !row.starts_with('-') =>
        {
            Some(everyday(arguments.get(1..)?))
        }
        ["everyday" | "everyday-long" | "isolation" | "backlog", ..] => Some(everyday(arguments)),
        ["customers" | "defaults", ..] => Some(with_test_handlers(arguments)),
        [first, ..] if first.starts_with('-') => None,
        _ => Some(in_process(arguments)),
    }
}

fn with_test_handlers(arguments: &[&str]) -> Result<()> {
    guests::build_some(&["bench", "bench-spin", "conformance"])?;
    everyday(arguments)
}

/// Measures the program in `PUMPHOUSE_BINARY`, or else the packages' build with only the measured
/// brokers.
fn everyday(arguments: &[&str]) -> Result<()> {
    let mut bench = run::cargo(&["run", "-p", "pumphouse-bench-everyday", "--"]);
    let binary = match std::env::var_os(BINARY_VARIABLE) {
        Some(binary) => std::path::absolute(binary)?,
        None => {
            let mut build = run::cargo(&["build", "--profile", "fast", "-p", "pumphouse"]);
            run::run(build.args([
                "--no-default-features",
                "--features",
                "sqs,pubsub,pgmq,rabbitmq,kafka,redis,postgres",
            ]))?;
            run::target().join("fast/pumphouse")
        }
    };
    run::run(bench.args(arguments).env(BINARY_VARIABLE, binary))
}

/// Runs the groups that use the host's crates as libraries.
fn in_process(arguments: &[&str]) -> Result<()> {
    guests::build_some(&GUESTS)?;
    if arguments.is_empty() || arguments.contains(&"instances") {
        guests::build_small_handlers()?;
    }
    let mut bench = run::cargo(&["run", "--profile", "fast", "-p", "pumphouse-bench", "--"]);
    run::run(bench.args(arguments))
}
