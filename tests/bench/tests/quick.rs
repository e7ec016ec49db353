//! The short form of the group `store`. It checks what doesn't depend on the machine's speed.

use std::process::Command;

use serde_json::Value;

#[test]
fn messages_and_idle_hosts_need_few_statements() {
    let mut bench = Command::new(env!("CARGO_BIN_EXE_pumphouse-bench"));
    let output = bench.args(["store", "--quick", "--json"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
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
