//! Waiting for messages, and what ends a wait. Each case runs in memory and on the disk.

use std::time::Duration;

use pumphouse_contract::ports::{ReceiveError, ReceiveRequest};
use tokio::time::advance;

use crate::support::*;

/// Tokio rounds timers up to this.
const TICK: Duration = Duration::from_millis(1);

/// Runs each case with both brokers. Time passes only if the case advances it.
macro_rules! cases_with_stopped_clock {
    ($($case:ident)*) => {
        mod memory {
            use super::*;
            $(#[tokio::test]
            async fn $case() { with_stopped_clock(super::$case(TestQueue::memory().await)).await; })*
        }
        mod durable {
            use super::*;
            $(#[tokio::test]
            async fn $case() { with_stopped_clock(super::$case(TestQueue::durable().await)).await; })*
        }
    };
}

cases_with_stopped_clock! {
    a_wait_on_an_empty_queue_times_out
    a_publish_wakes_a_waiter
    a_release_wakes_a_waiter
    an_ack_wakes_a_waiter_if_it_unblocks_a_key
    closing_wakes_a_waiter
    a_waiter_notices_delays_that_start_during_its_wait
    each_of_several_waiters_gets_a_message
    s_6_a_message_stays_first_in_its_key_if_its_lease_expires
}

/// Stops Tokio's clock, so that no timer can help `future` to finish. Fails after a real minute.
async fn with_stopped_clock<T>(future: impl Future<Output = T>) -> T {
    // Tokio doesn't advance a paused clock while a blocking task runs.
    let (_running, finished) = std::sync::mpsc::channel::<()>();
    let guard = tokio::task::spawn_blocking(move || finished.recv_timeout(Duration::from_secs(60)));

    tokio::time::pause();
    let output = tokio::select! {
        output = future => Some(output),
        _ = guard => None,
    };
    tokio::time::resume();
    output.unwrap_or_else(|| panic!("it waits for a timer"))
}

/// Lets `waiter` start to wait, then runs `trigger`, and waits for both. Returns the result of
/// `waiter`.
async fn wake<T>(waiter: impl Future<Output = T>, trigger: impl Future) -> T {
    // Give the waiter time to fall asleep. If it needs longer, the test passes without testing the
    // wake-up, but it never fails wrongly.
    let pause = tokio::task::spawn_blocking(|| std::thread::sleep(Duration::from_millis(100)));
    let mut waiter = std::pin::pin!(waiter);
    tokio::select! {
        biased;
        _ = &mut waiter => panic!("the wait ended early"),
        _ = pause => {}
    }
    tokio::join!(waiter, trigger).0
}

async fn a_wait_on_an_empty_queue_times_out(queue: TestQueue) {
    assert!(wake(queue.receive(10, SHORT, LONG), advance(SHORT + TICK)).await.is_empty());
}

async fn a_publish_wakes_a_waiter(queue: TestQueue) {
    wake(queue.wait_for_one(LONG), queue.publish(None, "a")).await;
}

async fn a_release_wakes_a_waiter(queue: TestQueue) {
    queue.publish(None, "a").await;
    let leased = queue.receive_one(LONG).await;
    wake(queue.wait_for_one(LONG), queue.release(&leased, NOW)).await;
}

async fn an_ack_wakes_a_waiter_if_it_unblocks_a_key(queue: TestQueue) {
    queue.publish(Some("k"), "a").await;
    queue.publish(Some("k"), "b").await;
    let leased = queue.receive_one(LONG).await;
    wake(queue.wait_for_one(LONG), queue.ack(&leased)).await;
}

async fn closing_wakes_a_waiter(queue: TestQueue) {
    let waiter = queue.source.receive(ReceiveRequest { max: 1, wait: TIMEOUT, lease: LONG });
    let result = wake(waiter, queue.broker.close()).await;
    assert!(matches!(result, Err(ReceiveError::Unavailable(_, text)) if text.contains("closed")));
}

/// The first receiver starts to wait before the delay begins. A second receiver times out during
/// the delay, and must not use up the signal that the first one needs.
async fn a_waiter_notices_delays_that_start_during_its_wait(queue: TestQueue) {
    queue.publish(Some("k"), "a").await;
    queue.publish(Some("k"), "b").await;
    let leased = queue.receive_one(LONG).await;

    let start = tokio::time::Instant::now();
    let waiter = async {
        queue.wait_for_one(LONG).await;
        assert!(start.elapsed() >= SHORT, "{:?}", start.elapsed());
    };
    let trigger = async {
        queue.release(&leased, SHORT).await;
        let other = queue.receive(1, SHORT / 3, LONG);
        assert!(wake(other, advance(SHORT / 3 + TICK)).await.is_empty());
        advance(SHORT).await;
    };
    wake(waiter, trigger).await;
}

async fn each_of_several_waiters_gets_a_message(queue: TestQueue) {
    let waiter = || async { queue.receive(1, TIMEOUT, LONG).await.len() };
    let waiters = async { tokio::join!(waiter(), waiter(), waiter(), waiter()) };
    let publish = async {
        for n in 0..4 {
            queue.publish(None, &n.to_string()).await;
        }
    };
    assert_eq!(wake(waiters, publish).await, (1, 1, 1, 1));
}

async fn s_6_a_message_stays_first_in_its_key_if_its_lease_expires(queue: TestQueue) {
    queue.publish(Some("a"), "a1").await;
    queue.publish(Some("a"), "a2").await;
    assert_eq!(body(&queue.receive_one(SHORT).await), "a1");
    queue.assert_none_ready().await;

    advance(SHORT + TICK).await;
    for expected in ["a1", "a2"] {
        let delivery = queue.wait_for_one(LONG).await;
        assert_eq!(body(&delivery), expected);
        queue.ack(&delivery).await;
    }
}
