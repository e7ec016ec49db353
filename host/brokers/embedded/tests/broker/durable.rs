//! What the durable broker stores, and when it fails.

use std::path::Path;
use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{Action, Queues, ReceiveRequest, SettleFailure, Settlement};
use pumphouse_disk::SchemaMismatch;
use pumphouse_embedded::{BrokerError, EmbeddedQueues, Limits};

use crate::support::*;

const FILE: &str = "broker.sqlite";

#[tokio::test]
async fn a_receive_reads_only_a_few_large_messages_from_the_disk() {
    let queue = TestQueue::durable().await;
    for _ in 0..5 {
        queue.publish(None, &"x".repeat(3 << 20)).await;
    }
    let queue = queue.reopen().await;
    assert_eq!(queue.receive(10, NOW, LONG).await.len(), 3);
    assert_eq!(queue.receive(10, NOW, LONG).await.len(), 2);
}

#[tokio::test]
async fn a_message_does_not_wait_for_all_large_messages_of_another_queue() {
    let flooded = TestQueue::durable().await;
    flooded.broker.create("quiet").await.unwrap();
    let mut flood = tokio::task::JoinSet::new();
    for _ in 0..40 {
        let (sink, message) = (flooded.sink.clone(), outgoing(None, &"x".repeat(1 << 20)));
        flood.spawn(async move { sink.publish(message).await.unwrap() });
    }
    tokio::task::yield_now().await;

    flooded.broker.sink("quiet").unwrap().publish(outgoing(None, "small")).await.unwrap();
    assert!(flooded.depth() < 10, "{} large messages came first", flooded.depth());
    flood.join_all().await;
    assert_eq!(flooded.depth(), 40);
}

#[tokio::test]
async fn reopening_keeps_counts_delays_and_order_and_ends_leases() {
    let queue = TestQueue::durable().await;
    for (key, body) in
        [(None, "leased"), (None, "delayed"), (None, "acked"), (Some("k"), "k1"), (Some("k"), "k2")]
    {
        queue.publish(key, body).await;
    }
    let leased = queue.receive(10, NOW, LONG).await;
    assert_eq!(bodies(&leased), ["leased", "delayed", "acked", "k1"]);
    queue.release(&leased[1], LONG / 2).await;
    queue.ack(&leased[2]).await;
    queue.release(&leased[3], NOW).await;
    queue.publish(Some("k"), "k3").await;
    queue.publish(None, "new").await;

    let queue = queue.reopen().await;
    assert_eq!(queue.depth(), 6);
    let ready = queue.receive(10, NOW, LONG).await;
    assert_eq!(bodies(&ready), ["new", "leased", "k1"]);
    assert_eq!(ready.iter().map(count).collect::<Vec<_>>(), [0, 1, 1]);
    assert_eq!(ready[2].message.id, leased[3].message.id);
    assert_eq!(ready[2].first_received_at, leased[3].first_received_at);
    for delivery in &ready {
        queue.ack(delivery).await;
    }
    for expected in ["k2", "k3"] {
        let delivery = queue.receive_one(LONG).await;
        assert_eq!(body(&delivery), expected);
        queue.ack(&delivery).await;
    }

    queue.clock.shift(LONG_MILLIS);
    let queue = queue.reopen().await;
    let rest = queue.receive(10, SHORT, LONG).await;
    assert_eq!(bodies(&rest), ["delayed"]);
    assert_eq!(count(&rest[0]), 1);
}

#[tokio::test]
async fn the_delay_of_a_new_message_survives_a_restart() {
    let queue = TestQueue::durable().await;
    let delayed = Outgoing { delay: Some(LONG), ..outgoing(Some("k"), "later") };
    queue.sink.publish(delayed).await.unwrap();
    queue.publish(Some("k"), "now").await;

    let queue = queue.reopen().await;
    let first = queue.receive_one(LONG).await;
    assert_eq!(body(&first), "now");
    queue.ack(&first).await;
    queue.assert_none_ready().await;

    queue.clock.shift(LONG_MILLIS);
    let queue = queue.reopen().await;
    let due = queue.wait_for_one(LONG).await;
    assert_eq!((body(&due), count(&due)), ("later", 0));
    assert!(due.first_received_at > due.message.published_at);

    let queue = queue.reopen().await;
    assert_eq!(queue.receive_one(LONG).await.first_received_at, due.first_received_at);
}

/// The broker stores a delay's length as well as its end, and never waits longer than that length.
#[tokio::test]
async fn setting_the_clock_back_before_a_restart_does_not_prolong_a_delay() {
    let queue = TestQueue::durable().await;
    queue.publish(None, "a").await;
    let delivery = queue.receive_one(LONG).await;
    queue.release(&delivery, SHORT * 3).await;
    queue.clock.shift(-86_400_000);
    let queue = queue.reopen().await;
    let again = queue.wait_for_one(LONG).await;
    assert_eq!(count(&again), 1);
}

#[tokio::test]
async fn receipts_are_invalid_after_a_restart() {
    let queue = TestQueue::durable().await;
    queue.publish(None, "a").await;
    let leased = queue.receive_one(LONG).await;
    let queue = queue.reopen().await;
    assert_eq!(queue.settle(&leased, Action::Remove).await, Err(SettleFailure::Gone));
    assert_eq!(queue.depth(), 1);
}

#[tokio::test]
async fn a_deduplication_id_survives_a_restart() {
    let queue = TestQueue::durable().await;
    let copy = || Outgoing { deduplication_id: Some("d".into()), ..outgoing(None, "a") };
    let first = queue.sink.publish(copy()).await.unwrap();
    let queue = queue.reopen().await;
    assert_eq!(queue.sink.publish(copy()).await.unwrap(), first);
    assert_eq!(queue.depth(), 1);
}

/// The publishes are concurrent so that they share one transaction of the database.
#[tokio::test]
async fn concurrent_duplicates_are_stored_once() {
    let queue = TestQueue::durable().await;
    let copy = || Outgoing { deduplication_id: Some("d".into()), ..outgoing(None, "a") };
    let (one, two, three) = tokio::join!(
        queue.sink.publish(copy()),
        queue.sink.publish(copy()),
        queue.sink.publish(copy())
    );
    let one = one.unwrap();
    assert_eq!(two.unwrap(), one);
    assert_eq!(three.unwrap(), one);
    assert_eq!(queue.depth(), 1);
}

#[tokio::test]
async fn messages_beyond_the_memory_limit_are_read_from_the_disk() {
    // Only "yes" fits in memory: 14 bytes with its key and content type, plus the 512 bytes that
    // each message reserves for rejection metadata.
    let queue =
        TestQueue::durable_with_limits(Limits { memory_bytes: 526, ..Limits::DURABLE }).await;
    for body in ["in memory? no", "yes", "no again"] {
        let sent =
            Outgoing { content_type: Some("text/plain".into()), ..outgoing(Some("k"), body) };
        queue.sink.publish(sent).await.unwrap();
    }
    let peeked = queue.broker.peek(QUEUE, 2).await.unwrap();
    let peeked: Vec<_> = peeked.iter().map(|queued| queued.message.body.clone()).collect();
    assert_eq!(peeked, ["in memory? no", "yes"]);
    for expected in ["in memory? no", "yes", "no again"] {
        let delivery = queue.receive_one(LONG).await;
        assert_eq!(body(&delivery), expected);
        assert_eq!(delivery.message.content_type.as_deref(), Some("text/plain"));
        assert_eq!(delivery.message.ordering_key.as_deref(), Some("k"));
        assert!(delivery.message.published_at.is_some());
        queue.ack(&delivery).await;
    }
}

async fn poll_once<F: Future>(future: F) {
    tokio::select! {
        biased;
        _ = future => {}
        () = std::future::ready(()) => {}
    }
}

/// An operation completes even if its caller stops waiting.
#[tokio::test]
async fn a_dropped_call_loses_nothing() {
    let queue = TestQueue::durable().await;
    for n in 0..20 {
        poll_once(queue.sink.publish(outgoing(None, &n.to_string()))).await;
    }
    queue.publish(None, "last").await;
    let published = queue.depth();
    poll_once(queue.source.receive(ReceiveRequest { max: 50, wait: NOW, lease: SHORT })).await;
    let mut seen = 0;
    while seen < published {
        let received = queue.receive(50, TIMEOUT, LONG).await;
        assert!(!received.is_empty(), "{seen} of {published} came back");
        assert!(received.iter().all(|delivery| count(delivery) <= 1));
        seen += received.len() as u64;
        for delivery in &received {
            let ack = Settlement { receipt: delivery.receipt.clone(), action: Action::Remove };
            poll_once(queue.source.settle(vec![ack])).await;
        }
    }
    // The writer works in order, so everything before this message is done when it is published.
    queue.publish(None, "end").await;
    assert_eq!(queue.depth(), 1);
    let queue = queue.reopen().await;
    assert_eq!(body(&queue.receive_one(LONG).await), "end");
}

async fn expect_open_error(directory: &Path) -> BrokerError {
    EmbeddedQueues::open(directory, TestClock::start()).await.unwrap_err()
}

#[tokio::test]
async fn the_error_for_a_locked_directory_names_the_process() {
    let queue = TestQueue::durable().await;
    let directory = queue.directory.as_ref().unwrap().path();
    let error = expect_open_error(directory).await;
    let text = error.to_string();
    assert!(text.contains(&directory.display().to_string()), "{text}");
    assert!(text.contains(&format!("process {}", std::process::id())), "{text}");
    queue.reopen().await;
}

#[tokio::test]
async fn dropping_a_broker_unlocks_its_directory() {
    let TestQueue { broker, source, sink, clock, directory } = TestQueue::durable().await;
    drop((broker, source, sink));
    let directory = directory.unwrap();
    for _ in 0..100 {
        match EmbeddedQueues::open(directory.path(), clock.clone()).await {
            Ok(broker) => return assert!(broker.exists(QUEUE)),
            Err(BrokerError::InUse { .. }) => tokio::time::sleep(Duration::from_millis(50)).await,
            Err(error) => panic!("{error}"),
        }
    }
    panic!("the directory is still locked");
}

#[tokio::test]
async fn a_store_of_a_newer_version_is_refused_and_left_alone() {
    let queue = TestQueue::durable().await;
    queue.broker.close().await;
    let directory = queue.directory.unwrap();
    let path = directory.path().join(FILE);
    let set_version = |version: i64| {
        let connection = rusqlite::Connection::open(&path).unwrap();
        connection.pragma_update(None, "user_version", version).unwrap();
    };
    set_version(99);
    let error = expect_open_error(directory.path()).await;
    assert!(
        matches!(error, BrokerError::Schema { mismatch: SchemaMismatch::Newer(99), .. }),
        "{error}"
    );
    assert!(error.to_string().contains("newer"), "{error}");
    set_version(1);
    let broker = EmbeddedQueues::open(directory.path(), queue.clock).await.unwrap();
    assert!(broker.exists(QUEUE));
}

#[tokio::test]
async fn an_invalid_database_is_reported_and_left_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(FILE);
    std::fs::write(&path, vec![b'x'; 10_000]).unwrap();
    let error = expect_open_error(directory.path()).await;
    assert!(error.to_string().contains(FILE), "{error}");
    assert_eq!(std::fs::read(&path).unwrap().len(), 10_000, "it is left alone");
}

/// If the broker carried on, it would confirm messages that it writes to a deleted file.
#[tokio::test]
async fn the_broker_fails_if_its_file_is_replaced() {
    let queue = TestQueue::durable().await;
    queue.publish(None, "in the backup").await;
    let queue = queue.reopen().await;
    let directory = queue.directory.as_ref().unwrap().path().to_owned();
    std::fs::copy(directory.join(FILE), directory.join("copy")).unwrap();
    queue.publish(None, "later").await;
    std::fs::rename(directory.join("copy"), directory.join(FILE)).unwrap();
    let refused = queue.sink.publish(outgoing(None, "lost")).await.unwrap_err();
    assert!(refused.to_string().contains("deleted, emptied or replaced"), "{refused}");
    assert!(queue.broker.problem().is_some());
    let queue = queue.reopen().await;
    assert_eq!(body(&queue.receive_one(LONG).await), "in the backup");
}

#[tokio::test]
async fn an_unusable_directory_is_reported_and_a_missing_one_is_created() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file");
    std::fs::write(&file, "").unwrap();
    let error = expect_open_error(&file.join("state")).await;
    assert!(
        matches!(&error, BrokerError::Directory { directory, .. } if directory.ends_with("state"))
    );
    let nested = directory.path().join("a/b/c");
    let broker = EmbeddedQueues::open(&nested, TestClock::start()).await.unwrap();
    broker.close().await;
}

/// The message is delivered and marked as undecodable, instead of being lost or stopping the queue.
#[tokio::test]
async fn damaged_headers_make_a_message_undecodable() {
    let queue = TestQueue::durable().await;
    queue.publish(None, "the body").await;
    queue.broker.close().await;
    let directory = queue.directory.unwrap();
    let connection = rusqlite::Connection::open(directory.path().join(FILE)).unwrap();
    connection.execute("UPDATE message SET headers = x'ff0102'", []).unwrap();
    drop(connection);
    let broker = EmbeddedQueues::open(directory.path(), queue.clock.clone()).await.unwrap();
    let queue = TestQueue::new(broker, queue.clock, Some(directory)).await;
    let delivery = queue.receive_one(LONG).await;
    assert!(delivery.undecodable.as_ref().is_some_and(|why| why.contains("headers")));
    assert_eq!(body(&delivery), "the body");
    queue.ack(&delivery).await;
}

#[tokio::test]
async fn queues_in_one_store_are_independent() {
    let queue = TestQueue::durable().await;
    queue.broker.create("dead").await.unwrap();
    queue.publish(Some("k"), "a").await;
    let dead = queue.broker.sink("dead").unwrap();
    dead.publish(outgoing(Some("k"), "d")).await.unwrap();
    let queue = queue.reopen().await;
    assert_eq!(queue.broker.names(), ["dead", QUEUE]);
    let dead = queue.broker.source("dead").unwrap();
    let received = dead.receive(ReceiveRequest { max: 9, wait: NOW, lease: LONG }).await.unwrap();
    assert_eq!(bodies(&received), ["d"], "one queue's key does not hold back another's");
    assert_eq!(body(&queue.receive_one(LONG).await), "a");
}
