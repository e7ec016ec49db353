//! Tests deduplication (S-5) and the crash guard (C-17), also while the host's store fails.
//!
//! Deduplication locks a message's key during its call, and then writes a mark. The fake store
//! calls its locks `leases`. The crash guard counts the unfinished calls of suspect messages.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use pumphouse_contract::ports::{Condition, SettleFailure};
use pumphouse_contract::settings::Rate;
use pumphouse_contract::store::KeyKind;
use pumphouse_contract::{Budget, Fault, FaultKind, Outcome};
use pumphouse_pump::RateLimiter;
use tokio::time::sleep;

use crate::common::{
    BOTH, CAPABILITIES, CONCURRENT, FakeHandler, always, counting_concurrency, eventually, setup,
    stop,
};

/// The guard counts only calls that started and never ended. The five lost deliveries don't count,
/// because they may have ended before a call.
#[tokio::test(start_paused = true)]
async fn c_17_a_message_that_killed_the_host_three_times_is_rejected() {
    for (killed, calls) in [(2, 1), (3, 0)] {
        let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack)).with_crash_guard();
        setup.subscription.settings.policy.budget = Budget::Deliveries(1);
        setup.state.unfinished.lock().unwrap().insert("m".into(), killed);
        setup.source.publish("m", None);
        setup.source.add_lost_deliveries("m", 5);
        let pump = setup.start();
        eventually("done", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.handler.calls().len(), calls, "killed {killed} times");
        assert_eq!(setup.dead_letter.copies.lock().unwrap().len(), 1 - calls);
        assert_eq!(setup.state.unfinished.lock().unwrap().is_empty(), calls == 1);
    }
}

#[tokio::test(start_paused = true)]
async fn c_17_suspect_messages_are_handled_one_at_a_time() {
    let (handler, max) = counting_concurrency(Duration::from_secs(1));
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler).with_crash_guard();
    setup.subscription.settings.policy.budget = Budget::Deliveries(1);
    for id in ["a", "b", "c"] {
        setup.state.unfinished.lock().unwrap().insert(id.into(), 1);
        setup.source.publish(id, None);
        setup.source.add_lost_deliveries(id, 1);
    }
    let pump = setup.start();
    eventually("done", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!((setup.handler.calls().len(), max.load(Ordering::SeqCst)), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn s_5_only_an_ack_marks_a_message_as_handled() {
    for concurrency in BOTH {
        let handler = FakeHandler::new(|_, count| async move {
            if count == 0 { Err(Fault::new(FaultKind::Trap, "boom")) } else { Ok(Outcome::Ack) }
        });
        let setup = setup(CAPABILITIES, concurrency, handler).with_deduplication();
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("handled", || setup.source.left() == 0).await;
        setup.source.publish("m", None);
        eventually("the copy is gone", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.handler.calls().len(), 2);
        assert_eq!(setup.events.count("Duplicate"), 1);
    }
}

/// The first removal fails, and the second `publish` stands for the redelivery that follows.
#[tokio::test(start_paused = true)]
async fn s_5_a_duplicate_is_acknowledged_without_a_call() {
    let setup = setup(CAPABILITIES, 1, always(Outcome::Ack)).with_deduplication();
    setup.source.fail("m", &[SettleFailure::Refused]);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the delete failed", || {
        setup.events.count("Settled { action: \"ack\", failure: Some") == 1
    })
    .await;
    setup.source.publish("m", None);
    eventually("the copy is gone", || setup.source.left() == 1).await;
    stop(&pump).await;
    assert_eq!((setup.handler.calls().len(), setup.events.count("Duplicate")), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn s_5_messages_with_an_empty_key_are_not_duplicates() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack)).with_deduplication();
    setup.binding().deduplicate.as_mut().unwrap().key =
        pumphouse_pump::DeduplicationKey::Header("empty".into());
    setup.source.publish("a", None);
    setup.source.publish("b", None);
    let pump = setup.start();
    eventually("done", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!(setup.handler.calls().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn s_5_a_binary_header_is_a_key_too() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack)).with_deduplication();
    setup.binding().deduplicate.as_mut().unwrap().key =
        pumphouse_pump::DeduplicationKey::Header("bytes".into());
    for id in ["a as bytes", "a as bytes, again", "b as bytes"] {
        setup.source.publish(id, None);
    }
    let pump = setup.start();
    eventually("done", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!((setup.handler.calls().len(), setup.events.count("Duplicate")), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn s_5_of_two_copies_at_the_same_time_one_is_handled() {
    let (handler, max) = counting_concurrency(Duration::from_secs(5));
    let setup = setup(CAPABILITIES, CONCURRENT, handler).with_deduplication();
    setup.source.publish("m", None);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("both are gone", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!((setup.handler.calls().len(), max.load(Ordering::SeqCst)), (1, 1));
    assert_eq!(setup.events.count("Duplicate"), 1);
}

/// The host loses its lock on the message's key during the call, for example in an outage of the
/// store.
#[tokio::test(start_paused = true)]
async fn s_5_a_lost_lease_causes_neither_a_second_call_nor_a_second_mark() {
    for is_marked_by_another_host in [false, true] {
        let (handler, _) = counting_concurrency(Duration::from_secs(3));
        let setup = setup(CAPABILITIES, CONCURRENT, handler).with_deduplication();
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("called", || setup.handler.calls().len() == 1).await;

        setup.state.leases.lock().unwrap().clear();
        if is_marked_by_another_host {
            setup.state.handled.lock().unwrap().push("m".into());
        }
        eventually("acknowledged", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.handler.calls().len(), 1);
        assert_eq!(*setup.state.handled.lock().unwrap(), ["m"]);
    }
}

/// The first message's call ends during the outage, and its lock expires. Both messages then retry
/// the store every second, so the exact end of the outage decides which of them reaches it first.
/// The test tries ten different ends.
#[tokio::test(start_paused = true)]
async fn s_5_a_duplicate_that_waits_through_an_outage_is_not_handled() {
    for outage in (20_000..21_000).step_by(100).map(Duration::from_millis) {
        let (handler, _) = counting_concurrency(Duration::from_millis(3_700));
        let setup = setup(CAPABILITIES, CONCURRENT, handler).with_deduplication();
        setup.source.publish("m", None);
        setup.source.publish("m", None);
        let pump = setup.start();
        sleep(Duration::from_secs(2)).await;

        *setup.state.fail.lock().unwrap() = true;
        sleep(outage).await;
        setup.state.leases.lock().unwrap().clear();
        *setup.state.fail.lock().unwrap() = false;

        eventually("both are gone", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.handler.calls().len(), 1, "after an outage of {outage:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn c_17_without_deduplication_only_suspect_messages_need_the_store() {
    let mut setup = setup(CAPABILITIES, 1, always(Outcome::Ack)).with_crash_guard();
    setup.subscription.settings.policy.budget = Budget::Deliveries(3);
    *setup.state.fail.lock().unwrap() = true;
    setup.source.publish("first", None);
    let pump = setup.start();
    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!(setup.state.requests.load(Ordering::Relaxed), 0);

    setup.source.publish("a-suspect", None);
    setup.source.add_lost_deliveries("a-suspect", 50);
    setup.source.publish("second", None);
    sleep(Duration::from_secs(100)).await;
    assert_eq!(setup.source.left(), 1);
    assert!(pump.status().problem.unwrap().contains("have failed before wait: store"));

    *setup.state.fail.lock().unwrap() = false;
    eventually("the suspect is handled", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls().last(), Some(&("a-suspect".to_owned(), 50)));
    assert_eq!(pump.status().problem, None);
    stop(&pump).await;
}

/// While the store fails, the subscription receives nothing more, and nothing is acknowledged.
#[tokio::test(start_paused = true)]
async fn c_18_a_failed_state_store_costs_no_deliveries() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack)).with_deduplication();
    let pump = setup.start();
    eventually("running", || pump.status().condition == Condition::Running).await;
    *setup.state.fail.lock().unwrap() = true;
    (0..40).for_each(|n| setup.source.publish(&format!("m{n:02}"), None));
    sleep(Duration::from_secs(300)).await;
    let status = pump.status();
    assert_eq!(status.condition, Condition::Waiting);
    assert!(status.problem.unwrap().contains("disk full"));
    assert!(setup.handler.calls().is_empty());
    assert!(setup.source.ready().len() >= 20, "most stay at the broker");
    *setup.state.fail.lock().unwrap() = false;
    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!(pump.status().condition, Condition::Running);
    stop(&pump).await;
    let calls = setup.handler.calls();
    assert!(calls.len() == 40 && calls.iter().all(|(_, count)| *count == 0), "{calls:?}");
}

#[tokio::test(start_paused = true)]
async fn s_5_a_message_that_lost_its_key_while_it_waited_is_not_handled_again() {
    for is_suspect in [false, true] {
        let (handler, _) = counting_concurrency(Duration::from_secs(1));
        let mut setup =
            setup(CAPABILITIES, CONCURRENT, handler).with_deduplication().with_crash_guard();
        setup.subscription.settings.policy.budget = Budget::Deliveries(1);
        let limiter = Arc::new(RateLimiter::new(Rate::PerMinute(3)));
        limiter.wait_to_call().await.start_call(); // the next call has to wait for 20 seconds
        setup.subscription.rate_limiters = vec![limiter];
        setup.source.publish("m", None);
        if is_suspect {
            setup.source.add_lost_deliveries("m", 5);
        }
        let pump = setup.start();
        eventually("leased", || !setup.state.leases.lock().unwrap().is_empty()).await;

        // Act as another host that has taken over the deduplication key and handled the message.
        // Only the lock of the crash guard's counter stays valid.
        setup.state.leases.lock().unwrap().retain(|key, _| key.kind == KeyKind::Suspect);
        setup.state.handled.lock().unwrap().push("m".into());
        eventually("acknowledged", || setup.source.left() == 0).await;
        stop(&pump).await;
        let counts = (setup.handler.calls().len(), setup.events.count("Duplicate"));
        assert_eq!(counts, (0, 1), "suspect: {is_suspect}");
    }
}

#[tokio::test(start_paused = true)]
async fn c_17_the_call_of_a_suspect_is_recorded_while_the_store_fails() {
    let (handler, _) = counting_concurrency(Duration::from_secs(2));
    let mut setup = setup(CAPABILITIES, 1, handler).with_crash_guard();
    setup.subscription.settings.policy.budget = Budget::Deliveries(1);
    setup.source.publish("m", None);
    setup.source.add_lost_deliveries("m", 5);
    let _pump = setup.start();

    sleep(Duration::from_secs(1)).await;
    *setup.state.fail.lock().unwrap() = true;
    sleep(Duration::from_secs(10)).await;
    assert_eq!((setup.events.count("CallEnded"), setup.source.left()), (1, 1));
}
