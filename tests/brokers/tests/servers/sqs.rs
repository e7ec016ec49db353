//! The tests of this crate that need a running server. They use fauxqs, an emulator of SQS.

use std::process::Stdio;
use std::time::Duration;

use pumphouse_test_brokers::raw;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

use crate::PROGRAM;

/// A server must not outlive a test process that had no chance to clean up.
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
