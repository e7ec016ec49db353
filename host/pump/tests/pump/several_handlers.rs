//! Subscriptions with several handlers (C-20): times, limits and failures. Runs on paused time.
//!
//! All handlers share a message's delivery count. Between deliveries, the store remembers which
//! handlers are done, and when the others are due. The fake source gives a message such as
//! `slow no. 1` the header `type` with the value `slow`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use pumphouse_contract::ports::{Action, Capabilities};
use pumphouse_contract::routing::{Field, MessageCondition, Unmatched};
use pumphouse_contract::settings::Rate;
use pumphouse_contract::{Budget, Fault, FaultKind, Jitter, Message, Outcome};
use pumphouse_pump::Recipients::Unfinished;
use pumphouse_pump::{BindingSettings, RateLimiter, RedriveError, SharedLimit};
use tokio::time::{Instant, sleep};

use crate::common::ledger::{Has, Ledger, Publish, redriven};
use crate::common::{
    BOTH, CAPABILITIES, CONCURRENT, FakeBindingStates, FakeHandler, GRACE, Setup, always,
    counting_concurrency, eventually, setup,
};
use crate::pump::rejecting;

const S: fn(u64) -> Duration = Duration::from_secs;
const NAMES: [&str; 3] = ["test/a", "test/b", "test/c"];

/// A subscription with these handlers, named `test/a`, `test/b` and `test/c`.
fn setup_with(
    capabilities: Capabilities,
    concurrency: usize,
    handlers: &[&FakeHandler],
) -> (Setup, Arc<FakeBindingStates>) {
    let mut setup = setup(capabilities, concurrency, always(Outcome::Ack));
    let bind = |(handler, name): (&&FakeHandler, _)| {
        let handler = FakeHandler { name, ..(*handler).clone() };
        BindingSettings::new(Arc::new(handler), S(30), setup.events.clone())
    };
    setup.subscription.bindings = handlers.iter().zip(NAMES).map(bind).collect();
    setup.subscription.settings.lease.deadline = S(30 * handlers.len() as u64);

    let states = Arc::<FakeBindingStates>::default();
    setup.subscription.routing.states = Some(states.clone());
    (setup, states)
}

pub(crate) fn only_type(name: &str) -> MessageCondition {
    MessageCondition(BTreeMap::from([(Field::Header("type".into()), vec![name.to_owned()])]))
}

fn defers_once(delay: Duration) -> FakeHandler {
    FakeHandler::new(move |_, count| async move {
        Ok(if count == 0 { Outcome::Defer(Some(delay)) } else { Outcome::Ack })
    })
}

/// The delivery count that the handler saw in each of its calls.
fn counts(handler: &FakeHandler) -> Vec<u32> {
    handler.calls().into_iter().map(|(_, count)| count).collect()
}

async fn wait_until_empty(setup: &Setup) {
    eventually("the source is empty", || setup.source.left() == 0).await;
    sleep(S(1)).await;
}

#[tokio::test(start_paused = true)]
async fn each_handler_has_its_delay_and_all_share_the_count() {
    for concurrency in BOTH {
        let [a, b] = [1, 10].map(|seconds| always(Outcome::Defer(Some(S(seconds)))));
        let (mut setup, states) = setup_with(CAPABILITIES, concurrency, &[&a, &b]);
        setup.subscription.settings.policy.budget = Budget::Deliveries(3);
        setup.source.publish("m", None);
        let pump = setup.start();
        wait_until_empty(&setup).await;

        assert_eq!((counts(&a), counts(&b)), (vec![0, 1, 2], vec![0, 3]));
        let in_seconds = |(_, action, _): &(_, Action, _)| match action {
            Action::Release(delay) => Some(delay.as_secs_f64().round() as u64),
            Action::Remove => None,
        };
        let delays: Vec<_> = setup.source.settled.lock().unwrap().iter().map(in_seconds).collect();
        assert_eq!(delays, [Some(1), Some(1), Some(8), None]);

        let status = pump.status();
        let each = status
            .bindings
            .iter()
            .map(|it| (it.activity.counts.deferred, it.activity.counts.rejected));
        assert_eq!(each.collect::<Vec<_>>(), [(3, 1), (2, 1)]);
        assert!(states.rows.lock().unwrap().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn c_12_a_rejection_for_the_broker_lasts_until_all_handlers_are_done() {
    for (has_destination, marked_deliveries) in [(false, &[1, 2][..]), (true, &[])] {
        let (a, b) = (rejecting(), defers_once(S(5)));
        let (mut setup, states) = setup_with(CAPABILITIES, 1, &[&a, &b]);
        if !has_destination {
            setup.subscription.sinks.dead_letter = None;
        }
        setup.source.publish("m", None);
        let _pump = setup.start();
        wait_until_empty(&setup).await;

        assert_eq!((counts(&a), counts(&b)), (vec![0], vec![0, 1]));
        let marked = setup.source.marked_rejected.lock().unwrap();
        assert_eq!(Vec::from_iter(marked.iter().map(|(_, number)| *number)), marked_deliveries);
        assert!(states.rows.lock().unwrap().is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn c_20_handlers_that_fail_together_return_together() {
    for call_time in [S(0), S(5)] {
        let failing = FakeHandler::new(move |_, _| async move {
            sleep(call_time).await;
            Err(Fault::new(FaultKind::Error, "no"))
        });
        let [a, c] = [(); 2].map(|()| always(Outcome::Defer(None)));
        let (mut setup, _) = setup_with(CAPABILITIES, 1, &[&a, &failing, &c]);
        let policy = &mut setup.subscription.settings.policy;
        (policy.budget, policy.backoff.jitter) = (Budget::Deliveries(6), Jitter::Equal);
        setup.source.publish("m", None);

        let (started, _pump) = (Instant::now(), setup.start());
        eventually("the source is empty", || setup.source.left() == 0).await;
        assert_eq!([&a, &failing, &c].map(counts), [[0, 1, 2, 3, 4, 5]; 3]);
        // The five backoffs add up to 31 s, and jitter takes off up to half of that.
        let waited = started.elapsed() - call_time * 6;
        assert!((S(15)..S(33)).contains(&waited), "{waited:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_is_nearly_due_waits_instead_of_costing_a_delivery() {
    let (a, b) = (defers_once(S(1)), defers_once(Duration::from_millis(1200)));
    let (setup, _) = setup_with(CAPABILITIES, 1, &[&a, &b]);
    setup.source.publish("m", None);
    let (started, _pump) = (Instant::now(), setup.start());

    eventually("the second call", || b.calls().len() == 2).await;
    assert!(started.elapsed() >= Duration::from_millis(1200));
    assert_eq!(counts(&b), [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_store_costs_a_deferred_message_no_delivery() {
    let (a, b) = (always(Outcome::Ack), defers_once(S(8)));
    let (setup, states) = setup_with(CAPABILITIES, 1, &[&a, &b]);
    *states.write_delay.lock().unwrap() = S(1);
    setup.source.publish("m", None);
    let _pump = setup.start();

    eventually("the second call", || b.calls().len() == 2).await;
    assert_eq!(counts(&b), [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_delivery_without_a_count_is_not_taken_for_the_first() {
    let (done, waiting) = (always(Outcome::Ack), always(Outcome::Defer(None)));
    let (setup, _) = setup_with(CAPABILITIES, 1, &[&done, &waiting]);
    setup.source.publish("uncounted", None);
    let _pump = setup.start();

    eventually("a retry", || waiting.calls().len() > 1).await;
    assert_eq!(done.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_aborted_call_does_not_repeat_the_handlers_before_it() {
    let slow_once = FakeHandler::new(|_, count| async move {
        sleep(if count == 0 { S(3600) } else { S(0) }).await;
        Ok(Outcome::Ack)
    });
    let (a, c) = (always(Outcome::Ack), always(Outcome::Ack));
    let (setup, states) = setup_with(CAPABILITIES, 1, &[&a, &slow_once, &c]);
    setup.source.publish("m", None);

    let pump = setup.start();
    eventually("the second handler's call", || !slow_once.calls().is_empty()).await;
    assert_eq!(states.rows.lock().unwrap().len(), 1, "saved before the call, for a crash");
    pump.stop(GRACE).await;

    let _pump = setup.start();
    wait_until_empty(&setup).await;
    assert_eq!([&a, &slow_once, &c].map(counts), [vec![0], vec![0, 1], vec![1]]);
}

#[tokio::test(start_paused = true)]
async fn a_store_that_fails_stops_receiving_and_repeats_no_call() {
    let (a, b) = (always(Outcome::Ack), always(Outcome::Ack));
    let (setup, states) = setup_with(CAPABILITIES, CONCURRENT, &[&a, &b]);
    states.is_failing.store(true, Ordering::Relaxed);
    setup.source.publish("1", None);
    let pump = setup.start();

    sleep(S(60)).await;
    setup.source.publish("2", None);
    sleep(S(600)).await;
    assert_eq!((a.calls().len(), b.calls().len()), (1, 0));
    assert_eq!(pump.status().problem.unwrap(), "store state: disk full");

    states.is_failing.store(false, Ordering::Relaxed);
    wait_until_empty(&setup).await;
    assert_eq!([&a, &b].map(counts), [[0, 0], [0, 0]]);
    assert!(pump.status().is_healthy() && states.rows.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_last_remaining_handler_is_not_called_again_after_another_was_removed() {
    let (a, broken) = (always(Outcome::Ack), always(Outcome::Defer(Some(S(60)))));
    let (mut setup, states) = setup_with(CAPABILITIES, 1, &[&a, &broken]);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the deferral", || states.rows.lock().unwrap().len() == 2).await;
    pump.stop(GRACE).await;

    setup.subscription.bindings.pop();
    setup.subscription.routing.may_have_lost_binding = true;
    let _pump = setup.start();
    wait_until_empty(&setup).await;
    assert_eq!(counts(&a), [0]);
    assert!(states.rows.lock().unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_busy_handler_keeps_its_limit_and_leaves_the_tenants_slots_to_others() {
    let ((busy, max_busy), other) = (counting_concurrency(S(20)), always(Outcome::Ack));
    let (mut setup, _) = setup_with(CAPABILITIES, CONCURRENT, &[&busy, &other]);
    setup.subscription.limits = vec![Arc::new(SharedLimit::new(2))];
    setup.subscription.bindings[0].limit = Some(Arc::new(SharedLimit::new(1)));
    setup.subscription.bindings[0].condition = only_type("slow");
    (0..5).for_each(|n| setup.source.publish(&format!("slow no. {n}"), None));
    setup.source.publish("quick no. 1", None);
    let _pump = setup.start();

    sleep(S(5)).await;
    assert_eq!(other.calls(), [("quick no. 1".to_owned(), 0)]);
    wait_until_empty(&setup).await;
    assert_eq!((counts(&busy), max_busy.load(Ordering::SeqCst)), (vec![0; 5], 1));
}

#[tokio::test(start_paused = true)]
async fn a_body_that_a_condition_cannot_read_is_never_dropped() {
    let (mut setup, _) = setup_with(CAPABILITIES, 1, &[&always(Outcome::Ack)]);
    setup.binding().condition = only_type("order");
    setup.binding().condition.0.insert(Field::Body(vec!["state".into()]), vec!["paid".into()]);
    setup.subscription.routing.unmatched = Unmatched::Ack;
    setup.source.publish("order no. 1", None);
    setup.source.publish("other no. 2", None);
    let _pump = setup.start();
    wait_until_empty(&setup).await;

    let copies = setup.dead_letter.copies.lock().unwrap();
    let rejected = copies.iter().map(|copy| &*copy.rejection.as_ref().unwrap().original_message_id);
    assert_eq!(rejected.collect::<Vec<_>>(), ["order no. 1"]);
}

#[tokio::test(start_paused = true)]
async fn a_rate_counts_calls_and_not_unmatched_messages() {
    let (a, b) = (always(Outcome::Ack), always(Outcome::Ack));
    let (mut setup, _) = setup_with(CAPABILITIES, CONCURRENT, &[&a, &b]);
    setup.subscription.bindings.iter_mut().for_each(|it| it.condition = only_type("wanted"));
    setup.subscription.routing.unmatched = Unmatched::Ack;
    setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerSecond(1)))];
    for n in 0..100 {
        let kind = if n % 20 == 0 { "wanted" } else { "other" };
        setup.source.publish(&format!("{kind} no. {n}"), None);
    }

    let (started, _pump) = (Instant::now(), setup.start());
    eventually("the source is empty", || setup.source.left() == 0).await;
    assert_eq!([&a, &b].map(counts), [[0; 5]; 2]);
    assert!((S(9)..S(13)).contains(&started.elapsed()), "{:?}", started.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_cannot_be_extended_covers_all_calls_and_a_slow_store() {
    let handlers = [(); 3].map(|()| counting_concurrency(S(29)).0);
    let fixed = Capabilities { extends_lease: false, ..CAPABILITIES };
    let (setup, states) = setup_with(fixed, 1, &handlers.each_ref());
    setup.source.publish("m", None);
    let _pump = setup.start();

    eventually("the last but one call", || !handlers[1].calls().is_empty()).await;
    states.is_failing.store(true, Ordering::Relaxed);
    sleep(S(33)).await;
    states.is_failing.store(false, Ordering::Relaxed);

    wait_until_empty(&setup).await;
    assert_eq!(handlers.each_ref().map(counts), [[0]; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_working_database_does_not_hide_the_outage_of_another_handlers() {
    let (working, away) = (Ledger::default(), Ledger::default());
    let (mut setup, _) = setup_with(CAPABILITIES, 4, &[&always(Outcome::Ack); 2]);
    for (binding, ledger) in setup.subscription.bindings.iter_mut().zip([&working, &away]) {
        binding.grants.database = ledger.setup(Has::Database).binding().grants.database.take();
    }
    away.records().is_database_away = true;
    setup.source.publish("m", None);
    let pump = setup.start();

    sleep(S(60)).await;
    let problem = pump.status().problem.unwrap();
    assert!(problem.starts_with("test/b: the handler's database is unavailable"), "{problem}");
    assert_eq!(setup.source.ready(), ["m"]);
}

#[tokio::test(start_paused = true)]
async fn a_redrive_without_a_name_calls_only_the_handlers_that_are_not_done() {
    let (a, b, c) = (always(Outcome::Ack), defers_once(S(3600)), always(Outcome::Ack));
    let (mut setup, states) = setup_with(CAPABILITIES, 1, &[&a, &b]);
    setup.source.publish("m", None);
    let pump = setup.start();
    eventually("the deferral", || states.rows.lock().unwrap().len() == 2).await;
    pump.stop(GRACE).await;

    // The broker moves the message to its own dead-letter queue, and a handler is added.
    let added = Arc::new(FakeHandler { name: NAMES[2], ..c.clone() });
    setup.subscription.bindings.push(BindingSettings::new(added, S(30), setup.events.clone()));
    let pump = setup.start();
    let headers = [("empty", ""), ("redrivenFrom", "m")].into_iter().collect();
    // The redriven message has the same content as `m`, including the header `empty` that the fake
    // source adds. Otherwise, it wouldn't find `m`'s states in the store.
    let moved = Message { id: "new".into(), headers, body: "body".into(), ..Message::default() };

    for _ in 0..2 {
        let error = pump.redrive(moved.clone(), Unfinished).await.unwrap_err();
        assert_eq!(format!("{error:?}"), r#"Handler("test/b: handler deferred it")"#);
    }
    assert_eq!([&a, &b, &c].map(|it| it.calls().len()), [1, 3, 1]);
}

#[tokio::test(start_paused = true)]
async fn c_18_a_recalled_delivery_counts_as_released_once() {
    let holding = FakeHandler { hold: Some(S(600)), ..always(Outcome::Defer(None)) };
    let (setup, _) = setup_with(CAPABILITIES, 1, &[&holding, &always(Outcome::Ack)]);
    setup.source.publish("m", None);
    let pump = setup.start();
    sleep(S(1)).await;

    pump.pause();
    sleep(S(5)).await;
    assert_eq!(setup.source.ready(), ["m"]);
    assert_eq!(setup.events.count("ReleasedWithoutCall"), 1);
}

#[tokio::test(start_paused = true)]
async fn c_20_a_handler_that_is_done_is_not_called_again_after_a_long_outage() {
    let (ledger, [a, b]) = (Ledger::default(), [(); 2].map(|()| always(Outcome::Ack)));
    let (mut setup, _) = setup_with(CAPABILITIES, 4, &[&a, &b]);
    setup.subscription.bindings[1].grants.database =
        ledger.setup(Has::Database).binding().grants.database.take();
    *setup.source.can_undo_count.lock().unwrap() = true;
    let _pump = setup.start();
    sleep(S(1)).await;

    ledger.records().is_database_away = true;
    setup.source.publish("m", None);
    sleep(S(60)).await;
    ledger.records().is_database_away = false;
    wait_until_empty(&setup).await;
    assert_eq!([counts(&a), counts(&b)], [[0], [1]]);
}

#[tokio::test(start_paused = true)]
async fn t_7_a_redrive_reports_a_commit_although_an_earlier_handler_has_failed() {
    let ledger = Ledger::default();
    ledger.records().publishes.push_back(Publish::Refused);
    let (mut setup, _) = setup_with(CAPABILITIES, 1, &[&always(Outcome::Defer(None))]);
    setup.subscription.bindings.append(&mut ledger.setup(Has::Database).subscription.bindings);

    let error = setup.start().redrive(redriven("a"), Unfinished).await.unwrap_err();
    assert!(matches!(error, RedriveError::Committed(_)), "{error:?}");
}
