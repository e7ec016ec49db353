//! Receives and settlements share requests, unless that would slow the handler down.
//!
//! A *batch* here is the messages of one request to the broker.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{self, Capabilities};
use tokio::time::sleep;

use crate::common::{CAPABILITIES, FakeHandler, Setup, setup};

const LARGE_BATCHES: Capabilities =
    Capabilities { receive_batch: 64, settle_batch: 64, ..CAPABILITIES };

/// A subscription whose calls take 20 to 60 ms, so that each slot can handle 25 messages per
/// second. Each call reports that it has waited `waited_millis` for a processor.
fn with_uneven_calls(concurrency: usize, waited_millis: u64) -> Setup {
    let calls = AtomicU64::new(0);
    let mut handler = FakeHandler::new(move |_, _| {
        let millis = 20 + calls.fetch_add(17, Ordering::SeqCst) % 41;
        async move {
            sleep(Duration::from_millis(millis)).await;
            Ok(Outcome::Ack)
        }
    });
    handler.waited = Duration::from_millis(waited_millis);
    setup(LARGE_BATCHES, concurrency, handler)
}

/// Returns the number of calls and of requests in two seconds with a backlog.
async fn work_off_backlog(setup: Setup) -> (usize, usize) {
    (0..3_000).for_each(|n| setup.source.publish(&format!("m{n:04}"), None));
    let _pump = setup.start();
    sleep(Duration::from_secs(2)).await;

    let receives = setup.source.receives.lock().unwrap().len();
    let settlements = *setup.source.settle_requests.lock().unwrap();
    (setup.handler.calls().len(), receives + settlements)
}

#[tokio::test(start_paused = true)]
async fn batches_are_large_while_calls_wait_for_a_processor() {
    let (calls, requests) = work_off_backlog(with_uneven_calls(50, 10)).await;
    assert!(requests <= calls / 6, "{calls} calls, {requests} requests");
}

#[tokio::test(start_paused = true)]
async fn slots_stay_busy_if_the_processors_are_free() {
    let (calls, requests) = work_off_backlog(with_uneven_calls(50, 0)).await;
    assert!(calls >= 2_300 && requests <= calls / 2, "{calls} calls, {requests} requests");
}

#[tokio::test(start_paused = true)]
async fn a_few_slots_do_not_wait_for_each_other() {
    let (calls, _) = work_off_backlog(with_uneven_calls(4, 0)).await;
    assert!(calls >= 198, "{calls} calls");
}

/// Each message of the key is published when the one before it is settled.
#[tokio::test(start_paused = true)]
async fn a_busy_key_does_not_wait_for_other_calls() {
    for other_calls in [0, 40] {
        let handler = FakeHandler::new(|id, _| async move {
            sleep(Duration::from_millis(if id.starts_with("key") { 100 } else { 5_000 })).await;
            Ok(Outcome::Ack)
        });
        let setup = setup(LARGE_BATCHES, 50, handler);
        (0..other_calls).for_each(|n| setup.source.publish(&format!("other{n}"), None));
        let _pump = setup.start();

        for n in 1..=5 {
            setup.source.publish(&format!("key{n}"), Some("busy"));
            sleep(Duration::from_millis(101)).await;
            assert_eq!(setup.source.settled.lock().unwrap().len(), n, "{other_calls} other calls");
        }
    }
}

/// Long calls use 49 of the 50 slots, so each receive asks for one message and gets it. To the
/// pump, such full receives look like a backlog, in which waiting for other calls usually pays off.
#[tokio::test(start_paused = true)]
async fn a_busy_key_in_the_last_free_slot_does_not_wait_for_long_calls() {
    let handler = FakeHandler::new(|id, _| async move {
        sleep(Duration::from_millis(if id.starts_with("key") { 50 } else { 9_000 })).await;
        Ok(Outcome::Ack)
    });
    let setup = setup(LARGE_BATCHES, 50, handler);
    (0..49).for_each(|n| setup.source.publish(&format!("a{n}"), None));
    (0..100).for_each(|n| setup.source.publish(&format!("key{n:02}"), Some("busy")));
    let _pump = setup.start();

    sleep(Duration::from_millis(5_100)).await;
    assert_eq!(setup.source.settled.lock().unwrap().len(), 100);
}

/// Sharing the request is worth a short wait, because SQS charges for each request.
#[tokio::test(start_paused = true)]
async fn a_few_unordered_messages_that_finish_together_share_a_settlement() {
    let handler = FakeHandler::new(|id, _| async move {
        sleep(Duration::from_millis(id.parse().unwrap())).await;
        Ok(Outcome::Ack)
    });
    let setup = setup(Capabilities { ordering: ports::Ordering::None, ..CAPABILITIES }, 4, handler);
    for millis in ["20", "21", "23"] {
        setup.source.publish(millis, None);
    }
    let _pump = setup.start();

    sleep(Duration::from_millis(24)).await;
    assert_eq!(setup.source.left(), 0);
    assert_eq!(*setup.source.settle_requests.lock().unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_source_without_batches_gets_many_concurrent_settlements() {
    let handler = FakeHandler::new(|_, _| async { Ok(Outcome::Ack) });
    let setup = setup(Capabilities { settle_batch: 1, ..CAPABILITIES }, 50, handler);
    *setup.source.settle_delay.lock().unwrap() = Duration::from_secs(1);
    (0..100).for_each(|n| setup.source.publish(&format!("m{n:04}"), None));

    let _pump = setup.start();
    sleep(Duration::from_secs(2)).await;
    assert_eq!(setup.source.left(), 0);
}
