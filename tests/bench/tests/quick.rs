//! Runs some groups of the benchmark with `--quick`, and checks the results that don't depend on
//! the machine's speed. The benchmark itself fails if `docs/results/benchmarks.md` lacks one of its
//! rows.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::Command;

fn run(group: &str) -> String {
    let mut bench = Command::new(env!("CARGO_BIN_EXE_pumphouse-bench"));
    let output = bench.args([group, "--quick"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The first number in the row with this label.
fn number(table: &str, label: &str) -> f64 {
    let (_, cells) = table.split_once(&format!("| {label} | ")).unwrap();
    cells.split(' ').next().unwrap().parse().unwrap()
}

#[test]
fn messages_are_timed_with_and_without_deployments() {
    let table = run("deploy");
    assert!(number(&table, "publish to acknowledgement: median") > 0.0, "{table}");
    assert!(!table.contains("NaN"), "{table}");
}

/// The benchmark itself fails if there is no worker process.
#[test]
fn a_broker_is_measured_with_isolation() {
    let table = run("sqs");
    assert!(number(&table, "SQS: CPU") > 0.0, "{table}");
}

/// The benchmark itself fails if an event or a balance is wrong.
#[test]
fn handlers_with_effects_and_the_plain_consumer_do_the_same_work() {
    let table = run("effects");
    assert_eq!(table.matches(": messages |").count(), 7, "{table}");
    assert!(!table.contains("NaN"), "{table}");
}

#[test]
fn the_ledgers_with_batches_do_the_same_work() {
    let table = run("ledger-batches");
    assert_eq!(table.matches(": messages |").count(), 2, "{table}");
}

#[test]
fn messages_and_idle_hosts_need_few_statements() {
    let table = run("store");
    let statements = |name: &str| number(&table, &format!("{name}: statements"));

    // The limits leave room for purges and new connections.
    assert!(statements("message without deduplication") < 0.1, "{table}");
    assert!((1.5..3.0).contains(&statements("message at concurrency 1")), "{table}");
    assert!(statements("message at concurrency 256") < 1.0, "{table}");
    assert!(statements("second of an idle host") < 10.0, "{table}");
}
