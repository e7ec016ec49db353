//! Tests the basics of the pump: order, retries, rejections and shutdown. Runs with fakes, on
//! paused time.

use std::time::Duration;

use pumphouse_contract::ports::{Action, Capabilities, Condition, ReceiveError, SettleFailure};
use pumphouse_contract::{Budget, Fault, FaultKind, Outcome, Reason, Rejection};
use pumphouse_pump::Pump;
use tokio::time::{Instant, sleep};

use crate::common::{
    BOTH, CAPABILITIES, CONCURRENT, FakeHandler, GRACE, Setup, always, eventually, setup, stop,
};

pub(crate) fn rejecting() -> FakeHandler {
    always(Outcome::Reject(Rejection { reason: Reason::DeliveryError, description: "no".into() }))
}

#[tokio::test(start_paused = true)]
async fn every_message_is_handled_once_and_removed() {
    for concurrency in BOTH {
        let setup = setup(CAPABILITIES, concurrency, always(Outcome::Ack));
        for n in 0..50 {
            setup.source.publish(&format!("m{n:02}"), None);
        }
        let pump = setup.start();
        eventually("all handled", || setup.source.left() == 0).await;
        assert_eq!(setup.handler.calls().len(), 50);
        stop(&pump).await;
    }
}

/// One receive returns A1, A2, A3, B1 and B2, and A1 is deferred. A2 and A3 return to the source
/// without a call, and lose a delivery.
#[tokio::test(start_paused = true)]
async fn s_6_a_deferred_message_holds_back_only_its_own_key() {
    let handler = FakeHandler::new(|id, count| async move {
        Ok(if id == "A1" && count == 0 {
            Outcome::Defer(Some(Duration::from_secs(3)))
        } else {
            Outcome::Ack
        })
    });
    let setup = setup(CAPABILITIES, CONCURRENT, handler);
    for (id, key) in [("A1", "A"), ("A2", "A"), ("A3", "A"), ("B1", "B"), ("B2", "B")] {
        setup.source.publish(id, Some(key));
    }
    let pump = setup.start();
    eventually("all handled", || setup.source.left() == 0).await;
    let calls = setup.handler.calls();
    let of = |key: &str| -> Vec<(String, u32)> {
        calls.iter().filter(|(id, _)| id.starts_with(key)).cloned().collect()
    };
    let expected = |calls: &[(&str, u32)]| -> Vec<(String, u32)> {
        calls.iter().map(|(id, count)| ((*id).to_owned(), *count)).collect()
    };
    assert_eq!(of("A"), expected(&[("A1", 0), ("A1", 1), ("A2", 1), ("A3", 1)]));
    assert_eq!(of("B"), expected(&[("B1", 0), ("B2", 0)]));
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 2);
    stop(&pump).await;
}

/// A2 and A3 stay at the source while A1 is deferred. So they needn't be released, and lose no
/// delivery.
#[tokio::test(start_paused = true)]
async fn c_18_messages_are_received_one_at_a_time_if_a_batch_may_share_a_key() {
    let handler = FakeHandler::new(|id, count| async move {
        Ok(if id == "A1" && count == 0 { Outcome::Defer(None) } else { Outcome::Ack })
    });
    let ordered = Capabilities { batch_may_share_key: true, ..CAPABILITIES };
    let setup = setup(ordered, CONCURRENT, handler);
    for (id, key) in [("A1", "A"), ("A2", "A"), ("A3", "A"), ("B1", "B")] {
        setup.source.publish(id, Some(key));
    }
    let pump = setup.start();
    eventually("all handled", || setup.source.left() == 0).await;
    let calls = setup.handler.calls();
    assert!(calls.iter().all(|(id, count)| *count == 0 || id == "A1"), "{calls:?}");
    assert!(setup.source.receives.lock().unwrap().iter().all(|(_, request)| request.max == 1));
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 0);
    stop(&pump).await;
}

/// The pump must not assume a count of 0, because the message would then never reach
/// `max_deliveries`.
#[tokio::test(start_paused = true)]
async fn c_6_a_message_with_an_unreadable_count_is_released() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    for id in ["a", "unreadable", "b"] {
        setup.source.publish(id, None);
    }
    let pump = setup.start();
    eventually("all handled", || setup.source.left() == 0).await;
    let calls = setup.handler.calls();
    assert_eq!(calls, [("a", 0), ("b", 0), ("unreadable", 1)].map(|(id, n)| (id.to_owned(), n)));
    let released = ("unreadable".to_owned(), Action::Release(Duration::from_secs(10)), true);
    assert!(setup.source.settled.lock().unwrap().contains(&released));
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
    stop(&pump).await;
}

/// Until a release is confirmed, the pump makes later messages with the same ordering key wait, and
/// then releases them too. It must not treat a redelivery of the same message like that, or the
/// message would lose a delivery each time.
#[tokio::test(start_paused = true)]
async fn c_18_a_message_that_returns_before_its_release_is_confirmed_is_handled() {
    for concurrency in BOTH {
        let mut setup =
            setup(CAPABILITIES, concurrency, always(Outcome::Defer(Some(Duration::ZERO))));
        setup.subscription.settings.policy.budget = Budget::Deliveries(5);
        *setup.source.settle_delay.lock().unwrap() = Duration::from_millis(50);
        setup.source.publish("m", Some("key"));
        let pump = setup.start();
        eventually("removed", || setup.source.left() == 0).await;
        let counts: Vec<u32> = setup.handler.calls().iter().map(|(_, count)| *count).collect();
        assert_eq!(counts, [0, 1, 2, 3, 4]);
        assert_eq!(setup.events.count("ReleasedWithoutCall"), 0);
        stop(&pump).await;
    }
}

/// The broker has removed A1, but doesn't confirm that, so the pump releases A2 and A3 to keep them
/// behind it. They come back before their releases are confirmed. So the pump's queue for the key
/// never becomes empty, and still remembers A1 as unfinished. The pump must handle A2 and A3
/// nevertheless, instead of releasing them again.
#[tokio::test(start_paused = true)]
async fn s_6_messages_are_released_only_once_behind_one_that_never_returns() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    *setup.source.settle_delay.lock().unwrap() = Duration::from_millis(250);
    for id in ["A1", "A2", "A3"] {
        setup.source.publish(id, Some("A"));
    }
    setup.source.fail("A1", &[SettleFailure::Gone]);
    let pump = setup.start();
    sleep(Duration::from_millis(100)).await;
    setup.source.delete("A1");

    eventually("all handled", || setup.source.left() == 0).await;
    let expected = [("A1", 0), ("A2", 1), ("A3", 1)].map(|(id, count)| (id.to_owned(), count));
    assert_eq!(setup.handler.calls(), expected);
    stop(&pump).await;
}

/// Of ten settlements, eight succeed, one succeeds when it's retried, and one is refused.
#[tokio::test(start_paused = true)]
async fn c_19_only_failed_settlements_of_a_batch_are_retried() {
    let setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    for n in 0..10 {
        setup.source.publish(&format!("m{n}"), None);
    }
    setup.source.fail("m3", &[SettleFailure::Retry]);
    setup.source.fail("m7", &[SettleFailure::Refused]);
    let pump = setup.start();
    eventually("nine are settled", || setup.source.left() == 1).await;
    sleep(Duration::from_secs(20)).await;
    let settled = setup.source.settled.lock().unwrap().clone();
    let tries = |id: &str| settled.iter().filter(|(settled, ..)| settled == id).count();
    assert_eq!((tries("m3"), tries("m7"), tries("m0")), (2, 1, 1));
    assert_eq!(setup.events.count("Settled { action: \"ack\", failure: None"), 9);
    assert_eq!(setup.events.count("Settled { action: \"ack\", failure: Some(Refused)"), 1);
    assert_eq!(setup.handler.calls().len(), 10);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_19_an_outage_that_is_shorter_than_the_lease_does_not_repeat_a_call() {
    let setup = setup(CAPABILITIES, 1, always(Outcome::Ack));
    setup.source.fail("m", &[SettleFailure::Retry; 20]);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the removal", || pump.status().activity.counts.handled == 1).await;
    assert_eq!((setup.handler.calls().len(), setup.source.left()), (1, 0));
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_19_if_removals_fail_until_the_lease_ends_a_message_stays_at_its_source() {
    let setup = setup(CAPABILITIES, 1, always(Outcome::Ack));
    setup.source.fail("m", &[SettleFailure::Retry; 999]);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the call", || pump.status().in_flight == 1).await;
    pump.pause();
    eventually("the last attempt", || pump.status().in_flight == 0).await;
    assert_eq!(setup.source.left(), 1);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn the_status_shows_a_message_that_is_always_deferred_while_others_are_handled() {
    let started = Instant::now();
    let handler = FakeHandler::new(move |id, _| {
        let defers = id == "stuck" && started.elapsed() < Duration::from_secs(300);
        async move {
            Ok(if defers { Outcome::Defer(Some(Duration::from_secs(20))) } else { Outcome::Ack })
        }
    });
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.subscription.settings.policy.budget = Budget::Unlimited;
    setup.source.publish("stuck", Some("customer-7"));
    let pump = setup.start();
    for number in 0..25 {
        setup.source.publish(&format!("m{number}"), None);
        sleep(Duration::from_secs(10)).await;
    }

    let oldest = pump.status().oldest_unfinished.unwrap();
    assert_eq!((&*oldest.id, oldest.key.as_deref()), ("stuck", Some("customer-7")));
    assert_eq!(oldest.age_seconds, 250);

    eventually("the removal", || setup.source.left() == 0).await;
    assert_eq!(pump.status().oldest_unfinished, None);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn a_receive_that_hangs_does_not_stop_the_pump() {
    for concurrency in BOTH {
        let setup = setup(CAPABILITIES, concurrency, always(Outcome::Ack));
        *setup.source.hang.lock().unwrap() = 2;
        setup.source.publish("m", None);
        let started = Instant::now();
        let pump = setup.start();
        eventually("waiting", || pump.status().condition == Condition::Waiting).await;
        assert!(pump.status().problem.unwrap().contains("not answered in time"));
        eventually("handled", || setup.source.left() == 0).await;
        assert!(started.elapsed() < Duration::from_secs(60));
        assert_eq!(setup.events.count("ReceiveTimedOut"), 2);
        assert_eq!(pump.status().condition, Condition::Running);
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn delays_between_failed_receives_increase() {
    let setup = setup(CAPABILITIES, 1, always(Outcome::Ack));
    let error = ReceiveError::Unavailable("queue".into(), "connection refused".into());
    setup.source.receive_errors.lock().unwrap().extend(std::iter::repeat_n(error, 8));
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("handled", || setup.source.left() == 0).await;
    let at: Vec<Instant> =
        setup.source.receives.lock().unwrap().iter().map(|(at, _)| *at).collect();
    let pauses: Vec<Duration> = at.windows(2).map(|w| w[1] - w[0]).take(8).collect();
    assert!(
        pauses[0] >= Duration::from_millis(100) && pauses[0] <= Duration::from_millis(250),
        "{pauses:?}"
    );
    assert!(
        pauses[7] >= Duration::from_secs(5) && pauses[7] <= Duration::from_secs(11),
        "{pauses:?}"
    );
    stop(&pump).await;
}

/// A budget of 0 or less than -1 allows one delivery (C-5).
#[tokio::test(start_paused = true)]
async fn c_4_a_handler_that_always_defers_is_called_max_deliveries_times() {
    for concurrency in BOTH {
        for (budget, calls) in [(1, 1), (2, 2), (3, 3), (0, 1), (-9, 1)] {
            let mut setup = setup(CAPABILITIES, concurrency, always(Outcome::Defer(None)));
            setup.subscription.settings.policy.budget = Budget::from_configured(budget);
            setup.source.publish("m", None);
            let pump = setup.start();
            eventually("removed", || setup.source.left() == 0).await;
            stop(&pump).await;
            let counts: Vec<u32> = setup.handler.calls().iter().map(|(_, count)| *count).collect();
            assert_eq!(counts, (0..calls).collect::<Vec<_>>(), "budget {budget}");
            let copies = setup.dead_letter.copies.lock().unwrap();
            assert_eq!(copies[0].rejection.as_ref().unwrap().deliveries, calls);
            assert_eq!(
                copies[0].rejection.as_ref().unwrap().rejected_by,
                "sub/test/native@0123456789ab"
            );
            let requeues = setup.source.settled.lock().unwrap().len() - 1;
            assert_eq!(requeues, calls as usize - 1, "budget {budget}");
        }
    }
}

/// The message returns to its source each time that the destination fails (C-13).
#[tokio::test(start_paused = true)]
async fn c_9_the_original_stays_until_its_copy_is_confirmed() {
    for concurrency in BOTH {
        let setup = setup(CAPABILITIES, concurrency, rejecting());
        *setup.dead_letter.refuse.lock().unwrap() = 3;
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("removed", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.dead_letter.copies.lock().unwrap().len(), 1);
        assert_eq!(setup.events.count("CopyFailed"), 3);
        let settled = setup.source.settled.lock().unwrap().clone();
        let actions: Vec<Action> = settled.into_iter().map(|(_, action, _)| action).collect();
        let release = |seconds| Action::Release(Duration::from_secs(seconds));
        assert_eq!(actions, [release(1), release(2), release(4), Action::Remove]);
    }
}

#[tokio::test(start_paused = true)]
async fn c_9_the_original_stays_if_the_confirmation_takes_too_long() {
    let setup = setup(CAPABILITIES, 1, rejecting());
    *setup.dead_letter.slow.lock().unwrap() = Duration::from_secs(60);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the publish timed out", || setup.events.count("CopyFailed") == 1).await;
    *setup.dead_letter.slow.lock().unwrap() = Duration::ZERO;
    eventually("removed", || setup.source.left() == 0).await;
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_11_a_copy_without_room_for_metadata_is_published() {
    let setup = setup(CAPABILITIES, CONCURRENT, rejecting());
    *setup.dead_letter.is_full.lock().unwrap() = true;
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("removed", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls().len(), 1);
    assert_eq!(setup.dead_letter.copies.lock().unwrap().len(), 1);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_14_the_handler_is_called_again_while_the_destination_fails() {
    let mut setup = setup(CAPABILITIES, 1, always(Outcome::Defer(None))).with_crash_guard();
    setup.subscription.settings.policy.budget = Budget::Deliveries(3);
    *setup.dead_letter.refuse.lock().unwrap() = 12;
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("removed", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!((setup.handler.calls().len(), setup.events.count("CopyFailed")), (15, 12));
}

/// Starts a pump with 1,000 messages that its handler rejects, and lets five minutes pass.
async fn reject_for_five_minutes(setup: &Setup) -> Pump {
    (0..1_000).for_each(|n| setup.source.publish(&n.to_string(), None));
    let pump = setup.start();
    sleep(Duration::from_mins(5)).await;
    pump
}

#[tokio::test(start_paused = true)]
async fn c_13_the_subscription_waits_while_its_destination_is_full() {
    let setup = setup(CAPABILITIES, CONCURRENT, rejecting());
    *setup.dead_letter.has_no_room.lock().unwrap() = true;
    let pump = reject_for_five_minutes(&setup).await;
    assert!(setup.handler.calls().len() <= CONCURRENT, "{}", setup.handler.calls().len());
    assert_eq!(pump.status().condition, Condition::Waiting);

    *setup.dead_letter.has_no_room.lock().unwrap() = false;
    eventually("removed", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls().len(), 1_000);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_14_the_subscription_slows_down_while_its_destination_is_unavailable() {
    let setup = setup(CAPABILITIES, CONCURRENT, rejecting());
    *setup.dead_letter.refuse.lock().unwrap() = u32::MAX;
    let pump = reject_for_five_minutes(&setup).await;
    assert!(setup.handler.calls().len() < 100, "{}", setup.handler.calls().len());

    *setup.dead_letter.refuse.lock().unwrap() = 0;
    eventually("removed", || setup.source.left() == 0).await;
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn c_12_without_a_destination_a_rejected_message_is_removed() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, rejecting());
    setup.subscription.sinks.dead_letter = None;
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("removed", || setup.source.left() == 0).await;
    stop(&pump).await;
    assert_eq!(setup.events.count("Discarded"), 1);
    assert_eq!(*setup.source.marked_rejected.lock().unwrap(), [("m".to_owned(), 1)]);
}

#[tokio::test(start_paused = true)]
async fn a_fault_counts_as_a_deferral() {
    for concurrency in BOTH {
        let handler = FakeHandler::new(|_, count| async move {
            if count < 2 { Err(Fault::new(FaultKind::Trap, "boom")) } else { Ok(Outcome::Ack) }
        });
        let setup = setup(CAPABILITIES, concurrency, handler);
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("handled", || setup.source.left() == 0).await;
        stop(&pump).await;
        assert_eq!(setup.handler.calls().len(), 3);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_with_failed_settlements_is_not_clean() {
    let setup = setup(CAPABILITIES, CONCURRENT, slow(3));
    setup.source.publish("m", None);
    setup.source.fail("m", &[SettleFailure::Retry; 999]);
    let pump = setup.start();
    eventually("started", || pump.status().in_flight == 1).await;
    assert!(!pump.stop(GRACE).await.clean);
}

fn slow(seconds: u64) -> FakeHandler {
    FakeHandler::new(move |_, _| async move {
        sleep(Duration::from_secs(seconds)).await;
        Ok(Outcome::Ack)
    })
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_calls_in_progress() {
    for concurrency in BOTH {
        let setup = setup(CAPABILITIES, concurrency, slow(3));
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("started", || pump.status().in_flight == 1).await;
        let started = Instant::now();
        stop(&pump).await;
        assert!(started.elapsed() < GRACE);
        assert_eq!(setup.source.left(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_aborts_long_calls_and_releases_their_messages() {
    for concurrency in BOTH {
        let setup = setup(CAPABILITIES, concurrency, slow(10_000));
        setup.source.publish("m", None);
        let pump = setup.start();
        eventually("started", || pump.status().in_flight == 1).await;
        let started = Instant::now();
        stop(&pump).await;
        assert!(started.elapsed() < GRACE, "{:?}", started.elapsed());
        assert_eq!(setup.source.ready(), ["m"]);
        assert_eq!(["CallAborted", "ReleasedWithoutCall"].map(|it| setup.events.count(it)), [1, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_releases_messages_that_arrive_late() {
    for concurrency in BOTH {
        let Setup { source, handler, subscription, .. } =
            &setup(CAPABILITIES, concurrency, slow(1));
        let pump = Pump::start(subscription.clone());
        eventually("polling", || !source.receives.lock().unwrap().is_empty()).await;
        pump.drain();
        sleep(Duration::from_secs(1)).await;
        for n in 0..5 {
            source.publish(&format!("m{n}"), None);
        }
        stop(&pump).await;
        assert_eq!(source.left(), 5);
        assert!(handler.calls().is_empty());
    }
}

/// The broker's maximum of 43,200 s counts from the receive. The call takes 5 s of that, and the
/// pump keeps a margin of 2 s.
#[tokio::test(start_paused = true)]
async fn s_2_a_delay_is_shortened_to_the_brokers_maximum() {
    let handler = FakeHandler::new(|_, _| async move {
        sleep(Duration::from_secs(5)).await;
        Ok(Outcome::Defer(Some(Duration::from_secs(43_200))))
    });
    let setup = setup(CAPABILITIES, 1, handler);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("deferred", || !setup.source.settled.lock().unwrap().is_empty()).await;
    let (_, action, _) = setup.source.settled.lock().unwrap()[0].clone();
    assert_eq!(action, Action::Release(Duration::from_secs(43_193)));
    assert_eq!(setup.events.count("DelayShortened"), 1);
    stop(&pump).await;
}
