//! How queues share the broker's limits. `processes.rs` tests the same on a small disk.

use pumphouse_contract::copy::names;
use pumphouse_contract::ports::PublishError;
use pumphouse_contract::{Message, Outgoing};
use pumphouse_embedded::{EmbeddedQueues, Limits};

use crate::support::*;

const FEW_MESSAGES: Limits = Limits { messages: 30, ..Limits::MEMORY };
const FEW_BYTES: Limits = Limits { memory_bytes: 100_000, ..Limits::MEMORY };

async fn in_memory(limits: Limits) -> TestQueue {
    let clock = TestClock::start();
    TestQueue::new(EmbeddedQueues::memory_with_limits(clock.clone(), limits), clock, None).await
}

/// Three queues that fill quickly: in memory with a low limit on messages, in memory with a low
/// limit on bytes, and durable with a low limit on messages.
async fn small_queues() -> [TestQueue; 3] {
    [
        in_memory(FEW_MESSAGES).await,
        in_memory(FEW_BYTES).await,
        TestQueue::durable_with_limits(FEW_MESSAGES).await,
    ]
}

#[tokio::test]
async fn a_full_queue_accepts_a_message_after_one_is_acknowledged() {
    for queue in small_queues().await {
        let messages = queue.fill(QUEUE, "a").await;
        let delivery = queue.receive(1, NOW, LONG).await.remove(0);
        assert_eq!(queue.fill(QUEUE, "a").await, 0);

        queue.ack(&delivery).await;
        assert_eq!(queue.fill(QUEUE, "a").await, 1);
        assert_eq!(queue.depth(), messages);
    }
}

#[tokio::test]
async fn a_full_queue_leaves_room_for_the_others() {
    for queue in small_queues().await {
        queue.fill(QUEUE, "a").await;
        for other in ["second", "third", "fourth"] {
            assert!(queue.fill(other, "a").await > 0, "{other}");
        }
    }
}

#[tokio::test]
async fn empty_headers_count_because_they_need_memory() {
    let queue = in_memory(FEW_BYTES).await;
    let message =
        Outgoing { headers: [("", ""); 1_000].into_iter().collect(), ..Outgoing::default() };

    let result = queue.sink.publish(message).await;
    assert!(matches!(result, Err(PublishError::Full(..))), "{result:?}");
}

#[tokio::test]
async fn a_full_broker_drains_if_its_messages_are_rejected() {
    for queue in small_queues().await {
        let messages = queue.fill(QUEUE, "a").await;
        for other in 0..20 {
            queue.fill(&other.to_string(), "a").await;
        }
        queue.reject_all("no").await;
        assert_eq!(queue.broker.depth(DEAD).unwrap().messages, Some(messages));
    }
}

#[tokio::test]
async fn dead_letters_count_towards_the_queue_that_they_came_from() {
    for queue in small_queues().await {
        queue.fill(QUEUE, "a").await;
        queue.reject_all("no").await;
        assert_eq!(queue.fill(QUEUE, "a").await, 0);

        queue.ack_all(DEAD).await;
        assert!(queue.fill(QUEUE, "a").await > 0);
    }
}

#[tokio::test]
async fn dead_letters_still_count_after_a_restart() {
    let queue = TestQueue::durable_with_limits(FEW_MESSAGES).await;
    queue.fill(QUEUE, "a").await;
    queue.reject_all("no").await;
    queue.broker.close().await;

    let directory = queue.directory.as_ref().unwrap().path();
    let broker =
        EmbeddedQueues::open_with_limits(directory, queue.clock.clone(), FEW_MESSAGES).await;
    let queue = TestQueue::new(broker.unwrap(), queue.clock.clone(), None).await;
    assert_eq!(queue.fill(QUEUE, "a").await, 0);
    assert!(queue.fill("other", "a").await > 0);
}

#[tokio::test]
async fn long_descriptions_are_shortened_before_they_fill_the_broker() {
    let queue = in_memory(FEW_BYTES).await;
    queue.fill(QUEUE, "a").await;
    queue.reject_all(&"d".repeat(4_000)).await;
    assert!(queue.fill("other", "a").await > 0);
}

#[tokio::test]
async fn a_full_queue_accepts_a_redrive_but_not_a_sender_who_imitates_one() {
    for queue in small_queues().await {
        queue.fill(QUEUE, "a").await;
        let mut message = outgoing(None, "a");
        message.headers.set(names::REDRIVEN_FROM, "m-1");
        message.headers.set(names::FIRST_REJECTION, "2026-01-01T00:00:00Z no");
        let refused = queue.sink.publish(message.clone()).await;
        assert!(matches!(refused, Err(PublishError::Full(..))), "{refused:?}");

        message.deduplication_id = Some("redrive".into());
        queue.sink.publish(message).await.unwrap();
    }
}

#[tokio::test]
async fn the_dead_letters_of_another_broker_leave_room_too() {
    for queue in small_queues().await {
        let copy = rejected(&Message::default(), "elsewhere", "no");
        let copy = Outgoing { deduplication_id: None, ..copy };
        while queue.sink.publish(copy.clone()).await.is_ok() {}
        assert!(queue.fill("other", "a").await > 0);
    }
}
