//! Checks the promise that a host doesn't carry on as if lost state had never existed. Above all,
//! work may be repeated only in the cases that `docs/how-it-works/delivery.md` lists.
//!
//! To deduplicate, a host leases a message's key in its store, calls the handler, and then writes a
//! mark. If the host commits the handler's transactions, the mark is in the handler's database
//! instead.

use jiff::Timestamp;

use super::excuses::{Excuse, first_of};
use super::safety::may_emulator_lose_order;
use super::{CALL_SECONDS, Checker, moment};
use crate::config::MAX_CONCURRENCY;
use crate::evidence::History;
use crate::features::{DedupKey, SHORT_TTL};
use crate::journal::{Effect, Period};
use crate::protocol::Call;

/// A mark's time to live starts up to this long before the handler logs its call.
const MARK_LEAD_SECONDS: f64 = 1.0;
/// How many messages one fault can interrupt. A host has up to `MAX_CONCURRENCY` running calls, and
/// about as many finished ones whose outcomes it is still sending to the broker.
const MAX_IN_FLIGHT: usize = 2 * MAX_CONCURRENCY;

const AFTER_FAULTS: &str = "repeats after faults";

pub(super) fn check(checker: &mut Checker<'_>) {
    for history in checker.histories() {
        repeats_have_a_cause(checker, history);
        repeated_events_keep_their_identity(checker, history);
        keys_are_marked_once(checker, history);
        repeated_dead_letters_have_a_cause(checker, history);

        for call in &history.calls {
            if call.secret_length == 0
                || (checker.features.takes_uploads && !call.has_tenant_secret)
            {
                checker.fail_call("a handler was called without its secret", call);
            }
        }
    }

    let (faults, repeats) = (checker.figures.get("faults"), checker.figures.get(AFTER_FAULTS));
    if repeats > faults * MAX_IN_FLIGHT {
        let detail = format!("{repeats} repeats, {faults} faults");
        checker.fail_run("the faults can't explain so many repeats", detail);
    }
}

fn repeats_have_a_cause<'a>(checker: &mut Checker<'a>, history: &'a History) {
    for [first, second] in checker.applied(history).array_windows() {
        let is_unprotected = !has_marks_in_database(checker, history);
        let has_lost_answer =
            !checker.commits_on_ack(history) && may_have_lost_answer(checker, first, second);
        let was_late =
            !checker.commits_on_ack(history) && checker.evidence.has_missed_deadline(first);
        let excuse = why_forgotten(checker, history, first, second).or(first_of([
            (Excuse::MissedDeadline, was_late),
            (
                Excuse::LostOutcome,
                is_unprotected && is_after_fault(checker, history, first, second),
            ),
            (Excuse::WorkerFault, has_lost_answer),
            (Excuse::EndedStream, is_unprotected && has_overtaken(checker, first)),
        ]));

        if matches!(excuse, Some(Excuse::LostOutcome | Excuse::WorkerFault)) {
            checker.figures.add(AFTER_FAULTS, 1);
        }
        if checker.accept(excuse) {
            continue;
        }
        if second.is_redriven {
            checker.fail_call("a redrive repeated finished work", second);
        } else {
            checker.fail_call("finished work was repeated", second);
        }
    }
}

/// Whether the call ran ahead of an earlier message with its key, because of Pub/Sub's
/// emulator. If that message is then released, Pub/Sub delivers the key's
/// later messages again, even acknowledged ones: <https://cloud.google.com/pubsub/docs/ordering>.
fn has_overtaken(checker: &Checker<'_>, call: &Call) -> bool {
    let evidence = checker.evidence;
    let Some(key) = &evidence.messages[call.number].ordering_key else { return false };
    let earlier = evidence.messages[..call.number]
        .iter()
        .filter(|it| it.is_confirmed && it.ordering_key.as_ref() == Some(key));

    earlier.map(|message| message.body.number).any(|number| {
        let mut calls =
            checker.features.handlers.iter().flat_map(|it| &evidence.history(number, it).calls);
        may_emulator_lose_order(checker, number, call)
            && calls.any(|it| it.number == number && !it.is_redriven && it.began_at > call.began_at)
    })
}

/// Checks that a message has two dead letters from one handler only if a fault, a rename or
/// separate stores explain it (rule C-9).
fn repeated_dead_letters_have_a_cause(checker: &mut Checker<'_>, history: &History) {
    let mut copies = Vec::from_iter(
        history.dead_letters.iter().filter_map(|it| Some((it.number, it.rejected_at?))),
    );
    // A discard may save a dead letter and then fail to remove it, so the same dead letter can
    // appear twice.
    copies.sort();
    copies.dedup();

    for [(_, first), (number, second)] in copies.array_windows().filter(|[a, b]| a.0 == b.0) {
        let has_lost_outcome = checker.is_interrupted(Period { from: *first, to: *second })
            || has_interrupted_call(checker, history, *second);
        let calls = Vec::from_iter(history.calls.iter().filter(|call| call.number == *number));
        let has_two_names = calls.array_windows().any(|[a, b]| a.current_name != b.current_name);
        let has_two_stores = !checker.features.shares_store
            && checker.needs_store_for_progress(history)
            && calls.array_windows().any(|[a, b]| a.host != b.host);

        let excuse = first_of([
            (Excuse::Renamed, has_two_names),
            (Excuse::SeparateStores, has_two_stores),
            (Excuse::LostOutcome, has_lost_outcome),
        ]);
        if !checker.accept(excuse) {
            checker.fail(
                "a handler has two dead letters for one message",
                *number,
                &history.handler,
            );
        }
    }
}

/// Checks that an event that is published again has the same idempotency key (rule P-3).
fn repeated_events_keep_their_identity(checker: &mut Checker<'_>, history: &History) {
    for [first, second] in history.events.array_windows() {
        // The key may change in two cases. Either the handler was renamed, or the test sent a
        // duplicate message and the host no longer had the mark of the original. A redelivery of
        // the same message must keep its key.
        let excuse = why_forgotten(checker, history, &first.call, &second.call)
            .filter(|excuse| *excuse == Excuse::Renamed || history.messages.len() > 1);

        if first.identity == second.identity {
            checker.figures.add("repeated events", 1);
        } else if !checker.accept(excuse) {
            checker.fail_call("a repeated event has a different identity", &second.call);
        }
    }
}

/// Checks the history that the shared store has recorded for a key: a host leases the key before it
/// calls the handler, the same host then marks it, and nothing follows the mark (rule S-5).
fn keys_are_marked_once(checker: &mut Checker<'_>, history: &History) {
    let Some(changes) = &history.key_changes else { return };
    let mut fail = |what| checker.fail(what, history.messages[0].body.number, &history.handler);

    match changes.iter().position(|change| change.is_mark) {
        Some(mark) if mark + 1 < changes.len() => fail("a key was leased or marked after its mark"),
        Some(mark) if mark == 0 || changes[mark - 1].host != changes[mark].host => {
            fail("a key was marked by a host that didn't have its lease");
        }
        None if !history.successes.is_empty() && history.dead_letters.is_empty() => {
            fail("a handled key has no mark");
        }
        _ => {}
    }

    // Each success needs a lease. Count the calls of each version separately, because a canary and
    // the active version can both be called under one lease.
    for call in &history.successes {
        let is_alike = |other: &&Call| (other.host, other.version) == (call.host, call.version);
        let leases = changes.iter().filter(|change| !change.is_mark && change.host == call.host);
        if history.successes.iter().filter(is_alike).count() > leases.count() {
            fail("a handler was called without the lease of its key");
        }
    }
}

fn has_marks_in_database(checker: &Checker<'_>, history: &History) -> bool {
    checker.commits_on_ack(history) && checker.features.key != DedupKey::None
}

/// Why the second call's host had no way to know of the first.
fn why_forgotten(
    checker: &Checker<'_>,
    history: &History,
    first: &Call,
    second: &Call,
) -> Option<Excuse> {
    let features = checker.features;
    let between = Period { from: first.time(), to: second.time() };
    let is_duplicate = first.number != second.number;

    let has_expired = features.has_short_ttl
        && is_duplicate
        && between.seconds() + MARK_LEAD_SECONDS >= SHORT_TTL.as_secs_f64();

    let needs_store = !has_marks_in_database(checker, history)
        && (is_duplicate || features.handlers.len() > 1 || second.is_redriven);
    let has_other_store = first.host != second.host && !features.shares_store;

    first_of([
        (Excuse::Renamed, first.current_name != second.current_name),
        (Excuse::ExpiredMark, has_expired),
        (Excuse::LostStore, needs_store && checker.journal.has(Effect::LosesStore, between)),
        (Excuse::SeparateStores, needs_store && has_other_store),
    ])
}

/// Whether the first call's worker may have failed between its last log line and its answer. The
/// host commits nothing without the answer.
fn may_have_lost_answer(checker: &Checker<'_>, first: &Call, second: &Call) -> bool {
    let between = Period { from: first.time(), to: second.time() };
    let call = moment(first.time()).widen(0, CALL_SECONDS);
    [between, call].iter().all(|period| checker.worker_faults(&first.handler, *period) > 0)
}

fn is_after_fault(checker: &Checker<'_>, history: &History, first: &Call, second: &Call) -> bool {
    // A fault after an earlier call may have left both a dead letter and its original, or two dead
    // letters. A redrive then repeats the work, however much later it comes (rule C-9).
    if first.is_redriven || second.is_redriven {
        return has_interrupted_call(checker, history, second.time());
    }
    checker.may_have_lost_outcome(first)
}

/// Whether a fault may have lost the outcome of a call that began before this time.
fn has_interrupted_call(checker: &Checker<'_>, history: &History, before: Timestamp) -> bool {
    history.calls.iter().any(|call| call.time() < before && checker.may_have_lost_outcome(call))
}
