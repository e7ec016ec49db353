//! Tests the leases of long calls, and the start of the retry window. Runs on paused time.
//!
//! Each lease here has a reserve of 5 s. `m#1` is the fake source's receipt for the first delivery
//! of `m`.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Deliveries};
use pumphouse_contract::{FaultKind, Outcome};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::common::{
    CAPABILITIES, CONCURRENT, FakeBindingStates, FakeHandler, Setup, always, counting_concurrency,
    eventually, setup, stop,
};

/// A subscription with a deadline of two hours and one message, whose call takes one hour.
fn long_call(capabilities: Capabilities) -> Setup {
    let (handler, _) = counting_concurrency(Duration::from_hours(1));
    let mut setup = setup(capabilities, CONCURRENT, handler);
    setup.set_deadline(Duration::from_hours(2));
    setup.source.publish("m", Some("key"));
    setup
}

#[tokio::test(start_paused = true)]
async fn a_long_call_has_a_lease_of_a_minute_if_the_broker_can_renew_it() {
    for (extends_lease, lease, renewals) in [(true, 60, 115..=120), (false, 7_210, 0..=0)] {
        let setup = long_call(Capabilities { extends_lease, ..CAPABILITIES });
        let _pump = setup.start();
        sleep(Duration::from_mins(61)).await;

        assert_eq!((setup.handler.calls().len(), setup.source.left()), (1, 0));
        assert_eq!(setup.source.receives.lock().unwrap()[0].1.lease.as_secs(), lease);
        assert!(renewals.contains(&setup.source.extended.lock().unwrap().len()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_survives_a_short_outage_but_not_the_end_of_its_lease() {
    for (outage, calls) in [(25, 1), (45, 2)] {
        let setup = long_call(CAPABILITIES);
        let _pump = setup.start();
        sleep(Duration::from_secs(29)).await;

        let until = Instant::now() + Duration::from_secs(outage);
        *setup.source.unavailable_until.lock().unwrap() = Some(until);
        sleep(Duration::from_mins(5)).await;
        assert_eq!(setup.handler.calls().len(), calls, "an outage of {outage} s");
    }
}

/// The lease ends after 60 s by the host's clock, and slightly earlier at the broker. An extension
/// is sent at 51 s, and would time out at 56 s. The call must be aborted at 55 s, without waiting
/// for that answer.
#[tokio::test(start_paused = true)]
async fn s_6_a_call_ends_before_its_lease_although_an_extension_is_still_unanswered() {
    let first_call = CancellationToken::new();
    let token = first_call.clone();
    let handler = FakeHandler::new(move |_, count| {
        let cancel_when_dropped = (count == 0).then(|| token.clone().drop_guard());
        async move {
            let _guard = cancel_when_dropped;
            pending().await
        }
    });
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.set_deadline(Duration::from_hours(2));
    *setup.source.unavailable_until.lock().unwrap() =
        Some(Instant::now() + Duration::from_secs(33));
    *setup.source.extend_delay.lock().unwrap() = Duration::from_hours(1);
    setup.source.publish("m", None);
    let (started, _pump) = (Instant::now(), setup.start());

    first_call.cancelled().await;
    assert_eq!(started.elapsed().as_secs(), 55);
}

/// The lease lasts 11 s, and its reserve begins at 6 s. The extension takes from 5.5 s to 7.5 s.
#[tokio::test(start_paused = true)]
async fn a_short_lease_survives_a_slow_extension() {
    let (handler, _) = counting_concurrency(Duration::from_secs(9));
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.set_deadline(Duration::from_secs(1));
    *setup.source.extend_delay.lock().unwrap() = Duration::from_secs(2);
    setup.source.publish("m", None);
    let _pump = setup.start();

    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_loses_its_lease_is_reported_as_a_fault_of_the_host() {
    let setup = long_call(CAPABILITIES);
    let (pump, tail) = (setup.start(), &setup.subscription.tail);
    tail.read(None, None);
    sleep(Duration::from_millis(10_500)).await;
    setup.source.lost.send_replace("m#1".into());
    sleep(Duration::from_secs(5)).await;

    let call = tail.read(None, Some(0)).deliveries[0].call.clone().unwrap();
    assert_eq!((call.took.as_secs(), call.fault.unwrap().0), (10, FaultKind::Host));
    let activity = pump.status().activity;
    assert!(activity.last_error.unwrap().detail.contains("lease could not be extended"));
    assert_eq!((activity.counts.failed, setup.events.count("ReleasedWithoutCall")), (1, 0));
}

fn failed_settlements(setup: &Setup) -> usize {
    setup.events.0.lock().unwrap().iter().filter(|event| event.contains("Some(Gone)")).count()
}

#[tokio::test(start_paused = true)]
async fn a_call_is_aborted_if_its_message_is_gone() {
    let setup = long_call(CAPABILITIES);
    let pump = setup.start();
    sleep(Duration::from_secs(1)).await;
    setup.source.delete("m");

    sleep(Duration::from_mins(61)).await;
    assert_eq!((pump.status().activity.counts.handled, failed_settlements(&setup)), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn c_18_a_message_keeps_its_lease_behind_a_long_call_with_its_key() {
    let setup = long_call(CAPABILITIES);
    setup.source.publish("next", Some("key"));
    let _pump = setup.start();
    sleep(Duration::from_mins(121)).await;

    assert_eq!(setup.handler.calls(), [("m".to_owned(), 0), ("next".to_owned(), 0)]);
    assert_eq!(setup.source.left(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_call_is_aborted_as_soon_as_its_source_loses_the_message() {
    for extends_lease in [true, false] {
        let setup = long_call(Capabilities { extends_lease, ..CAPABILITIES });
        let _pump = setup.start();
        sleep(Duration::from_secs(1)).await;
        setup.source.lost.send_replace("m#1".into());

        sleep(Duration::from_secs(5)).await;
        assert_eq!(setup.handler.calls(), [("m".to_owned(), 0), ("m".to_owned(), 1)]);
    }
}

/// On SQS, an extension that arrived after a release would replace the release's delay.
#[tokio::test(start_paused = true)]
async fn no_extension_overlaps_or_follows_a_release() {
    let mut setup = long_call(CAPABILITIES);
    setup.subscription.settings.concurrency = 1; // so that no open receive takes the message again
    *setup.source.extend_delay.lock().unwrap() = Duration::from_secs(1);
    let pump = setup.start();
    sleep(Duration::from_millis(30_300)).await;
    pump.abort();

    for (wait, settled) in [(Duration::from_millis(300), 0), (Duration::from_mins(5), 1)] {
        sleep(wait).await;
        assert_eq!(setup.source.extended.lock().unwrap().len(), 1);
        assert_eq!(setup.source.settled.lock().unwrap().len(), settled);
    }
}

/// The lease lasts 12 s, and can't be extended during the outage. Its reserve begins at 7 s, and
/// the host gives it up at 9 s. The test has two cases. In the first, a call ends at 8 s, and its
/// ack must be ignored. In the second, a hold ends at 8 s, and no new call may start.
#[tokio::test(start_paused = true)]
async fn no_call_starts_or_ends_while_its_lease_is_about_to_be_lost() {
    let late = Duration::from_secs(8);
    let holding = FakeHandler { hold: Some(late), ..always(Outcome::Defer(None)) };

    for handler in [counting_concurrency(late).0, holding] {
        let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
        setup.set_deadline(Duration::from_secs(2));
        *setup.source.unavailable_until.lock().unwrap() = Some(Instant::now() + 2 * late);
        setup.source.publish("m", None);
        let _pump = setup.start();

        eventually("settled", || !setup.source.settled.lock().unwrap().is_empty()).await;
        assert_eq!(setup.events.count("CallStarted"), 1);
        assert_eq!(setup.events.count("CallEnded { decision: Release"), 1);
    }
}

/// The message has waited in the backlog for an hour, and the window is 10 s. The retries come
/// after 1, 3, 7 and 15 s. If the broker doesn't count deliveries, the window starts at the
/// publication instead, so the first deferral rejects.
#[tokio::test(start_paused = true)]
async fn s_3_time_in_a_backlog_does_not_count() {
    for (count_advances, calls) in [(true, 5), (false, 1)] {
        let capabilities = Capabilities { count_advances, ..CAPABILITIES };
        let mut setup = setup(capabilities, CONCURRENT, always(Outcome::Defer(None)));
        setup.subscription.settings.policy.window = Some(Duration::from_secs(10));
        setup.subscription.routing.states = Some(Arc::<FakeBindingStates>::default());
        *setup.source.backlog_time.lock().unwrap() = Duration::from_hours(1);
        setup.source.publish("m", None);

        let _pump = setup.start();
        eventually("rejected", || setup.source.left() == 0).await;
        assert_eq!(setup.handler.calls().len(), calls);
    }
}

/// A subscription with a retry window of a minute, and a message that has already waited 65 s in
/// the backlog. The handler defers it by 1 s each time, although the backoff starts at 10 s.
fn quick_retries() -> (Setup, Arc<FakeBindingStates>) {
    let handler = always(Outcome::Defer(Some(Duration::from_secs(1))));
    let mut setup = setup(CAPABILITIES, 1, handler);
    let policy = &mut setup.subscription.settings.policy;
    (policy.window, policy.backoff.base) = (Some(Duration::from_mins(1)), Duration::from_secs(10));

    let states = Arc::<FakeBindingStates>::default();
    setup.subscription.routing.states = Some(states.clone());
    *setup.source.backlog_time.lock().unwrap() = Duration::from_secs(65);
    setup.source.publish("m", None);
    (setup, states)
}

#[tokio::test(start_paused = true)]
async fn s_3_a_window_is_neither_shortened_by_quick_retries_nor_extended_by_a_restart() {
    let (setup, states) = quick_retries();
    let (started, pump) = (Instant::now(), setup.start());
    sleep(Duration::from_secs(30)).await;
    stop(&pump).await;

    let pump = setup.start();
    eventually("rejected", || setup.source.left() == 0).await;
    assert!((60..64).contains(&started.elapsed().as_secs()), "{:?}", started.elapsed());
    stop(&pump).await;
    assert!(states.rows.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn s_3_a_store_that_fails_delays_the_rejection_but_not_the_retries() {
    let (setup, states) = quick_retries();
    let _pump = setup.start();
    sleep(Duration::from_secs(10)).await;

    states.is_failing.store(true, Ordering::Relaxed);
    sleep(Duration::from_secs(100)).await;
    assert!(setup.handler.calls().len() > 100 && setup.source.left() == 1);

    states.is_failing.store(false, Ordering::Relaxed);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(setup.source.left(), 0);
}
