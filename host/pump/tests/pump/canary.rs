//! Tests a handler with a canary. If the canary doesn't acknowledge a message, the active
//! ("current") version gets it in a *second call*. Runs on paused time.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::activity::Deliveries;
use pumphouse_contract::canary::{CanaryFailure, is_chosen};
use pumphouse_contract::ports::{
    BoxFuture, Call, Capabilities, Condition, Handler, RunningCanary, TransactionMode, Version,
};
use pumphouse_contract::settings::Rate;
use pumphouse_contract::{Budget, Fault, FaultKind, Message, Outcome, Reason, Rejection};
use pumphouse_pump::RateLimiter;
use pumphouse_pump::Recipients::Unfinished;
use tokio::time::{Instant, sleep};

use crate::common::ledger::{Has, Ledger, Publish, redriven};
use crate::common::{
    CAPABILITIES, CONCURRENT, FakeHandler, Setup, always, eventually, setup, stop,
};

const CANARY_DIGEST: &str = "cccccccccccccccc";
const CURRENT_DIGEST: &str = "0123456789abcdef";
/// The deadline of [`common::settings`].
const DEADLINE: Duration = Duration::from_secs(30);

struct NewVersion(FakeHandler);

impl Version for NewVersion {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn digest(&self) -> &str {
        CANARY_DIGEST
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        self.0.ready()
    }
}

struct TwoVersions(FakeHandler, Arc<RunningCanary>);

impl Handler for TwoVersions {
    fn version(&self) -> Arc<dyn Version> {
        self.0.version()
    }

    fn canary(&self) -> Option<Arc<RunningCanary>> {
        Some(self.1.clone())
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

/// Adds a canary to the handler of a subscription.
fn add_canary(setup: &mut Setup, handler: &FakeHandler, percent: u8) -> Arc<RunningCanary> {
    let version = Arc::new(NewVersion(handler.clone()));
    let canary = Arc::new(RunningCanary { version, percent, recorder: Arc::default() });
    setup.binding().handler = Arc::new(TwoVersions(setup.handler.clone(), canary.clone()));
    canary
}

/// The succeeded, failed and inconclusive messages.
fn counts(canary: &RunningCanary) -> (u64, u64, u64) {
    let counts = canary.recorder.counts();
    (counts.succeeded, counts.failed, counts.inconclusive)
}

fn publish(setup: &Setup, messages: usize) {
    (0..messages).for_each(|n| setup.source.publish(&format!("m{n}"), None));
}

fn message(id: &str) -> Message {
    Message { id: id.to_owned(), ..Message::default() }
}

fn after(time: Duration, result: Result<Outcome, Fault>) -> FakeHandler {
    FakeHandler::new(move |_, _| {
        let result = result.clone();
        async move {
            sleep(time).await;
            result
        }
    })
}

fn failing(kind: FaultKind) -> FakeHandler {
    let fault = Fault { backtrace: vec!["handler.py:7".into()], ..Fault::new(kind, "boom") };
    after(Duration::ZERO, Err(fault))
}

fn hanging() -> FakeHandler {
    after(DEADLINE, Err(Fault::new(FaultKind::Deadline, "too slow")))
}

fn rejecting(description: &str) -> FakeHandler {
    let rejection = Rejection { reason: Reason::None, description: description.to_owned() };
    always(Outcome::Reject(rejection))
}

#[tokio::test(start_paused = true)]
async fn a_good_canary_handles_its_share_alone() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    let new = always(Outcome::Ack);
    let canary = add_canary(&mut setup, &new, 10);
    setup.subscription.tail.read(None, None);
    publish(&setup, 200);

    let _pump = setup.start();
    eventually("all handled", || setup.source.left() == 0).await;

    assert_eq!((new.calls().len(), setup.handler.calls().len()), (20, 180));
    assert_eq!(counts(&canary), (20, 0, 0));

    let records = setup.subscription.tail.read(None, Some(0)).deliveries;
    assert_eq!(records.len(), 200);
    for record in records {
        assert_eq!(record.version == CANARY_DIGEST, is_chosen(&message(&record.message_id), 10));
    }
}

#[tokio::test(start_paused = true)]
async fn a_bad_canary_costs_no_delivery_and_gets_no_messages_after_three_failures() {
    let holding =
        FakeHandler { hold: Some(Duration::from_mins(10)), ..always(Outcome::Defer(None)) };

    for (new, error, backtrace) in [
        (failing(FaultKind::Error), "boom", vec!["handler.py:7".to_owned()]),
        (rejecting("no price"), "the handler rejected the message: no price", vec![]),
        (always(Outcome::Defer(None)), "the handler deferred the message", vec![]),
        (holding, "the handler deferred the message", vec![]),
    ] {
        let mut setup = setup(CAPABILITIES, 1, always(Outcome::Ack)).with_deduplication();
        setup.subscription.settings.policy.budget = Budget::Deliveries(1);
        let canary = add_canary(&mut setup, &new, 100);
        publish(&setup, 10);

        let pump = setup.start();
        eventually("all handled", || setup.source.left() == 0).await;

        let activity = pump.status().activity;
        assert_eq!(
            (activity.counts.handled, activity.counts.failed, activity.counts.deferred),
            (10, 0, 0),
            "{error}"
        );
        assert!(setup.handler.calls().iter().all(|(_, count)| *count == 0));
        assert_eq!((new.calls().len(), counts(&canary)), (3, (0, 3, 0)));

        let expected = CanaryFailure { message_id: "m0".into(), error: error.into(), backtrace };
        assert_eq!(canary.recorder.counts().first_failure, Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_that_both_reject_has_the_dead_letter_of_the_current_version() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, rejecting("from the current version"));
    let canary = add_canary(&mut setup, &rejecting("from the canary"), 100);
    setup.subscription.tail.read(None, None);
    publish(&setup, 1);

    let _pump = setup.start();
    eventually("rejected", || setup.source.left() == 0).await;

    let copies = format!("{:?}", setup.dead_letter.copies.lock().unwrap());
    assert!(copies.contains("from the current version") && copies.contains("@0123456789ab"));
    assert_eq!(setup.subscription.tail.read(None, Some(0)).deliveries[0].version, CURRENT_DIGEST);
    assert_eq!(counts(&canary), (0, 0, 1));
}

/// The hard case is the end of the outage. Canary calls that began during the outage still fail,
/// but the active version's second calls then succeed.
#[tokio::test(start_paused = true)]
async fn an_outage_of_both_versions_counts_neither_for_nor_against_the_canary() {
    for percent in [50, 100] {
        let end = Instant::now() + Duration::from_secs(25);
        let needs_service = || {
            FakeHandler::new(move |_, _| async move {
                if Instant::now() >= end {
                    return Ok(Outcome::Ack);
                }
                sleep(Duration::from_secs(10)).await;
                Err(Fault::new(FaultKind::Error, "timed out"))
            })
        };
        let mut setup = setup(CAPABILITIES, CONCURRENT, needs_service());
        let canary = add_canary(&mut setup, &needs_service(), percent);
        publish(&setup, 100);

        let _pump = setup.start();
        sleep(Duration::from_secs(24)).await;
        assert!(matches!(counts(&canary), (0, 0, 1..)), "{:?}", counts(&canary));

        eventually("all handled", || setup.source.left() == 0).await;
        assert!(matches!(counts(&canary), (1.., 0, _)), "{:?}", counts(&canary));
    }
}

#[tokio::test(start_paused = true)]
async fn a_fault_of_the_host_is_not_blamed_on_the_canary() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    let canary = add_canary(&mut setup, &failing(FaultKind::Starved), 100);
    publish(&setup, 5);

    let _pump = setup.start();
    eventually("all handled", || setup.source.left() == 0).await;

    assert_eq!(counts(&canary), (0, 0, 5));
}

/// The canary hangs for its whole deadline. If the lease can't be extended, only 5 s of it are left
/// for the second call. If the active version needs longer, its call is aborted, and it gets the
/// message again in the next delivery.
///
/// In the table, `seconds` is the duration of the active version's call, and `deliveries` has the
/// delivery counts that this version sees.
#[tokio::test(start_paused = true)]
async fn a_canary_that_hangs_leaves_the_message_to_the_current_version() {
    for (extends_lease, seconds, deliveries, expected) in [
        (true, 29, vec![0], (0, 1, 0)),
        (false, 1, vec![0], (0, 1, 0)),
        (false, 29, vec![0, 1], (0, 0, 1)),
    ] {
        let current = after(Duration::from_secs(seconds), Ok(Outcome::Ack));
        let mut setup = setup(Capabilities { extends_lease, ..CAPABILITIES }, CONCURRENT, current);
        let canary = add_canary(&mut setup, &hanging(), 100);
        publish(&setup, 1);

        let _pump = setup.start();
        eventually("handled", || setup.source.left() == 0).await;

        let calls: Vec<_> = setup.handler.calls().into_iter().map(|(_, count)| count).collect();
        assert_eq!((calls, counts(&canary)), (deliveries, expected), "{extends_lease} {seconds}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_waits_for_the_second_call() {
    let mut setup =
        setup(CAPABILITIES, CONCURRENT, after(Duration::from_secs(1), Ok(Outcome::Ack)));
    add_canary(&mut setup, &hanging(), 100);
    publish(&setup, 1);
    let pump = setup.start();
    sleep(Duration::from_secs(20)).await;

    stop(&pump).await;

    assert_eq!(setup.source.left(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_second_call_counts_towards_the_rate() {
    let mut setup = setup(CAPABILITIES, CONCURRENT, always(Outcome::Ack));
    setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerMinute(1)))];
    let new = failing(FaultKind::Error);
    add_canary(&mut setup, &new, 100);
    publish(&setup, 1);
    let _pump = setup.start();

    sleep(Duration::from_secs(59)).await;
    assert_eq!((new.calls().len(), setup.handler.calls().len()), (1, 0));

    sleep(Duration::from_secs(2)).await;
    assert_eq!((setup.handler.calls(), setup.source.left()), (vec![("m0".to_owned(), 0)], 0));
}

#[tokio::test(start_paused = true)]
async fn retries_suspects_and_redrives_skip_the_canary() {
    for hold in [None, Some(Duration::from_secs(1))] {
        // The call takes time, so that its hold doesn't begin before the other calls start.
        let current = after(Duration::from_millis(100), Ok(Outcome::Defer(None)));
        let current = FakeHandler { hold, ..current };
        let mut setup = setup(CAPABILITIES, CONCURRENT, current).with_crash_guard();
        setup.subscription.settings.policy.budget = Budget::Deliveries(3);
        let new = failing(FaultKind::Error);
        add_canary(&mut setup, &new, 100);
        setup.source.publish("retried", None);
        setup.source.publish("suspect", None);
        setup.source.add_lost_deliveries("suspect", 5);

        let pump = setup.start();
        sleep(Duration::from_secs(20)).await;
        pump.redrive(message("redriven"), Unfinished).await.unwrap_err();

        assert_eq!(new.calls(), [("retried".to_owned(), 0)]);
        for id in ["suspect", "redriven"] {
            assert!(setup.handler.calls().iter().any(|(called, _)| called == id), "{id}");
        }
    }
}

/// A canary that gets every message and publishes. The active version publishes nothing.
fn with_new_destination(has: Has) -> (Ledger, Setup, Arc<RunningCanary>) {
    let mut ledger = Ledger::default();
    let canary = ledger.add_canary();
    let mut setup = ledger.setup(has);
    setup.subscription.settings.concurrency = 1;
    setup.binding().handler = Arc::new(TwoVersions(setup.handler.clone(), canary.clone()));
    (ledger, setup, canary)
}

fn dead_letters(setup: &Setup) -> usize {
    setup.dead_letter.copies.lock().unwrap().len()
}

#[tokio::test(start_paused = true)]
async fn t_8_a_canary_gets_no_message_if_its_commits_would_stay() {
    let (mut ledger, mut setup, canary) = with_new_destination(Has::Database);
    ledger.transactions = TransactionMode::Manual;
    setup.binding().grants.database = Some(Arc::new(ledger));
    publish(&setup, 3);

    let _pump = setup.start();
    eventually("all removed", || setup.source.left() == 0).await;
    assert_eq!((counts(&canary), setup.handler.calls().len()), ((0, 0, 0), 3));
}

#[tokio::test(start_paused = true)]
async fn p_7_a_canary_fails_if_its_new_destination_does_not_work_and_other_messages_go_on() {
    for (has, commits) in [(Has::Nothing, 0), (Has::Database, 3), (Has::MarksInDatabase, 3)] {
        for answer in [Publish::Refused, Publish::Unavailable] {
            let (ledger, setup, canary) = with_new_destination(has);
            ledger.records().publishes.extend([answer; 1_000]);
            publish(&setup, 10);

            let pump = setup.start();
            eventually("all removed", || setup.source.left() == 0).await;

            assert_eq!(counts(&canary), (0, 3, 0), "{has:?} {answer:?}");
            assert_eq!((ledger.records().rows.len(), dead_letters(&setup)), (commits, commits));
            assert_eq!(setup.handler.calls().len(), 10 - commits);
            assert!(pump.status().is_healthy());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn p_7_the_mark_of_a_canary_stops_nothing_after_a_restart_or_in_a_redrive() {
    let (ledger, mut setup, _) = with_new_destination(Has::MarksInDatabase);
    setup.subscription.settings.concurrency = 2;
    ledger.records().is_destination_away = true;
    setup.source.publish("a", None);
    let pump = setup.start();
    sleep(Duration::from_millis(500)).await;

    // The canary commits nothing more while it waits.
    setup.source.publish("b", None);
    eventually("the active version gets it", || setup.handler.calls().len() == 1).await;
    stop(&pump).await;
    assert_eq!((setup.source.left(), dead_letters(&setup)), (1, 0));

    let mut restarted = ledger.setup(Has::MarksInDatabase);
    restarted.binding().handler = Arc::new(always(Outcome::Ack));
    restarted.source.publish("a", None);
    let pump = restarted.start();
    eventually("rejected", || dead_letters(&restarted) == 1).await;
    pump.redrive(redriven("a"), Unfinished).await.unwrap_err();
    assert!(pump.status().is_healthy());

    ledger.records().is_destination_away = false;
    pump.redrive(redriven("a"), Unfinished).await.unwrap();
    assert_eq!(ledger.records().rows, [0]);
    assert_eq!(ledger.records().bodies(), ["0 0", "0 1", "0 2"]);
}

#[tokio::test(start_paused = true)]
async fn p_7_a_canary_waits_for_a_destination_that_has_worked() {
    let (ledger, setup, canary) = with_new_destination(Has::MarksInDatabase);
    setup.source.publish("a", None);
    let pump = setup.start();
    eventually("handled", || setup.source.left() == 0).await;

    ledger.records().is_destination_away = true;
    setup.source.publish("b", None);
    sleep(Duration::from_mins(1)).await;
    assert_eq!(pump.status().condition, Condition::Waiting);

    ledger.records().is_destination_away = false;
    eventually("handled", || setup.source.left() == 0).await;
    assert_eq!((counts(&canary), dead_letters(&setup)), ((2, 0, 0), 0));
}
