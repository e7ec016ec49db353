//! The short forms of three groups. They check what doesn't depend on the machine's speed.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::process::Command;

use serde_json::Value;

fn run(group: &str) -> Value {
    let mut bench = Command::new(env!("CARGO_BIN_EXE_pumphouse-bench"));
    let output = bench.args([group, "--quick", "--json"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn messages_are_timed_with_and_without_deployments() {
    let report = run("deploy");
    let mut lines = report["lines"].as_array().unwrap().iter();
    let line = lines.find(|line| line["target"].is_string()).unwrap();
    assert!(line["ratio"].as_f64().is_some_and(|ratio| ratio > 0.0), "{report:#}");
}

/// The benchmark itself fails if an event or a balance is wrong.
#[test]
fn handlers_with_effects_and_the_plain_consumer_do_the_same_work() {
    let report = run("effects");
    let lines = report["lines"].as_array().unwrap();
    assert_eq!(lines.iter().filter(|line| line["target"].is_string()).count(), 7, "{report:#}");
    assert!(lines.iter().all(|line| line["ratio"].as_f64().unwrap() > 0.0), "{report:#}");
}

#[test]
fn messages_and_idle_hosts_need_few_statements() {
    let report = run("store");
    let statements = |name: &str| {
        let mut lines = report["lines"].as_array().unwrap().iter();
        let line = lines.find(|line| line["name"] == format!("{name}: statements"));
        line.unwrap()["measured"].as_f64().unwrap()
    };

    // The limits leave room for purges and new connections, which a slow run includes.
    assert!(statements("message without deduplication") < 0.01, "{report:#}");
    assert!((1.5..2.5).contains(&statements("message at concurrency 1")), "{report:#}");
    assert!(statements("message at concurrency 256") < 1.0, "{report:#}");
    assert!(statements("second of an idle host") < 10.0, "{report:#}");
}
