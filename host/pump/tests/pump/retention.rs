//! Tests a source whose broker deletes old messages. Runs on paused time.

use std::time::Duration;

use pumphouse_contract::{Fault, FaultKind, Outcome};
use tokio::time::sleep;

use crate::common::{CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, setup};

const RETENTION: Duration = Duration::from_hours(4 * 24);

/// A subscription without a limit on retries. Its one message will be deleted after `time_left`.
fn expiring(handler: FakeHandler, time_left: Duration) -> Setup {
    let setup = setup(CAPABILITIES, CONCURRENT, handler);
    *setup.subscription.retention.lock() = Some(RETENTION);
    *setup.source.backlog_time.lock().unwrap() = RETENTION.checked_sub(time_left).unwrap();
    setup.source.publish("m", None);
    setup
}

fn failing(kind: FaultKind) -> FakeHandler {
    FakeHandler::new(move |_, _| async move { Err(Fault::new(kind, "boom")) })
}

#[tokio::test(start_paused = true)]
async fn s_8_a_message_that_would_expire_before_its_next_delivery_becomes_a_dead_letter() {
    let (soon, later) = (Duration::from_mins(30), Duration::from_hours(2));
    let holding =
        || FakeHandler { hold: Some(Duration::from_secs(1)), ..always(Outcome::Defer(None)) };
    for (handler, time_left, ending) in [
        (failing(FaultKind::Error), later, None),
        (holding(), later, None),
        (failing(FaultKind::Error), soon, Some("; handler failed (error): boom")),
        (failing(FaultKind::Host), soon, Some("; handler failed (host): boom")),
        (holding(), soon, Some("")),
        (always(Outcome::Defer(Some(later))), later, Some("")),
    ] {
        let setup = expiring(handler, time_left);
        let _pump = setup.start();
        sleep(Duration::from_mins(5)).await;

        let copy = setup.dead_letter.copies.lock().unwrap().pop();
        let text = "the broker's retention could delete it before its next delivery";
        assert_eq!(
            copy.map(|copy| copy.rejection.unwrap().message),
            ending.map(|ending| format!("{text}{ending}"))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn s_8_a_message_that_would_be_discarded_is_retried_to_the_end() {
    let mut setup = expiring(failing(FaultKind::Error), Duration::from_mins(30));
    setup.subscription.sinks.dead_letter = None;

    let _pump = setup.start();
    sleep(Duration::from_mins(5)).await;

    assert_eq!(setup.source.left(), 1);
}
