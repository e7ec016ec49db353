//! Tests the parts of this crate that no other test would notice breaking: the cleanup of servers,
//! and the errors of their installation.

mod compose;
mod sqs;

use tokio::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_pumphouse-test-brokers");

#[tokio::test]
async fn the_error_for_a_missing_program_names_its_package() {
    let empty = tempfile::tempdir().unwrap();
    for (server, program, package) in [
        ("fauxqs", "npm", "Node.js"),
        ("elasticmq", "java", "openjdk-17-jre-headless"),
        ("pubsub", "java", "openjdk-17-jre-headless"),
        ("rabbitmq", "micromamba", "conda-forge"),
        ("redis", "micromamba", "conda-forge"),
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
