//! Checks what the tests that use the servers don't notice: cleanup, and the errors of the
//! installation.

mod compose;

use std::process::Stdio;
use std::time::Duration;

use pumphouse_test_brokers::raw;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_pumphouse-test-brokers");

/// A server may not outlive a test process that couldn't clean up.
#[tokio::test]
async fn a_server_dies_with_a_process_that_was_killed() {
    let mut parent = Command::new(PROGRAM)
        .args(["start", "fauxqs"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(parent.stdout.take().unwrap());
    let mut endpoint = String::new();
    lines.read_line(&mut endpoint).await.unwrap();
    let endpoint = endpoint.trim();
    raw::sqs(endpoint, "ListQueues", &json!({})).await.unwrap();
    parent.kill().await.unwrap();
    for _ in 0..1_200 {
        if raw::sqs(endpoint, "ListQueues", &json!({})).await.is_err() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{endpoint} still answers");
}

#[tokio::test]
async fn the_error_for_a_missing_program_names_its_package() {
    let empty = tempfile::tempdir().unwrap();
    for (server, program, package) in [
        ("fauxqs", "npm", "Node.js"),
        ("elasticmq", "java", "openjdk-17-jre-headless"),
        ("pubsub", "java", "openjdk-17-jre-headless"),
        ("rabbitmq", "micromamba", "conda-forge"),
        ("rocketmq", "javac", "openjdk-17-jdk-headless"),
    ] {
        let output = Command::new(PROGRAM)
            .args(["install", server])
            .env("PATH", empty.path())
            .env("PUMPHOUSE_TEST_CACHE", empty.path())
            .output()
            .await
            .unwrap();
        assert!(!output.status.success());
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains(program) && text.contains(package), "{text}");
    }
}
