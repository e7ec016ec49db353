//! Batches: when their calls start, and what faults, stops and canaries do to them. Runs on paused
//! time. The conformance suite tests their outcomes on each broker.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_contract::batch::BatchSettings;
use pumphouse_contract::canary::is_chosen;
use pumphouse_contract::ports::{
    Batch, BatchCall, BoxFuture, Call, Capabilities, Handler, RunningCanary, Statement, Version,
};
use pumphouse_contract::settings::Rate;
use pumphouse_contract::{BatchReport, Budget, CallReport, Fault, FaultKind, Message, Outcome};
use pumphouse_pump::{RateLimiter, SharedLimit};
use tokio::time::{Instant, sleep};

use crate::common::ledger::{Ending, Has, Ledger};
use crate::common::{CAPABILITIES, Setup, always, eventually, setup, stop};

const SIZE: usize = 3;
const WAIT: Duration = Duration::from_secs(2);
const CALL: Duration = Duration::from_secs(1);

/// Computes a handler's answer from the ids of a call's messages.
type Answer = fn(&[String]) -> Result<Vec<Outcome>, Fault>;

#[derive(Clone)]
struct BatchHandler {
    answer: Answer,
    /// When each call began, and the ids of its messages.
    calls: Arc<Mutex<Vec<(Instant, Vec<String>)>>>,
    /// The fake database. Its `endings` say how the commits end.
    ledger: Ledger,
    canary: Option<Arc<RunningCanary>>,
    /// Whether the next call asks for a hold, and defers all messages.
    holds_next_call: Arc<AtomicBool>,
}

impl BatchHandler {
    fn new(answer: Answer) -> Self {
        let (calls, ledger, holds_next_call) = Default::default();
        Self { answer, calls, ledger, canary: None, holds_next_call }
    }

    /// The sorted ids of each call, as in `a b c`.
    fn calls(&self) -> Vec<String> {
        let describe = |(_, ids): &(Instant, Vec<String>)| {
            let mut ids = ids.clone();
            ids.sort();
            ids.join(" ")
        };
        self.calls.lock().unwrap().iter().map(describe).collect()
    }

    /// Like `calls`, but with the calls sorted too, for tests in which their order isn't defined.
    fn sorted_calls(&self) -> Vec<String> {
        let mut calls = self.calls();
        calls.sort();
        calls
    }

    fn start_of(&self, call: usize) -> Instant {
        self.calls.lock().unwrap()[call].0
    }

    async fn handle(self, batch: Batch) -> BatchReport {
        let ids = Vec::from_iter(batch.iter().map(|it| it.message.id.clone()));
        self.calls.lock().unwrap().push((Instant::now(), ids.clone()));

        if let Some(transaction) = &batch.first().effects.transaction {
            let call = {
                let mut records = self.ledger.records();
                let ending = records.endings.pop_front().unwrap_or(Ending::Ack);
                records.calls.push((ids.join(" "), ending));
                records.calls.len() - 1
            };
            let statement = Statement { text: call.to_string(), parameters: Vec::new() };
            transaction.query(statement).await.unwrap();
        }
        sleep(CALL).await;

        if self.holds_next_call.swap(false, Ordering::Relaxed) {
            let report = CallReport { hold: Some(CALL), ..CallReport::outcome(Outcome::Ack) };
            return report.map_result(|_| Ok(vec![Outcome::Defer(None); ids.len()]));
        }
        let result = (self.answer)(&ids);
        let was_aborted = result.as_ref().is_err_and(|fault| fault.kind == FaultKind::Starved);
        CallReport { was_aborted, ..CallReport::outcome(Outcome::Ack) }.map_result(|_| result)
    }

    /// A subscription that rejects a message after one failure.
    fn setup(&self, has: Has) -> Setup {
        let mut setup = match has {
            Has::Nothing => setup(CAPABILITIES, 1, always(Outcome::Ack)),
            _ => self.ledger.setup(has),
        };
        setup.binding().handler = Arc::new(self.clone());

        let settings = &mut setup.subscription.settings;
        settings.batch = Some(BatchSettings { size: SIZE, wait: WAIT });
        settings.concurrency = 4 * SIZE;
        settings.policy.budget = Budget::Deliveries(1);
        setup
    }

    /// The sorted ids in all committed calls.
    fn rows(&self) -> Vec<String> {
        let records = self.ledger.records();
        let calls = records.rows.iter().map(|call| &records.calls[*call].0);
        let mut rows = Vec::from_iter(calls.flat_map(|ids| ids.split(' ')).map(str::to_owned));
        rows.sort();
        rows
    }
}

impl Handler for BatchHandler {
    fn version(&self) -> Arc<dyn Version> {
        Arc::new(self.clone())
    }

    fn canary(&self) -> Option<Arc<RunningCanary>> {
        self.canary.clone()
    }

    fn max_calls(&self) -> Option<usize> {
        None
    }
}

impl Version for BatchHandler {
    fn name(&self) -> &str {
        "test/batches"
    }

    fn digest(&self) -> &str {
        "0123456789abcdef"
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn Call>, Fault>> {
        let handler = self.clone();
        let call: Box<dyn Call> = Box::new(BatchCall(move |batch| handler.handle(batch)));
        Box::pin(std::future::ready(Ok(call)))
    }
}

/// Fails if it gets `bad`, defers `later`, and acknowledges all others.
fn by_id(ids: &[String]) -> Result<Vec<Outcome>, Fault> {
    let outcome = |id: &String| match id.as_str() {
        "bad" => Err(Fault::new(FaultKind::Trap, "boom")),
        "later" => Ok(Outcome::Defer(None)),
        _ => Ok(Outcome::Ack),
    };
    ids.iter().map(outcome).collect()
}

/// Fails every batch of several messages, and answers a single one like `by_id`.
fn only_alone(ids: &[String]) -> Result<Vec<Outcome>, Fault> {
    if ids.len() > 1 { Err(Fault::new(FaultKind::Memory, "too many")) } else { by_id(ids) }
}

fn publish(setup: &Setup, ids: &str) {
    ids.split(' ').for_each(|id| setup.source.publish(id, None));
}

async fn wait_until_empty(setup: &Setup) {
    eventually("the source is empty", || setup.source.left() == 0).await;
}

/// Handles these messages, and stops.
async fn handle(setup: &Setup, ids: &str) {
    publish(setup, ids);
    let pump = setup.start();
    wait_until_empty(setup).await;
    stop(&pump).await;
}

fn dead_letters(setup: &Setup) -> usize {
    setup.dead_letter.copies.lock().unwrap().len()
}

#[tokio::test(start_paused = true)]
async fn b_1_a_full_batch_starts_immediately_and_another_one_after_its_wait() {
    let handler = BatchHandler::new(by_id);
    let began = Instant::now();
    handle(&handler.setup(Has::Nothing), "a b c d").await;

    assert_eq!(handler.calls(), ["a b c", "d"]);
    assert!(handler.start_of(0) - began < WAIT / 10);
    assert!((WAIT..WAIT + WAIT / 10).contains(&(handler.start_of(1) - began)));
}

#[tokio::test(start_paused = true)]
async fn in_a_backlog_a_batch_starts_as_soon_as_another_one_ends() {
    let handler = BatchHandler::new(by_id);
    let large_receives = Capabilities { receive_batch: 1_000, ..CAPABILITIES };
    let mut setup = setup(large_receives, 400, always(Outcome::Ack));
    setup.binding().handler = Arc::new(handler.clone());
    setup.subscription.settings.batch = Some(BatchSettings { size: 100, wait: WAIT });

    // Stagger the first four batches, so that they also end at different times. When a batch ends,
    // the pump must receive the next one immediately. If it waited for a second batch to end first,
    // there would be gaps between the calls.
    let _pump = setup.start();
    for ids in [0..100, 100..200, 200..300, 300..2_000] {
        ids.for_each(|id| setup.source.publish(&id.to_string(), None));
        sleep(CALL / 5).await;
    }
    sleep(4 * CALL).await;
    // Four batches run at a time, so call 12 follows call 8, and must do so without a gap.
    assert_eq!(handler.start_of(12) - handler.start_of(8), CALL);
}

#[tokio::test(start_paused = true)]
async fn b_1_a_batch_grows_while_it_waits_for_the_tenants_limit() {
    let handler = BatchHandler::new(by_id);
    let mut setup = handler.setup(Has::Nothing);
    setup.subscription.settings.batch = Some(BatchSettings { size: SIZE, wait: Duration::ZERO });
    setup.subscription.limits = vec![Arc::new(SharedLimit::new(1))];
    let pump = setup.start();

    for id in ["a", "b", "c"] {
        setup.source.publish(id, None);
        sleep(CALL / 4).await;
    }
    wait_until_empty(&setup).await;
    assert_eq!(handler.calls(), ["a", "b c"]);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn b_1_a_stop_ends_the_wait_and_costs_no_delivery() {
    let handler = BatchHandler::new(by_id);
    let setup = handler.setup(Has::Nothing);
    publish(&setup, "a b");
    let pump = setup.start();
    sleep(WAIT / 2).await;
    stop(&pump).await;

    assert_eq!((handler.calls(), setup.source.left()), (vec!["a b".to_owned()], 0));
}

#[tokio::test(start_paused = true)]
async fn b_2_a_message_with_a_mark_leaves_its_batch() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let handler = BatchHandler::new(by_id);
        let setup = handler.setup(has);
        handle(&setup, "b").await;
        handle(&setup, "a b c").await;

        assert_eq!(handler.calls(), ["b", "a c"], "{has:?}");
        assert_eq!(setup.events.count("Duplicate"), 1, "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn b_2_duplicates_never_share_a_call() {
    for has in [Has::MarksInStore, Has::MarksInDatabase] {
        let handler = BatchHandler::new(by_id);
        handle(&handler.setup(has), "a a b").await;
        assert_eq!(handler.calls(), ["a b"], "{has:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn b_3_a_redelivered_message_runs_alone() {
    let handler = BatchHandler::new(by_id);
    let setup = handler.setup(Has::Nothing);
    setup.source.add_lost_deliveries("b", 1);
    handle(&setup, "a b c").await;
    assert_eq!(handler.calls(), ["b", "a c"]);
}

#[tokio::test(start_paused = true)]
async fn b_3_a_batch_that_loses_one_lease_costs_the_other_messages_no_delivery() {
    let handler = BatchHandler::new(by_id);
    let setup = handler.setup(Has::Nothing);
    publish(&setup, "a b c");
    let pump = setup.start();
    sleep(CALL / 2).await;
    setup.source.lose("b");

    eventually("the others are handled", || setup.source.left() <= 1).await;
    assert_eq!(["a", "c"].map(|id| setup.source.counted_deliveries(id)), [1, 1]);
    assert_eq!(handler.sorted_calls()[..2], ["a", "a b c"]);
    assert_eq!(dead_letters(&setup), 0);
    stop(&pump).await;
}

#[tokio::test(start_paused = true)]
async fn the_status_shows_batches_that_keep_failing_without_a_bad_message() {
    let starves =
        |ids: &[String]| only_alone(ids).or(Err(Fault::new(FaultKind::Starved, "no room")));
    for (answer, ids, has_problem, aborts) in [
        (only_alone as Answer, "a b c", true, 0),
        (starves, "a b c", true, 3),
        (by_id, "a bad c", false, 0),
    ] {
        let setup = BatchHandler::new(answer).setup(Has::Nothing);
        let pump = setup.start();
        for round in 0..3 {
            assert_eq!(pump.status().notices.get("has failing batches"), None);
            ids.split(' ').for_each(|id| {
                let id = if id == "bad" { id.to_owned() } else { format!("{id}{round}") };
                setup.source.forget_deliveries(&id);
                setup.source.publish(&id, None);
            });
            wait_until_empty(&setup).await;
        }

        let problem = pump.status().notices.remove("has failing batches").unwrap_or_default();
        assert_eq!(problem.contains("3 batches in a row failed"), has_problem, "{problem}");
        assert_eq!(setup.events.count("CallAborted"), aborts);
        stop(&pump).await;
    }
}

#[tokio::test(start_paused = true)]
async fn b_4_a_transaction_is_committed_only_if_every_answer_is_an_ack() {
    for other in ["bad", "later"] {
        let handler = BatchHandler::new(by_id);
        let setup = handler.setup(Has::MarksInDatabase);
        handle(&setup, &format!("a {other} z")).await;

        assert_eq!(handler.sorted_calls(), ["a", &format!("a {other} z"), other, "z"]);
        assert_eq!(handler.rows(), ["a", "z"]);
        assert_eq!(Vec::from_iter(handler.ledger.records().marks.keys()), ["a", "z"]);
        assert_eq!(dead_letters(&setup), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn b_4_each_message_is_applied_once_however_the_commit_of_its_batch_ends() {
    use Ending::{Ack, AnswerLost, CommitLost, CommitRefused, DiskFull};
    for (ending, calls) in
        [(Ack, 1), (AnswerLost, 1), (CommitLost, 4), (CommitRefused, 4), (DiskFull, 4)]
    {
        let handler = BatchHandler::new(by_id);
        handler.ledger.records().endings.push_back(ending);
        let setup = handler.setup(Has::MarksInDatabase);
        handle(&setup, "a b c").await;

        assert_eq!(handler.rows(), ["a", "b", "c"], "{ending:?}");
        assert_eq!((handler.calls().len(), dead_letters(&setup)), (calls, 0), "{ending:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn b_4_a_batch_that_defers_all_for_a_hold_is_repeated_as_a_batch() {
    let handler = BatchHandler::new(by_id);
    handler.holds_next_call.store(true, Ordering::Relaxed);
    let mut setup = handler.setup(Has::MarksInDatabase);
    setup.subscription.settings.policy.budget = Budget::Unlimited;
    handle(&setup, "a b c").await;

    assert_eq!(handler.calls(), ["a b c", "a b c"]);
    assert_eq!(handler.rows(), ["a", "b", "c"]);
}

/// Whether a canary with half of the messages gets this one.
fn is_for_canary(id: &str) -> bool {
    is_chosen(&Message { id: id.into(), ..Message::default() }, 50)
}

/// Adds a canary with this answer to a handler that answers with `by_id`. Returns the active
/// version, the new version, and the canary's state.
fn with_canary(answer: Answer, percent: u8) -> (BatchHandler, BatchHandler, Arc<RunningCanary>) {
    let new = BatchHandler::new(answer);
    let version = Arc::new(new.clone());
    let canary = Arc::new(RunningCanary { version, percent, recorder: Arc::default() });
    (BatchHandler { canary: Some(canary.clone()), ..BatchHandler::new(by_id) }, new, canary)
}

#[tokio::test(start_paused = true)]
async fn b_7_a_canary_gets_separate_batches_with_its_share_of_the_messages() {
    let (active, new, canary) = with_canary(by_id, 50);
    let ids = Vec::from_iter((0..12).map(|number| format!("m{number}")));
    handle(&active.setup(Has::Nothing), &ids.join(" ")).await;

    assert!(new.calls().join(" ").split(' ').all(is_for_canary));
    assert!(!active.calls().join(" ").split(' ').any(is_for_canary));

    let share = ids.iter().filter(|id| is_for_canary(id)).count();
    assert_eq!(new.calls().len(), share.div_ceil(SIZE));
    assert_eq!(canary.recorder.counts().succeeded, share as u64);
}

#[tokio::test(start_paused = true)]
async fn b_7_a_failed_batch_counts_against_a_canary_unless_a_message_is_to_blame() {
    for (answer, ids, failed) in [(only_alone as Answer, "a b c", 1), (by_id, "a bad c", 0)] {
        let (active, _, canary) = with_canary(answer, 100);
        handle(&active.setup(Has::Nothing), ids).await;
        let counts = canary.recorder.counts();
        assert_eq!((counts.failed, counts.succeeded), (failed, 0), "{ids}");
    }
}

#[tokio::test(start_paused = true)]
async fn b_7_a_canary_is_not_blamed_for_a_batch_while_the_active_version_fails_too() {
    let (active, _, canary) = with_canary(only_alone, 50);
    let setup = BatchHandler { answer: only_alone, ..active }.setup(Has::Nothing);

    // The active version's batch fails, and its messages succeed alone. Then the canary's batch
    // fails.
    for for_canary in [false, true] {
        let ids = (0..).map(|number| format!("m{number}"));
        let ids = ids.filter(|id| is_for_canary(id) == for_canary).take(SIZE);
        handle(&setup, &Vec::from_iter(ids).join(" ")).await;
    }

    let counts = canary.recorder.counts();
    assert_eq!((counts.failed, counts.inconclusive), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn b_7_the_rate_counts_messages() {
    let handler = BatchHandler::new(by_id);
    let mut setup = handler.setup(Has::Nothing);
    setup.subscription.rate_limiters = vec![Arc::new(RateLimiter::new(Rate::PerSecond(2)))];
    let began = Instant::now();
    handle(&setup, "a b c d e f").await;

    assert_eq!(handler.calls(), ["a b c", "d e f"]);
    assert!(handler.start_of(1) - began >= Duration::from_millis(2_500));
}
