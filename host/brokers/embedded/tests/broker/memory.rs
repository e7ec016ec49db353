//! The broker in memory over long times, with Tokio's paused clock.

use std::time::Duration;

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::ReceiveRequest;
use tokio::time::Instant;

use crate::support::*;

const DAY: Duration = Duration::from_secs(86_400);
const MILLISECOND: Duration = Duration::from_millis(1);

#[tokio::test(start_paused = true)]
async fn the_maximum_lease_expires_on_time() {
    let queue = TestQueue::memory().await;
    let lease = queue.source.capabilities().max_lease;
    queue.publish(None, "a").await;
    let first = queue.receive_one(lease).await;
    assert_eq!(first.lease.until, first.lease.received.plus(lease));
    tokio::time::advance(lease - MILLISECOND).await;
    queue.assert_none_ready().await;
    tokio::time::advance(MILLISECOND).await;
    assert_eq!(count(&queue.receive_one(LONG).await), 1);
}

#[tokio::test(start_paused = true)]
async fn the_maximum_delay_ends_on_time() {
    let queue = TestQueue::memory().await;
    queue.publish(None, "a").await;
    queue.release(&queue.receive_one(LONG).await, 7 * DAY).await;
    tokio::time::advance(7 * DAY - MILLISECOND).await;
    queue.assert_none_ready().await;
    let start = Instant::now();
    queue.wait_for_one(LONG).await;
    assert_eq!(start.elapsed(), MILLISECOND);
}

#[tokio::test(start_paused = true)]
async fn a_wait_is_limited_to_the_maximum() {
    let queue = TestQueue::memory().await;
    let max_wait = queue.source.capabilities().max_wait;
    let start = Instant::now();
    assert!(queue.receive(1, DAY, LONG).await.is_empty());
    let took = start.elapsed();
    assert!(took >= max_wait && took <= max_wait + 2 * MILLISECOND, "{took:?}");
}

/// A waiting receiver doesn't poll. It wakes only when a message becomes available.
#[tokio::test(start_paused = true)]
async fn a_waiter_wakes_exactly_when_a_message_is_due() {
    let queue = TestQueue::memory().await;
    for (body, delay) in [("late", 9), ("early", 3), ("middle", 5)] {
        queue.publish(None, body).await;
        queue.release(&queue.receive_one(LONG).await, Duration::from_secs(delay)).await;
    }
    let start = Instant::now();
    for (expected, at) in [("early", 3), ("middle", 5), ("late", 9)] {
        assert_eq!(body(&queue.wait_for_one(LONG).await), expected);
        assert_eq!(start.elapsed(), Duration::from_secs(at));
    }
}

#[tokio::test(start_paused = true)]
async fn a_deduplication_id_is_forgotten_after_five_minutes() {
    let queue = TestQueue::memory().await;
    let copy = || Outgoing { deduplication_id: Some("d".into()), ..outgoing(None, "a") };
    let first = queue.sink.publish(copy()).await.unwrap();
    tokio::time::advance(Duration::from_secs(300) - MILLISECOND).await;
    assert_eq!(queue.sink.publish(copy()).await.unwrap(), first);
    tokio::time::advance(MILLISECOND).await;
    assert_ne!(queue.sink.publish(copy()).await.unwrap(), first);
    assert_eq!(queue.depth(), 2);
}

#[tokio::test]
async fn a_receive_returns_at_most_one_batch() {
    let queue = TestQueue::memory().await;
    for n in 0..200 {
        queue.publish(None, &n.to_string()).await;
    }
    let max = queue.source.capabilities().receive_batch;
    assert_eq!(queue.receive(1_000, NOW, LONG).await.len(), max);
    let request = ReceiveRequest { max: 0, wait: NOW, lease: LONG };
    assert_eq!(queue.source.receive(request).await.unwrap().len(), 1);
}
