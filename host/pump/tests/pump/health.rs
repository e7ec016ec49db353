//! A subscription is unhealthy while its messages fail or wait, and only then. Runs on paused time.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::health::OtherHosts;
use pumphouse_contract::ports::{BoxFuture, Call, Condition, Handler, SettleFailure, Version};
use pumphouse_contract::{Budget, Fault, FaultKind, Jitter, Message, Outcome, Reason, Rejection};
use pumphouse_pump::{Pump, Recipients, SharedLimit};
use tokio::time::sleep;

use crate::common::{
    CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, counting_concurrency, eventually, setup,
    stop,
};
use crate::several_handlers::only_type;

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

#[track_caller]
fn assert_notice(pump: &Pump, text: &str) {
    let status = pump.status();
    assert!(status.is_healthy(), "{status:?}");
    assert!(status.notices.values().any(|it| it.contains(text)), "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn an_idle_subscription_and_scheduled_messages_are_healthy() {
    let setup = with_handler(always(Outcome::Defer(Some(Duration::from_hours(2)))));
    let pump = setup.start();
    sleep(Duration::from_hours(1)).await;
    assert!(pump.status().is_healthy());

    for round in 0..20 {
        publish(&setup, &format!("later {round}"), 1, None).await;
        assert_stays(&pump, true, 10).await;
    }
    assert!(!pump.status().awaits_first_success);
}

#[tokio::test(start_paused = true)]
async fn a_source_can_report_a_problem_or_a_notice_while_it_delivers() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    *setup.source.problem.lock().unwrap() = Some("a partition has no leader".to_owned());
    setup.source.publish("a", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert_problem(&pump, Condition::Running, "no leader");

    *setup.source.problem.lock().unwrap() = None;
    *setup.source.notice.lock().unwrap() = Some("records were deleted".to_owned());
    assert_notice(&pump, "records were deleted");
}

#[tokio::test(start_paused = true)]
async fn c_8_a_delivery_without_the_expected_count_needs_attention_until_one_has_it() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    setup.source.publish("uncounted", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert_notice(&pump, "reports no delivery count");

    setup.source.publish("counted", None);
    eventually("handled", || setup.source.left() == 0).await;
    assert!(pump.status().notices.is_empty());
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
    // Publish more messages than the open receives can take. Otherwise, a receive from before the
    // slowdown could still be open, and would take many of the later messages at once.
    (0..CONCURRENT + 5).for_each(|number| publish(format!("first {number}")));
    sleep(Duration::from_secs(30)).await;
    assert_problem(&pump, Condition::Failing, "refuses to remove it: scripted");

    let before = setup.handler.calls().len();
    (0..60).for_each(|number| publish(format!("second {number}")));
    sleep(Duration::from_mins(1)).await;
    let calls = setup.handler.calls().len() - before;
    assert!((6..=13).contains(&calls), "{calls}");
    assert_eq!(pump.status().activity.counts.handled, 0);

    // Now the broker allows the removals, as if the operator had granted the permission.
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
    // The calls come after 0, 1, 3, 7, 15, 31 and 63 seconds, and then once a minute.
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

/// A handler that needs a service, except for messages called `good…`. Those called `bad…` always
/// fail. The flag says whether the service is down.
fn with_service(max_deliveries: u32) -> (Setup, Arc<AtomicBool>) {
    let is_down = Arc::new(AtomicBool::new(false));
    let flag = is_down.clone();
    let mut setup = with_handler(FakeHandler::new(move |id, _| {
        let needs_service = !id.starts_with("good");
        let fails = id.starts_with("bad") || (needs_service && flag.load(Ordering::Relaxed));
        let fault = Fault::new(FaultKind::Error, "connection refused");
        std::future::ready(if fails { Err(fault) } else { Ok(Outcome::Ack) })
    }));
    setup.subscription.settings.policy.budget = Budget::Deliveries(max_deliveries);
    (setup, is_down)
}

async fn publish(setup: &Setup, prefix: &str, count: usize, key: Option<&str>) {
    (0..count).for_each(|number| setup.source.publish(&format!("{prefix} {number:04}"), key));
    sleep(Duration::from_secs(1)).await;
}

/// Checks the health every second.
async fn assert_stays(pump: &Pump, is_healthy: bool, seconds: u64) {
    for second in 0..seconds {
        let status = pump.status();
        assert_eq!(status.is_healthy(), is_healthy, "after {second} s: {status:?}");
        sleep(Duration::from_secs(1)).await;
    }
}

fn dead_letters(setup: &Setup) -> usize {
    setup.dead_letter.copies.lock().unwrap().len()
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_unhealthy_while_its_messages_die_and_until_others_succeed() {
    for max_deliveries in [1, 3, 20] {
        let (setup, is_down) = with_service(max_deliveries);
        let pump = setup.start();
        publish(&setup, "before", 500, None).await;
        assert_stays(&pump, true, 120).await;

        is_down.store(true, Ordering::Relaxed);
        publish(&setup, "during", 59, None).await;
        assert_stays(&pump, false, 30 * 60).await;
        assert_eq!(dead_letters(&setup), 59);
        let text = "10 of the last 10 messages failed; last cause: handler failed (error): conn";
        assert_problem(&pump, Condition::Failing, text);

        is_down.store(false, Ordering::Relaxed);
        publish(&setup, "after", 10, None).await;
        assert_stays(&pump, true, 120).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_burst_counts_only_for_what_the_last_ten_messages_lack() {
    for (burst, latest, is_healthy) in [("good", "bad", false), ("bad", "good", true)] {
        let (setup, _) = with_service(1);
        let pump = setup.start();
        publish(&setup, burst, 100, None).await;
        sleep(Duration::from_secs(70)).await;
        publish(&setup, latest, 9, None).await;
        assert_stays(&pump, is_healthy, 120).await;
    }
}

#[tokio::test(start_paused = true)]
async fn occasional_successes_do_not_hide_an_outage_and_successful_retries_end_it() {
    let (setup, is_down) = with_service(20);
    is_down.store(true, Ordering::Relaxed);
    let pump = setup.start();
    publish(&setup, "during", 59, None).await;
    for round in 0..30 {
        publish(&setup, &format!("good {round}"), 1, None).await;
        assert_stays(&pump, false, 19).await;
    }

    is_down.store(false, Ordering::Relaxed);
    eventually("all handled", || setup.source.left() == 0).await;
    assert_stays(&pump, true, 120).await;
}

#[tokio::test(start_paused = true)]
async fn a_busy_subscription_is_judged_by_its_share_of_failures_without_flickering() {
    for (bad, is_healthy) in [(40, true), (60, false)] {
        let (setup, _) = with_service(1);
        let pump = setup.start();
        for round in 0..45 {
            publish(&setup, &format!("good {round}"), 100 - bad, None).await;
            assert!(round < 5 || pump.status().is_healthy() == is_healthy, "{bad}, {round}");
            publish(&setup, &format!("bad {round}"), bad, None).await;
            assert_eq!(pump.status().is_healthy(), is_healthy, "{bad}, {round}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_bad_message_among_good_ones_is_healthy_although_most_calls_are_its_retries() {
    let (setup, _) = with_service(20);
    let pump = setup.start();
    publish(&setup, "good", 2, None).await;
    publish(&setup, "bad", 1, None).await;
    assert_stays(&pump, true, 20 * 60).await;
    assert_eq!((setup.handler.calls().len(), dead_letters(&setup)), (22, 1));
}

#[tokio::test(start_paused = true)]
async fn a_few_failing_messages_are_a_stall_that_their_rejection_does_not_end() {
    // In the first case, two messages fail. In the second, only one fails, but it has an ordering
    // key, and so blocks later messages. A single message without a key wouldn't count as a stall.
    for (count, key) in [(2, None), (1, Some("key"))] {
        let (setup, is_down) = with_service(10);
        let pump = setup.start();
        publish(&setup, "before", 100, None).await;
        is_down.store(true, Ordering::Relaxed);
        publish(&setup, "during", count, key).await;
        assert_stays(&pump, true, 55).await;

        sleep(Duration::from_secs(10)).await;
        assert_problem(&pump, Condition::Stalled, "connection refused");
        assert_stays(&pump, false, 30 * 60).await;
        assert_eq!(dead_letters(&setup), count);
        assert_problem(&pump, Condition::Stalled, "connection refused");

        publish(&setup, "good", 1, None).await;
        assert!(pump.status().is_healthy());
    }
}

#[tokio::test(start_paused = true)]
async fn delays_that_the_handler_chooses_are_healthy_only_next_to_successes() {
    for has_successes in [true, false] {
        let mut setup = with_handler(FakeHandler::new(|id, _| {
            let delay = Outcome::Defer(Some(Duration::from_secs(30)));
            std::future::ready(Ok(if id.starts_with("good") { Outcome::Ack } else { delay }))
        }));
        setup.subscription.settings.policy.budget = Budget::Deliveries(100);
        let pump = setup.start();
        publish(&setup, "later", 20, None).await;
        assert_stays(&pump, true, 50).await;

        for round in 0..10 {
            publish(&setup, &format!("good {round}"), has_successes.into(), None).await;
            sleep(Duration::from_secs(20)).await;
            assert_stays(&pump, has_successes, 20).await;
        }
        assert!(pump.status().notices.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn a_minority_of_failed_messages_needs_attention_for_a_while() {
    let (setup, _) = with_service(1);
    let pump = setup.start();
    publish(&setup, "good", 20, None).await;
    publish(&setup, "bad", 2, None).await;
    assert!(pump.status().notices.is_empty());

    publish(&setup, "bad again", 8, None).await;
    assert_notice(
        &pump,
        "10 of the last 30 messages failed; last cause: handler failed (error): conn",
    );

    publish(&setup, "good again", 5_000, None).await;
    assert!(pump.status().notices.is_empty());
}

#[tokio::test(start_paused = true)]
async fn messages_that_no_handler_gets_count_as_failed() {
    let (mut setup, _) = with_service(1);
    setup.binding().condition = only_type("good");
    let pump = setup.start();
    publish(&setup, "renamed no.", 20, None).await;
    assert_problem(&pump, Condition::Failing, "20 of the last 20 messages failed");

    publish(&setup, "good no.", 30, None).await;
    assert_notice(&pump, "20 of the last 50 messages failed");
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_the_source_does_not_deliver_is_a_stall() {
    let setup = with_handler(always(Outcome::Ack));
    let pump = setup.start();
    let measure = async |available| {
        sleep(Duration::from_mins(1)).await;
        pump.record_backlog(Some(available));
        pump.status().is_healthy()
    };

    // Another consumer takes them.
    assert!(measure(9).await && measure(8).await);
    // Another host does.
    pump.set_other_hosts(OtherHosts { are_busy: true, ..OtherHosts::default() });
    assert!(measure(8).await);

    assert!(!measure(8).await);
    assert_problem(&pump, Condition::Stalled, "has 8 messages, but has delivered none for 60 s");
    publish(&setup, "m", 1, None).await;
    assert!(pump.status().is_healthy());
}

/// Four hosts with one source.
struct Hosts(Vec<Pump>);

impl Hosts {
    fn start(setup: &Setup) -> Self {
        Self((0..4).map(|_| setup.start()).collect())
    }

    /// Lets the hosts exchange their results every two seconds. Returns how often they were healthy,
    /// and how often they weren't.
    async fn watch(&self, seconds: u64) -> [usize; 2] {
        let mut answers = [0, 0];
        for _ in 0..seconds / 2 {
            let reports = Vec::from_iter(self.0.iter().map(|it| it.status().results));
            sleep(Duration::from_secs(2)).await;
            for (number, pump) in self.0.iter().enumerate() {
                let others = reports.iter().enumerate().filter(|(other, _)| *other != number);
                let results = others.flat_map(|(_, results)| results.clone()).collect();
                pump.set_other_hosts(OtherHosts { results, are_busy: false });
                answers[usize::from(!pump.status().is_healthy())] += 1;
            }
        }
        answers
    }

    #[track_caller]
    fn assert_shared(&self) {
        let busy = self.0.iter().filter(|it| it.status().activity.counts.total() > 0);
        assert!(busy.count() > 2, "the messages must move between the hosts");
    }
}

#[tokio::test(start_paused = true)]
async fn all_hosts_see_an_outage_and_its_end_although_the_retries_move_between_them() {
    let (mut setup, is_down) = with_service(100);
    setup.subscription.settings.policy.backoff.jitter = Jitter::Full;
    let hosts = Hosts::start(&setup);
    publish(&setup, "before", 100, None).await;
    hosts.watch(120).await;
    assert!(hosts.0.iter().all(|it| it.status().results.is_empty()));

    is_down.store(true, Ordering::Relaxed);
    publish(&setup, "during", 20, Some("key")).await;
    hosts.watch(70).await;
    assert_eq!(hosts.watch(9 * 60).await[0], 0);
    hosts.assert_shared();

    is_down.store(false, Ordering::Relaxed);
    while setup.source.left() > 0 {
        hosts.watch(2).await;
    }
    hosts.watch(4).await;
    assert_eq!(hosts.watch(120).await[1], 0);
}

#[tokio::test(start_paused = true)]
async fn a_message_counts_once_although_it_fails_on_several_hosts() {
    for (bad, is_healthy) in [(3, true), (7, false)] {
        let (setup, _) = with_service(4);
        let hosts = Hosts::start(&setup);
        let mut answers = [0, 0];
        for round in 0..60 {
            for number in 0..10 {
                let kind = if number < bad { "bad" } else { "good" };
                setup.source.publish(&format!("{kind} {round} {number}"), None);
                sleep(Duration::from_millis(10)).await;
            }
            let seen = hosts.watch(2).await;
            if round >= 10 {
                answers = [answers[0] + seen[0], answers[1] + seen[1]];
            }
        }
        hosts.assert_shared();
        assert_eq!(answers[usize::from(is_healthy)], 0, "{bad} of 10 fail: {answers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_successes_of_other_hosts_do_not_hide_one_that_fails_everything() {
    let [(working, _), (broken, is_down)] = [with_service(1), with_service(1)];
    is_down.store(true, Ordering::Relaxed);
    let hosts = Hosts(vec![working.start(), broken.start()]);
    publish(&working, "here", 100, None).await;
    publish(&broken, "there", 10, None).await;

    hosts.watch(6).await;
    for pump in &hosts.0 {
        assert_problem(pump, Condition::Failing, "all recent messages failed on one host");
    }
}

#[tokio::test(start_paused = true)]
async fn a_shrinking_backlog_is_healthy() {
    let setup = with_handler(counting_concurrency(Duration::from_secs(20)).0);
    *setup.source.backlog_time.lock().unwrap() = Duration::from_hours(5);
    let pump = setup.start();
    publish(&setup, "old", 1000, None).await;
    assert_stays(&pump, true, 15 * 60).await;
    assert!((1..500).contains(&setup.source.left()));
}

#[tokio::test(start_paused = true)]
async fn rejections_are_reported_for_an_hour_if_no_message_follows() {
    let rejection = Rejection { reason: Reason::None, description: "no database".into() };
    let setup = with_handler(always(Outcome::Reject(rejection)));
    let pump = setup.start();
    publish(&setup, "m", 5, None).await;
    sleep(Duration::from_mins(59)).await;
    assert_problem(&pump, Condition::Failing, "a message was rejected: no database");

    sleep(Duration::from_mins(2)).await;
    publish(&setup, "next", 1, None).await;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn a_redrive_can_show_a_recovery_but_not_a_failure() {
    let (setup, is_down) = with_service(1);
    let pump = setup.start();
    let redrive = async |count| {
        for number in 0..count {
            let message = Message { id: format!("redriven {number}"), ..Message::default() };
            let _ = pump.redrive(message, Recipients::Unfinished).await;
        }
    };
    is_down.store(true, Ordering::Relaxed);
    redrive(20).await;
    sleep(Duration::from_secs(1)).await;
    assert!(pump.status().is_healthy());

    publish(&setup, "during", 8, None).await;
    assert!(!pump.status().is_healthy());
    is_down.store(false, Ordering::Relaxed);
    redrive(8).await;
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn working_handlers_do_not_hide_a_failing_one() {
    let (mut setup, _) = with_service(1);
    setup.subscription.routing.states = Some(Arc::new(crate::common::FakeBindingStates::default()));
    for name in ["test/second", "test/third"] {
        let mut binding = setup.binding().clone();
        binding.handler = Arc::new(FakeHandler { name, ..always(Outcome::Ack) });
        setup.subscription.bindings.push(binding);
    }
    let pump = setup.start();
    publish(&setup, "bad", 10, None).await;
    assert_problem(&pump, Condition::Failing, "test/native: 10 of the last 10 messages failed");
}

/// A handler whose version a test can replace.
struct Deployed(Mutex<Arc<dyn Version>>);

impl Handler for Deployed {
    fn version(&self) -> Arc<dyn Version> {
        self.0.lock().unwrap().clone()
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

/// Another component than that of a `FakeHandler`, with the hash of its values.
struct Fixed(FakeHandler, u64);

impl Version for Fixed {
    fn name(&self) -> &str {
        self.0.name
    }

    fn digest(&self) -> &str {
        "fedcba9876543210"
    }

    fn values_hash(&self) -> u64 {
        self.1
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        self.0.ready()
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_version_is_not_excused_by_the_successes_of_the_old_one() {
    let mut setup = with_handler(always(Outcome::Ack));
    let handler = Arc::new(Deployed(Mutex::new(setup.handler.version())));
    setup.binding().handler = handler.clone();
    let pump = setup.start();
    publish(&setup, "good", 500, None).await;

    let broken = FakeHandler::new(|_, _| async { Err(Fault::new(FaultKind::Trap, "boom")) });
    *handler.0.lock().unwrap() = Arc::new(Fixed(broken, 0));
    assert!(pump.status().awaits_first_success, "messages have just arrived");
    sleep(Duration::from_secs(15)).await;
    assert!(!pump.status().awaits_first_success, "they have stopped");
    publish(&setup, "first", 1, None).await;
    assert!(pump.status().awaits_first_success);
    publish(&setup, "next", 4, None).await;
    assert_problem(&pump, Condition::Failing, "5 of the last 5 messages failed");
}

#[tokio::test(start_paused = true)]
async fn changed_settings_are_judged_like_a_new_version() {
    let mut setup = with_handler(always(Outcome::Ack));
    let handler = Arc::new(Deployed(Mutex::new(Arc::new(Fixed(always(Outcome::Ack), 1)))));
    setup.binding().handler = handler.clone();
    let pump = setup.start();
    publish(&setup, "good", 500, None).await;

    *handler.0.lock().unwrap() = Arc::new(Fixed(always(Outcome::Defer(None)), 2));
    publish(&setup, "next", 5, None).await;
    assert_problem(&pump, Condition::Failing, "5 of the last 5 messages failed");

    *handler.0.lock().unwrap() = Arc::new(Fixed(always(Outcome::Ack), 1));
    assert!(pump.status().is_healthy());
}

#[tokio::test(start_paused = true)]
async fn a_version_that_has_only_rejected_stays_unproven_unless_it_was_a_single_message() {
    for count in [1, 2] {
        let (setup, _) = with_service(1);
        let pump = setup.start();
        publish(&setup, "bad", count, None).await;
        sleep(Duration::from_mins(5)).await;
        assert_eq!(pump.status().awaits_first_success, count > 1);
    }
}

#[tokio::test(start_paused = true)]
async fn skipped_duplicates_do_not_hide_a_failing_handler() {
    let setup = with_service(1).0.with_deduplication();
    let pump = setup.start();
    for _ in 0..20 {
        setup.source.forget_deliveries("good 0000");
        publish(&setup, "good", 1, None).await;
    }
    publish(&setup, "bad", 5, None).await;
    assert_problem(&pump, Condition::Failing, "5 of the last 6 messages failed");
}

#[tokio::test(start_paused = true)]
async fn a_new_version_is_not_blamed_for_the_failures_of_the_old_one() {
    let mut setup = with_handler(FakeHandler::new(|_, _| async {
        sleep(Duration::from_secs(10)).await;
        Err(Fault::new(FaultKind::Trap, "boom"))
    }));
    let handler = Arc::new(Deployed(Mutex::new(setup.handler.version())));
    setup.binding().handler = handler.clone();
    let pump = setup.start();
    publish(&setup, "m", 10, None).await;
    sleep(Duration::from_secs(15)).await;
    assert_problem(&pump, Condition::Failing, "boom");

    // The old version's second calls are still running.
    *handler.0.lock().unwrap() = Arc::new(Fixed(always(Outcome::Ack), 0));
    assert_stays(&pump, true, 20).await;
    assert_eq!(pump.status().activity.counts.failed, 20);
}
