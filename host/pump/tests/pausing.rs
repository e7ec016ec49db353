//! Pauses and the circuit breaker. Runs on paused time.

#![allow(clippy::unwrap_used, reason = "a test's helpers")]

mod common;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use common::{BOTH, CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, eventually, setup, stop};
use pumphouse_contract::ports::{Capabilities, Condition};
use pumphouse_contract::{Budget, Fault, FaultKind, Outcome};
use pumphouse_pump::Pump;
use tokio::time::sleep;

/// A subscription with a circuit breaker and this many messages. `fails` gets the number of each.
fn failing(
    concurrency: usize,
    messages: usize,
    fails: impl Fn(usize) -> bool + Send + Sync + 'static,
) -> Setup {
    let handler = FakeHandler::new(move |id, _| {
        let fault = fails(id.parse().unwrap()).then(|| Fault::new(FaultKind::Error, "boom"));
        async { fault.map_or(Ok(Outcome::Ack), Err) }
    });
    let mut setup = setup(CAPABILITIES, concurrency, handler);
    setup.subscription.settings.circuit_breaker = Some(Default::default());
    setup.subscription.settings.policy.budget = Budget::Deliveries(20);
    (0..messages).for_each(|number| setup.source.publish(&format!("{number:04}"), None));
    setup
}

/// One message for each receive, and eight receives.
const FIFO: Capabilities = Capabilities { batch_may_share_key: true, ..CAPABILITIES };

#[tokio::test(start_paused = true)]
async fn a_paused_idle_pump_immediately_releases_what_its_open_receive_takes() {
    let setup = setup(FIFO, CONCURRENT, always(Outcome::Ack));
    let pump = setup.start();
    sleep(Duration::from_secs(40)).await;
    pump.pause();

    setup.source.publish("m", Some("key"));
    sleep(Duration::from_millis(100)).await;
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
    assert_eq!(setup.source.ready(), ["m"]);

    sleep(Duration::from_mins(10)).await;
    assert_eq!((pump.status().condition, setup.handler.calls()), (Condition::Paused, vec![]));
    pump.resume();
    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!(setup.handler.calls(), [("m".to_owned(), 1)]);
    stop(&pump).await;
}

/// Each open receive would take the released message again.
#[tokio::test(start_paused = true)]
async fn c_18_a_pause_or_a_shutdown_costs_a_message_one_delivery_at_most() {
    for stop_receiving in [Pump::pause, Pump::drain] {
        let setup = setup(FIFO, CONCURRENT, always(Outcome::Ack));
        let pump = setup.start();
        sleep(Duration::from_secs(40)).await;
        setup.source.publish("opens all receives", None);
        sleep(Duration::from_secs(1)).await;
        stop_receiving(&pump);

        setup.source.publish("m", Some("key"));
        sleep(Duration::from_secs(15)).await;
        assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
        assert_eq!(setup.source.ready(), ["m"]);
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_broken_handler_gets_only_probes_until_it_works_again() {
    for concurrency in BOTH {
        let is_broken = Arc::new(AtomicBool::new(true));
        let flag = is_broken.clone();
        let setup = failing(concurrency, 500, move |_| flag.load(Ordering::SeqCst));
        let pump = setup.start();
        sleep(Duration::from_secs(4)).await;
        let before = setup.handler.calls().len();
        assert!((50..=50 + concurrency).contains(&before), "{before}");
        sleep(Duration::from_secs(100)).await;
        let calls = setup.handler.calls();
        let probes = calls.iter().skip(before).filter(|(_, count)| *count == 0).count();
        assert!(probes <= 21, "{probes}");
        sleep(Duration::from_hours(1)).await;
        let first_calls = setup.handler.calls().iter().filter(|(_, count)| *count == 0).count();
        assert_eq!(first_calls, 500, "one every five seconds");
        assert_eq!((pump.status().condition, setup.source.left()), (Condition::Probing, 500));
        assert_eq!(setup.events.count("ReleasedWithoutCall"), 0);
        is_broken.store(false, Ordering::SeqCst);
        sleep(Duration::from_mins(11)).await;
        assert_eq!(
            (pump.status().condition, pump.status().activity.handled),
            (Condition::Running, 500)
        );
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn retries_of_bad_messages_among_good_ones_do_not_open_the_breaker() {
    let setup = failing(CONCURRENT, 500, |number| number % 5 != 0);
    let pump = setup.start();
    sleep(Duration::from_mins(5)).await;
    assert_eq!(
        (pump.status().condition, pump.status().activity.handled),
        (Condition::Stalled, 100),
        "the bad messages are retried at full speed"
    );
}

#[tokio::test(start_paused = true)]
async fn bad_messages_delay_good_ones_by_at_most_one_probe_interval_each() {
    for concurrency in BOTH {
        let setup = failing(concurrency, 245, |number| number < 200);
        let pump = setup.start();
        sleep(Duration::from_secs(5) * (200 - 50 + 2)).await;
        assert_eq!(pump.status().activity.handled, 45);
    }
}

#[tokio::test(start_paused = true)]
async fn resuming_switches_the_breaker_off_until_the_next_success() {
    let setup = failing(1, 300, |number| !(155..200).contains(&number));
    let pump = setup.start();
    eventually("open", || pump.status().condition == Condition::Probing).await;
    pump.resume();
    pump.resume(); // a second one changes nothing
    sleep(Duration::from_secs(5)).await;
    assert_eq!((pump.status().activity.handled, pump.status().condition), (45, Condition::Probing));
}
