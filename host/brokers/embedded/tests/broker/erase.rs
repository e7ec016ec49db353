//! Discarded dead letters don't stay readable in the durable broker's files. The broker erases them
//! by rewriting its whole database. If the database is too large for that, it cuts off the unused
//! pages instead.

use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::support::*;

const SECRET: &str = "card 4111-1111;";

fn has_secret(directory: &Path) -> bool {
    ["broker.sqlite", "broker.sqlite-wal"].iter().any(|name| {
        let bytes = fs::read(directory.join(name)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).contains(SECRET)
    })
}

async fn wait_until_erased(directory: &Path) {
    let erased = async {
        while has_secret(directory) {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    let result = tokio::time::timeout(Duration::from_mins(1), erased).await;
    assert!(result.is_ok(), "the secret is still in the files");
}

fn directory(queue: &TestQueue) -> &Path {
    queue.directory.as_ref().unwrap().path()
}

/// Rejects messages of different sizes that contain the secret.
async fn reject_secrets(queue: &TestQueue) {
    for repetitions in [1, 70, 1_000, 100_000] {
        queue.publish(None, &SECRET.repeat(repetitions)).await;
    }
    queue.reject_all("invalid").await;
    assert!(has_secret(directory(queue)));
}

#[tokio::test]
async fn an_idle_broker_erases_discarded_dead_letters_and_keeps_other_messages() {
    let queue = TestQueue::durable().await;
    reject_secrets(&queue).await;
    queue.publish(None, "kept").await;

    queue.ack_all(DEAD).await;
    wait_until_erased(directory(&queue)).await;

    let queue = queue.reopen().await;
    assert_eq!(body(&queue.receive_one(LONG).await), "kept");
}

#[tokio::test]
async fn a_busy_broker_that_is_too_large_to_rewrite_erases_them_too() {
    let queue = TestQueue::durable().await;
    queue.broker.create("backlog").await.unwrap();
    let backlog = queue.broker.sink("backlog").unwrap();
    // The broker rewrites only databases of up to 16 MiB.
    for _ in 0..17 {
        backlog.publish(outgoing(None, &"x".repeat(1 << 20))).await.unwrap();
    }
    reject_secrets(&queue).await;

    queue.ack_all(DEAD).await;
    let work = async {
        loop {
            queue.publish(None, "ordinary").await;
            queue.ack_all(QUEUE).await;
        }
    };
    tokio::select! {
        () = wait_until_erased(directory(&queue)) => {}
        () = work => {}
    }
}

#[tokio::test]
async fn closing_erases_them() {
    let queue = TestQueue::durable().await;
    reject_secrets(&queue).await;

    queue.ack_all(DEAD).await;
    queue.broker.close().await;
    assert!(!has_secret(directory(&queue)));
}

#[tokio::test]
async fn a_broker_erases_them_after_a_crash() {
    let queue = TestQueue::durable().await;
    reject_secrets(&queue).await;
    queue.ack_all(DEAD).await;

    // A copy of the open broker's files is what a crash would leave behind.
    let crashed = tempfile::tempdir().unwrap();
    for name in ["broker.sqlite", "broker.sqlite-wal"] {
        fs::copy(directory(&queue).join(name), crashed.path().join(name)).unwrap();
    }

    let _broker =
        pumphouse_embedded::EmbeddedQueues::open(crashed.path(), TestClock::start()).await.unwrap();
    wait_until_erased(crashed.path()).await;
}
