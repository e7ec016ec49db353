//! Missing state isn't taken for a first start: work is repeated only if `docs/delivery.md` says so.

use super::Checker;
use crate::config::MAX_CONCURRENCY;
use crate::evidence::History;
use crate::features::{Key, SHORT_TTL};
use crate::journal::{Effect, Period};
use crate::protocol::Call;

/// From the beginning of a call until its message is settled, on a busy machine.
const SETTLE_SECONDS: i64 = 10;
/// A mark's life begins a little before its call.
const MARK_LEAD_SECONDS: f64 = 1.0;
/// The messages of one host: those in calls, and about as many that it is settling.
const MAX_IN_FLIGHT: usize = 2 * MAX_CONCURRENCY;

const AFTER_FAULTS: &str = "repeats after faults";

pub(super) fn check(checker: &mut Checker<'_>) {
    for history in checker.histories() {
        repeats_have_a_cause(checker, history);
        repeated_events_keep_their_identity(checker, history);
        keys_are_marked_once(checker, history);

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
        if is_forgotten(checker, history, first, second) {
            checker.figures.add("repeats after expired or lost state", 1);
        } else if !has_marks_in_database(checker, history) && is_after_fault(checker, first, second)
        {
            checker.figures.add(AFTER_FAULTS, 1);
        } else if second.is_redriven {
            checker.fail_call("a redrive repeated finished work", second);
        } else {
            checker.fail_call("finished work was repeated", second);
        }
    }
}

/// P-3.
fn repeated_events_keep_their_identity(checker: &mut Checker<'_>, history: &History) {
    for [first, second] in history.events.array_windows() {
        // Only the state connects a duplicate with its original. A single message has its id.
        let may_differ = is_renamed(checker, &first.call, &second.call)
            || (history.messages.len() > 1
                && is_forgotten(checker, history, &first.call, &second.call));

        if first.identity == second.identity {
            checker.figures.add("repeated events", 1);
        } else if !may_differ {
            checker.fail_call("a repeated event has another identity", &second.call);
        }
    }
}

/// S-5, as the shared store saw it.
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

    // A canary and the active version share one lease.
    for call in &history.successes {
        let is_alike = |other: &&Call| (other.host, other.version) == (call.host, call.version);
        let leases = changes.iter().filter(|change| !change.is_mark && change.host == call.host);
        if history.successes.iter().filter(is_alike).count() > leases.count() {
            fail("a handler was called without the lease of its key");
        }
    }
}

fn has_marks_in_database(checker: &Checker<'_>, history: &History) -> bool {
    checker.has_database(history) && checker.features.key != Key::None
}

/// Whether the second call's host had no way to know of the first.
fn is_forgotten(checker: &Checker<'_>, history: &History, first: &Call, second: &Call) -> bool {
    let features = checker.features;
    let between = Period { from: first.time(), to: second.time() };
    let is_duplicate = first.number != second.number;

    let has_expired = features.has_short_ttl
        && is_duplicate
        && between.seconds() + MARK_LEAD_SECONDS >= SHORT_TTL.as_secs_f64();

    let needs_store = !has_marks_in_database(checker, history)
        && (is_duplicate || features.handlers.len() > 1 || second.is_redriven);
    let has_other_store = checker.journal.has(Effect::LosesStore, between)
        || (first.host != second.host && !features.shares_store);

    has_expired || (needs_store && has_other_store) || is_renamed(checker, first, second)
}

fn is_renamed(checker: &Checker<'_>, first: &Call, second: &Call) -> bool {
    let between = Period { from: first.time(), to: second.time() };
    first.handler == checker.features.handlers[0]
        && checker.journal.has(Effect::Renames, between.widen(SETTLE_SECONDS, 0))
}

fn is_after_fault(checker: &Checker<'_>, first: &Call, second: &Call) -> bool {
    // An earlier fault may have doubled the dead letter (C-9).
    if first.is_redriven || second.is_redriven {
        return checker.is_interrupted(checker.life_until(first.number, second.time()));
    }
    let call_seconds = checker.evidence.messages[first.number].body.sleep_ms as i64 / 1_000;
    let moment = Period { from: first.time(), to: first.time() };
    checker.is_interrupted(moment.widen(0, call_seconds + SETTLE_SECONDS))
}
