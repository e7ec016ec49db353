//! Tests holds. A message that is deferred together with a hold is retried for *free*, without
//! counting towards `max_deliveries`. Runs on paused time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Condition};
use pumphouse_contract::{Budget, Outcome};
use pumphouse_pump::SharedLimit;
use tokio::time::{Instant, sleep};

use crate::common::{
    CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, eventually, setup, stop,
};

/// A subscription with one message and `max_deliveries = 1`. Its handler always asks for this hold,
/// and defers the message by `delay`.
fn always_holding(hold: Duration, delay: Option<Duration>) -> Setup {
    let handler = FakeHandler { hold: Some(hold), ..always(Outcome::Defer(delay)) };
    let mut setup = setup(CAPABILITIES, CONCURRENT, handler);
    setup.subscription.settings.policy.budget = Budget::Deliveries(1);
    setup.source.publish("m", None);
    setup
}

fn dead_letters(setup: &Setup) -> usize {
    setup.dead_letter.copies.lock().unwrap().len()
}

/// The handler's service accepts ten calls in two seconds, and the handler asks for a hold when it
/// is refused. The test runs with leases that can be extended, and with ones that can't.
#[tokio::test(start_paused = true)]
async fn a_throttled_handler_loses_no_message() {
    const WINDOW: Duration = Duration::from_secs(2);
    for extends_lease in [true, false] {
        let accepted: Mutex<Vec<Instant>> = Mutex::default();
        let handler = FakeHandler::new(move |_, _| {
            let mut accepted = accepted.lock().unwrap();
            accepted.retain(|at| at.elapsed() < WINDOW);
            let is_accepted = accepted.len() < 10;
            if is_accepted {
                accepted.push(Instant::now());
            }
            async move {
                sleep(Duration::from_millis(20)).await;
                Ok(if is_accepted { Outcome::Ack } else { Outcome::Defer(Some(WINDOW)) })
            }
        });
        let handler = FakeHandler { hold: Some(WINDOW), ..handler };
        let capabilities = Capabilities { extends_lease, ..CAPABILITIES };
        let mut setup = setup(capabilities, CONCURRENT, handler).with_deduplication();
        setup.subscription.settings.policy.budget = Budget::Deliveries(5);
        (0..200).for_each(|n| setup.source.publish(&format!("m{n:03}"), None));

        let pump = setup.start();
        eventually("all handled", || setup.source.left() == 0).await;

        assert_eq!((pump.status().activity.counts.handled, dead_letters(&setup)), (200, 0));
        let calls = setup.handler.calls();
        assert!(calls.len() <= 200 + 20 * CONCURRENT, "{}", calls.len());
        assert!(!extends_lease || calls.iter().all(|(_, count)| *count == 0));
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_hold_is_shown_and_affects_only_its_subscription() {
    let mut held = always_holding(Duration::from_mins(10), None);
    let mut other = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    let limit = Arc::new(SharedLimit::new(1));
    held.subscription.limits = vec![limit.clone()];
    other.subscription.limits = vec![limit];
    let (pump, _other) = (held.start(), other.start());
    sleep(Duration::from_secs(30)).await;
    assert_eq!((pump.status().condition, pump.status().problem), (Condition::Held, None));

    held.source.publish("later", None);
    other.source.publish("m", None);
    sleep(Duration::from_mins(1)).await;
    assert_eq!((held.source.ready(), other.source.left()), (vec!["later".to_owned()], 0));
    assert!(pump.status().problem.unwrap().contains("asked for a hold"));

    pump.resume();
    eventually("called again", || held.handler.calls().len() > 1).await;
    stop(&pump).await;
    assert_eq!(held.source.left(), 2);
}

#[tokio::test(start_paused = true)]
async fn the_successes_between_holds_do_not_hide_a_message_that_keeps_asking_for_them() {
    const HOLD: Duration = Duration::from_secs(2);
    // With `deferrals`, each message is throttled that often, and then succeeds.
    for (deferrals, is_healthy) in [(usize::MAX, false), (1, true)] {
        let calls: Mutex<Vec<String>> = Mutex::default();
        let handler = FakeHandler::new(move |id, _| {
            let mut calls = calls.lock().unwrap();
            let earlier = calls.iter().filter(|it| **it == id).count();
            calls.push(id.to_owned());
            let is_refused = id.ends_with("00") && earlier < deferrals;
            async move {
                sleep(Duration::from_millis(20)).await;
                Ok(if is_refused { Outcome::Defer(None) } else { Outcome::Ack })
            }
        });
        let setup = setup(CAPABILITIES, CONCURRENT, FakeHandler { hold: Some(HOLD), ..handler });
        (0..5_000).for_each(|n| setup.source.publish(&format!("m{n:04}"), None));

        let pump = setup.start();
        sleep(Duration::from_secs(70)).await;
        let status = pump.status();
        assert!(status.activity.counts.handled > 100 && setup.source.left() > 0, "{status:?}");
        assert_eq!(status.is_healthy(), is_healthy, "{status:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_hold_is_a_stall_even_if_its_message_does_not_wait_for_it() {
    let mut setup = always_holding(Duration::from_mins(10), Some(Duration::from_mins(20)));
    setup.subscription.settings.policy.budget = Budget::Deliveries(5);
    let pump = setup.start();
    sleep(Duration::from_secs(70)).await;
    assert_eq!(pump.status().condition, Condition::Stalled);

    pump.resume();
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn retries_after_a_hold_are_free_for_an_hour_or_until_the_window_ends() {
    for (window, minutes) in [(None, 60), (Some(Duration::from_mins(5)), 5)] {
        let mut setup = always_holding(Duration::from_secs(30), None);
        setup.subscription.settings.policy.window = window;
        let _pump = setup.start();

        sleep(Duration::from_mins(minutes - 1)).await;
        assert_eq!(dead_letters(&setup), 0);
        sleep(Duration::from_mins(2)).await;
        assert_eq!(dead_letters(&setup), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_deferral_that_is_longer_than_the_hold_counts() {
    let setup = always_holding(Duration::from_secs(1), Some(Duration::from_secs(2)));
    let _pump = setup.start();
    sleep(Duration::from_secs(1)).await;
    assert_eq!(dead_letters(&setup), 1);
}

#[tokio::test(start_paused = true)]
async fn a_pause_releases_the_messages_that_wait_for_a_hold() {
    for hold in [Duration::from_millis(100), Duration::from_mins(10)] {
        let setup = always_holding(hold, None);
        let pump = setup.start();
        sleep(Duration::from_secs(30)).await;

        pump.pause();
        sleep(Duration::from_secs(3)).await;
        assert_eq!((setup.source.ready(), pump.status().in_flight), (vec!["m".to_owned()], 0));
    }
}
