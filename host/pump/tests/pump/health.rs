//! A subscription that makes no progress never looks healthy. Runs on paused time.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Condition, SettleFailure};
use pumphouse_contract::{Budget, Fault, FaultKind, Outcome};
use pumphouse_pump::{Pump, SharedLimit};
use tokio::time::sleep;

use crate::common::{
    CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, eventually, setup, stop,
};

fn with_handler(handler: FakeHandler) -> Setup {
    setup(CAPABILITIES, CONCURRENT, handler)
}

#[track_caller]
fn assert_problem(pump: &Pump, condition: Condition, text: &str) {
    let status = pump.status();
    assert!(!status.is_healthy(), "{status:?}");
    assert_eq!(status.condition, condition, "{status:?}");
    assert!(status.problem.as_ref().unwrap().contains(text), "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn an_idle_subscription_and_a_single_long_deferral_are_healthy() {
    let setup = with_handler(always(Outcome::Defer(Some(Duration::from_hours(2)))));
    let pump = setup.start();
    sleep(Duration::from_hours(1)).await;
    assert!(pump.status().is_healthy());

    setup.source.publish("later", None);
    sleep(Duration::from_hours(1)).await;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn a_source_can_report_a_problem_while_it_delivers() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    *setup.source.problem.lock().unwrap() = Some("records were deleted".to_owned());
    setup.source.publish("a", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert_problem(&pump, Condition::Running, "records were deleted");

    *setup.source.problem.lock().unwrap() = None;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn c_8_a_delivery_without_the_expected_count_is_a_problem_until_one_has_it() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    setup.source.publish("uncounted", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert_problem(&pump, Condition::Running, "reports no delivery count");

    setup.source.publish("counted", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn a_minute_of_retries_without_a_success_is_a_stall_until_the_next_success() {
    let fault = Fault::new(FaultKind::Error, "boom");
    for (result, cause) in [(Ok(Outcome::Defer(None)), "deferred"), (Err(fault), "boom")] {
        let setup = with_handler(FakeHandler::new(move |id, _| {
            std::future::ready(if id == "good" { Ok(Outcome::Ack) } else { result.clone() })
        }));
        let pump = setup.start();
        setup.source.publish("bad", None);
        sleep(Duration::from_secs(50)).await;
        assert!(pump.status().is_healthy());

        sleep(Duration::from_secs(20)).await;
        assert_problem(&pump, Condition::Stalled, cause);

        setup.source.publish("good", None);
        sleep(Duration::from_secs(1)).await;
        assert!(pump.status().is_healthy());
    }
}

#[tokio::test(start_paused = true)]
async fn a_pump_that_may_not_remove_messages_slows_down_and_counts_none_as_handled() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    let publish = |id: String| {
        setup.source.fail(&id, &[SettleFailure::Refused]);
        setup.source.publish(&id, None);
    };
    // More than the receives that are already open can take.
    (0..CONCURRENT + 5).for_each(|number| publish(format!("first {number}")));
    sleep(Duration::from_secs(30)).await;
    assert_problem(&pump, Condition::Stalled, "refuses to remove it: scripted");

    let before = setup.handler.calls().len();
    (0..60).for_each(|number| publish(format!("second {number}")));
    sleep(Duration::from_mins(1)).await;
    let calls = setup.handler.calls().len() - before;
    assert!((6..=13).contains(&calls), "{calls}");
    assert_eq!(pump.status().activity.counts.handled, 0);

    // The permission is granted.
    (0..60).for_each(|number| setup.source.fail(&format!("second {number}"), &[]));
    sleep(Duration::from_secs(7)).await;
    assert_eq!(setup.source.ready(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_missing_delivery_counter_is_a_problem_until_its_message_is_removed() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    setup.source.publish("unreadable", None);
    sleep(Duration::from_secs(1)).await;
    assert_problem(&pump, Condition::Running, "delivery counter");

    eventually("handled", || setup.source.left() == 0).await;
    sleep(Duration::from_secs(1)).await;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn c_13_a_copy_that_is_too_large_gets_the_full_backoff_and_is_a_problem() {
    let mut setup = with_handler(FakeHandler::new(|id, _| {
        std::future::ready(Ok(if id == "good" { Outcome::Ack } else { Outcome::Defer(None) }))
    }));
    setup.subscription.settings.policy.budget = Budget::Deliveries(3);
    *setup.dead_letter.is_too_small.lock().unwrap() = true;
    let pump = setup.start();
    setup.source.publish("large", None);
    sleep(Duration::from_mins(10)).await;
    // After 0, 1, 3, 7, 15, 31 and 63 seconds, then once a minute.
    assert_eq!(setup.handler.calls().len(), 15);

    setup.source.publish("good", None);
    sleep(Duration::from_secs(1)).await;
    assert_problem(&pump, Condition::Running, "message large is stuck");
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn a_subscription_that_never_gets_a_slot_is_stalled() {
    let limit = Arc::new(SharedLimit::new(1));
    let mut greedy = with_handler(FakeHandler::new(|_, _| std::future::pending()));
    let mut starved = with_handler(always(Outcome::Ack));
    greedy.subscription.limits = vec![limit.clone()];
    starved.subscription.limits = vec![limit];
    greedy.source.publish("endless", None);
    let (greedy_pump, starved_pump) = (greedy.start(), starved.start());

    sleep(Duration::from_mins(3)).await;
    assert_problem(&greedy_pump, Condition::Stalled, "in progress");
    assert_problem(&starved_pump, Condition::Stalled, "nothing was received");
}

#[tokio::test(start_paused = true)]
async fn a_failed_message_with_a_long_backoff_is_a_stall_before_its_retry() {
    let mut setup =
        with_handler(FakeHandler::new(|_, _| async { Err(Fault::new(FaultKind::Trap, "boom")) }));
    let backoff = &mut setup.subscription.settings.policy.backoff;
    (backoff.base, backoff.max) = (Duration::from_mins(10), Duration::from_mins(10));
    let pump = setup.start();
    setup.source.publish("bad", None);
    sleep(Duration::from_secs(70)).await;
    assert_problem(&pump, Condition::Stalled, "boom");
}
