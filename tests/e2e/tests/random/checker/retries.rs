//! Checks the promise about retries: a failing message stops at its limit, and no message is
//! rejected or loses deliveries for a failure that isn't its own.
//!
//! A step is a fault or command during the run. The "neighbour" is a second tenant that must not be
//! affected. Codes such as C-4 are rules in `docs/how-it-works/rules.md`.

use super::{Checker, NOTICE_SECONDS, delays};
use crate::brokers::{Queue, REFUSAL};
use crate::config::RETRY_WINDOW_SECONDS;
use crate::evidence::{DeadLetter, History};
use crate::features::{LONG_POLL_SECONDS, RetryLimit};
use crate::journal::{Effect, Period};
use crate::protocol::{Call, FIRST_BROKEN_VERSION, Failure};

/// How long one of the neighbour's messages may wait for its call. This allows for a busy machine.
/// But it is shorter than the 15 s call in the step `reload-during-slow-call`, so the check fails
/// if the neighbour has waited for that call.
const MAX_NEIGHBOUR_WAIT_SECONDS: f64 = 12.0;
/// How often a worker must fail during a message's calls before the host may blame the message. The
/// second failure makes it a suspect, and the third counts against it (ADR 62).
const FAILURES_UNTIL_BLAME: usize = 3;

pub(super) fn check(checker: &mut Checker<'_>) {
    workers_fail_only_from_outside(checker);
    for history in checker.histories() {
        for message in &history.messages {
            let calls = delivered_calls(history, message.body.number);
            if checker.is_order(history) {
                the_limit_ends_retries(checker, &calls);
            } else {
                other_subscriptions_go_on(checker, &calls);
            }
            no_delivery_is_wasted(checker, &calls);
        }
        delays::check(checker, history);
        only_first_deliveries_share_a_call(checker, history);
        for dead_letter in &history.dead_letters {
            nothing_is_rejected_early(checker, history, dead_letter);
        }
    }
}

/// Checks that a step explains each failure of a worker. The test's handler can't make a worker
/// fail, because its traps, loops and excess memory end only its own call.
fn workers_fail_only_from_outside(checker: &mut Checker<'_>) {
    let evidence = checker.evidence;
    for line in &evidence.worker_failures {
        let moment = Period { from: line.at(), to: line.at() }.widen(NOTICE_SECONDS, 0);
        if matches!(line.field("reason"), "killed" | "unresponsive")
            && line.field("tenant") == "acme"
            && checker.journal.has(Effect::FailsWorker, moment)
        {
            checker.figures.add("failed workers", 1);
        } else {
            checker.fail_run("a worker failed, and no step explains it", line.text.clone());
        }
    }
}

/// Checks that retries and redrives never run in a batch (rule B-3).
fn only_first_deliveries_share_a_call(checker: &mut Checker<'_>, history: &History) {
    for call in history.calls.iter().filter(|call| call.batch_size > 1) {
        // `--via source` publishes a new message, which has a first delivery.
        let via_source = checker.journal.first_redrive_via_source;
        let may_be_from_source = via_source.is_some_and(|began| began <= call.time());
        if call.count > 0 || (call.is_redriven && !may_be_from_source) {
            checker.fail_call("a retry or a redrive has shared its call", call);
        }
        checker.figures.add("messages in batches", 1);
    }
}

/// The calls for a message that came from its source, which leaves out redrives.
fn delivered_calls(history: &History, number: usize) -> Vec<&Call> {
    history.calls.iter().filter(|call| call.number == number && !call.is_redriven).collect()
}

/// Checks that a handler isn't called again after it has rejected the message or has failed in the
/// last allowed delivery, unless a fault explains it (rule C-4).
fn the_limit_ends_retries(checker: &mut Checker<'_>, calls: &[&Call]) {
    let features = checker.features;
    let limit = match features.retry_limit {
        RetryLimit::Deliveries(limit) => limit,
        _ => u32::MAX,
    };

    for [failed, next] in calls.array_windows() {
        let was_last = rejects_immediately(checker, failed)
            || (failed.failure.is_some() && failed.count + 1 >= limit);
        let life = checker.period_since_sent(next.number, next.time());
        let between = Period { from: failed.time(), to: next.time() };
        let is_explained = checker.is_interrupted(life)
            || checker.is_affected(Effect::Releases, life)
            || checker.worker_faults(&failed.handler, between) > 0
            || checker.evidence.has_starved(failed)
            || (failed.host != next.host && !features.shares_store);
        if was_last && next.count > failed.count && !is_explained {
            checker.fail_call("a handler was called after its last chance", next);
        }
    }
}

fn other_subscriptions_go_on(checker: &mut Checker<'_>, calls: &[&Call]) {
    let Some(first) = calls.first() else { return };
    let message = &checker.evidence.messages[first.number];
    let wait = Period { from: message.sent_at.max(checker.journal.ready_at), to: first.time() };

    // At a reload, the host stops waiting for a receive request if the broker is slow to answer it.
    // The messages in that answer return only when their leases expire, which excuses a long wait.
    let has_lost_delivery = first.count > 0 && checker.is_affected(Effect::Releases, wait);
    if message.queue == Queue::Neighbour
        && !has_lost_delivery
        && wait.seconds() > MAX_NEIGHBOUR_WAIT_SECONDS
        && !checker.is_interrupted(wait.widen(LONG_POLL_SECONDS, 0))
    {
        checker.fail_call("another tenant's message had to wait", first);
    }

    let call = wait.widen(0, message.body.sleep_ms as i64 / 1_000);
    if message.body.sleep_ms > 0 && calls.len() > 1 && !checker.is_interrupted(call) {
        checker.fail_call("a slow call was aborted", first);
    }
}

/// Checks that a message's delivery count rises only with its calls, except that each step may cost
/// it one delivery (rules C-18 and C-20). Only the embedded broker's count is exact enough for this
/// check.
fn no_delivery_is_wasted(checker: &mut Checker<'_>, calls: &[&Call]) {
    let Some(first) = calls.first().filter(|_| checker.features.is_on("embedded")) else { return };

    let (mut expected, mut from) = (0, checker.evidence.messages[first.number].sent_at);
    for call in calls {
        let period = Period { from, to: call.time() }.widen(1, 0);
        let steps = checker.journal.count(Effect::Releases, period)
            + checker.journal.count(Effect::Interrupts, period)
            + checker.worker_faults(&call.handler, period);
        // If a handler is renamed or the store is lost, the host forgets which handlers were done.
        // It then calls such a handler again, with a count that has risen meanwhile.
        let has_restarted =
            [Effect::Renames, Effect::LosesStore].iter().any(|it| checker.journal.has(*it, period));

        if call.count.saturating_sub(expected) as usize > steps && !has_restarted {
            checker.fail_call("a message was delivered without a call", call);
        }
        (expected, from) = (call.count + 1, call.time());
    }
}

fn nothing_is_rejected_early(
    checker: &mut Checker<'_>,
    history: &History,
    dead_letter: &DeadLetter,
) {
    let (features, number) = (checker.features, dead_letter.number);
    let (Some(error), Some(rejected_at)) = (&dead_letter.error, dead_letter.rejected_at) else {
        // A dead letter without metadata was moved by the broker's own limit. That limit counts
        // every delivery, so it can't be too early, but only some runs have one.
        if !matches!(features.retry_limit, RetryLimit::Native(_)) {
            checker.fail("a dead letter has no metadata", number, &history.handler);
        }
        return;
    };
    let life = checker.period_since_sent(number, rejected_at).widen(0, 1);

    let worker_faults = checker.worker_faults(&history.handler, life);
    if error.contains("the tenant's worker") {
        if worker_faults < FAILURES_UNTIL_BLAME {
            checker.fail("a message was blamed for its worker's failure", number, &history.handler);
        }
        return;
    }

    let mut calls =
        history.calls.iter().filter(|call| call.number == number && life.contains(call.time()));
    let last_failure =
        calls.rfind(|call| call.failure.is_some() && call.version < FIRST_BROKEN_VERSION);
    // A good message can rightly be rejected for missing its deadline: on a busy machine, or while
    // its call waits for a frozen host's database locks. Usually a logged call without a row shows
    // that. But in a frozen worker, the deadline can pass before the call logs anything.
    let was_slow = error.contains("deadline")
        && (history.calls.len() > history.rows.len()
            || features.has_manual_transactions
            || worker_faults > 0);
    // The host may reject a message if hosts have died during three of its calls (rule C-17).
    let has_killed_hosts =
        history.calls.len() >= 3 && checker.journal.count(Effect::Interrupts, life) >= 3;
    if was_slow || has_killed_hosts || error.contains(REFUSAL) {
        return;
    }

    let Some(last) = last_failure else {
        return checker.fail("a good message became a dead letter", number, &history.handler);
    };
    let is_early = match features.retry_limit {
        RetryLimit::Deliveries(limit) => last.count + 1 < limit,
        RetryLimit::Window => life.seconds() < RETRY_WINDOW_SECONDS as f64,
        RetryLimit::None | RetryLimit::Native(_) => true,
    };
    if is_early && !last.is_redriven && !rejects_immediately(checker, last) {
        checker.fail_call("a message was rejected before its limit", last);
    }
}

fn rejects_immediately(checker: &Checker<'_>, call: &Call) -> bool {
    match call.failure {
        None | Some(Failure::Defer | Failure::Delay { .. }) => false,
        Some(Failure::Reject) => true,
        Some(_) => checker.features.rejects_faults,
    }
}
