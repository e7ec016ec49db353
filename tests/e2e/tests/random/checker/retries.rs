//! Checks the promise about retries: a failing message stops at its limit, and no message is
//! rejected or loses deliveries for a failure that isn't its own.

use super::excuses::{Excuse, first_of};
use super::{CALL_SECONDS, Checker, NOTICE_SECONDS, SETTLE_SECONDS, delays, moment};
use crate::brokers::{Queue, REFUSAL};
use crate::config::RETRY_WINDOW_SECONDS;
use crate::evidence::{DeadLetter, History};
use crate::features::{LONG_POLL_SECONDS, RETENTION_SECONDS, RetryLimit};
use crate::journal::{Effect, Period};
use crate::protocol::{Call, FIRST_BROKEN_VERSION, Failure};

/// How long one of the neighbour's messages may wait for its call. This allows for a busy machine.
/// But it is shorter than the 15 s call in the step `reload-during-slow-call`, so the check fails
/// if the neighbour has waited for that call.
const MAX_NEIGHBOUR_WAIT_SECONDS: f64 = 12.0;
/// How often a worker must fail during a message's calls before the host may blame the message. The
/// second failure makes it a suspect, and the third counts against it (ADR 62).
const FAILURES_UNTIL_BLAME: usize = 3;
/// How often hosts must die during a message's calls before one may reject it (rule C-17).
const KILLS_UNTIL_BLAME: usize = 3;
/// How often a message may end its database connection before a host blames it (rule T-4).
const INTERRUPTIONS_UNTIL_BLAME: usize = 3;
/// A call's deadline starts up to this long before the handler logs the call.
const START_SECONDS: i64 = 1;

pub(super) fn check(checker: &mut Checker<'_>) {
    workers_fail_only_from_outside(checker);
    for history in checker.histories() {
        for message in &history.messages {
            let calls = delivered_calls(history, message.body.number);
            if checker.is_order(history) {
                the_limit_ends_retries(checker, history, &calls);
            } else {
                other_subscriptions_go_on(checker, &calls);
            }
            no_delivery_is_wasted(checker, history, &calls);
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
        if matches!(line.field("reason"), "killed" | "unresponsive")
            && line.field("tenant") == "acme"
            && checker.journal.has(Effect::FailsWorker, moment(line.at()).widen(NOTICE_SECONDS, 0))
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
        let excuse = first_of([(Excuse::RedriveViaSource, may_be_from_source)]);
        if call.count > 0 || (call.is_redriven && !checker.accept(excuse)) {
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
fn the_limit_ends_retries(checker: &mut Checker<'_>, history: &History, calls: &[&Call]) {
    let features = checker.features;
    let limit = match features.retry_limit {
        RetryLimit::Deliveries(limit) => limit,
        _ => u32::MAX,
    };

    for [failed, next] in calls.array_windows() {
        let was_last = rejects_immediately(checker, failed)
            || (failed.failure.is_some() && failed.count + 1 >= limit);
        if !was_last || next.count <= failed.count {
            continue;
        }

        let between = Period { from: failed.time(), to: next.time() };
        let has_other_store = failed.host != next.host && !features.shares_store;
        // The host never got this call's answer, and the deadline's fault allows a retry.
        let was_late = checker.evidence.has_missed_deadline(failed)
            && !features.rejects_faults
            && failed.count + 1 < limit
            && matches!(failed.failure, Some(Failure::Reject | Failure::Delay { .. }));
        let excuse = first_of([
            (Excuse::Starved, checker.evidence.has_starved(failed)),
            (Excuse::MissedDeadline, was_late),
            (Excuse::SeparateStores, has_other_store && checker.needs_store_for_progress(history)),
            (Excuse::LostOutcome, checker.is_interrupted(between)),
            (Excuse::WorkerFault, checker.worker_faults(&failed.handler, between) > 0),
            (Excuse::Release, checker.is_affected(Effect::Releases, between)),
            (Excuse::TakenForOutage, is_taken_for_outage(checker, calls, failed)),
        ]);
        if !checker.accept(excuse) {
            checker.fail_call("a handler was called after its last chance", next);
        }
    }
}

/// Whether the host has yet to blame the message for ending its connection. A host that can extend
/// the lease repeats such a call within the delivery, so only RocketMQ's count rises meanwhile.
fn is_taken_for_outage(checker: &Checker<'_>, calls: &[&Call], failed: &Call) -> bool {
    let is_remembered = |call: &&&Call| {
        let since = Period { from: call.time(), to: failed.time() };
        call.host == failed.host
            && call.failure == Some(Failure::Connection)
            && since.from <= since.to
            && !checker.journal.has(Effect::Releases, since)
            && !checker.journal.has(Effect::Interrupts, since)
    };

    checker.features.is_on("rocketmq")
        && failed.failure == Some(Failure::Connection)
        && calls.iter().filter(is_remembered).count() < INTERRUPTIONS_UNTIL_BLAME
}

fn other_subscriptions_go_on(checker: &mut Checker<'_>, calls: &[&Call]) {
    let Some(first) = calls.first() else { return };
    let message = &checker.evidence.messages[first.number];
    let wait = Period { from: message.sent_at.max(checker.journal.ready_at), to: first.time() };

    if message.queue == Queue::Neighbour && wait.seconds() > MAX_NEIGHBOUR_WAIT_SECONDS {
        let excuse = first_of([
            // At a reload, the host stops waiting for a receive request if the broker is slow to
            // answer it. The messages in that answer return only when their leases expire.
            (Excuse::Release, first.count > 0 && checker.is_affected(Effect::Releases, wait)),
            (Excuse::Fault, checker.is_interrupted(wait.widen(LONG_POLL_SECONDS, 0))),
        ]);
        if !checker.accept(excuse) {
            checker.fail_call("another tenant's message had to wait", first);
        }
    }

    if message.body.sleep_ms > 0 && calls.len() > 1 {
        let call = moment(first.time()).widen(0, message.body.sleep_ms as i64 / 1_000);
        if !checker.accept(first_of([(Excuse::Fault, checker.is_interrupted(call))])) {
            checker.fail_call("a slow call was aborted", first);
        }
    }
}

/// Checks that a message's delivery count rises only with its calls, except that each reload, pause
/// or fault may cost it one delivery (rules C-18 and C-20). Only the embedded broker's count is
/// exact enough for this check.
fn no_delivery_is_wasted(checker: &mut Checker<'_>, history: &History, calls: &[&Call]) {
    let Some(first) = calls.first().filter(|_| checker.features.is_on("embedded")) else { return };

    let (mut expected, mut from) = (0, checker.evidence.messages[first.number].sent_at);
    for call in calls {
        let period = Period { from, to: call.time() }.widen(1, 0);
        let wasted = call.count.saturating_sub(expected) as usize;
        if wasted > 0 && !checker.accept(excuse_wasted_deliveries(checker, history, wasted, period))
        {
            checker.fail_call("a message was delivered without a call", call);
        }
        (expected, from) = (call.count + 1, call.time());
    }
}

fn excuse_wasted_deliveries(
    checker: &Checker<'_>,
    history: &History,
    wasted: usize,
    period: Period,
) -> Option<Excuse> {
    let releases = checker.journal.count(Effect::Releases, period);
    let faults = checker.journal.count(Effect::Interrupts, period);
    let worker_faults = checker.worker_faults(&history.handler, period);
    // If the host forgets that a handler was done, it calls that handler again. The count has risen
    // meanwhile, through the retries of the other handlers.
    let forgets =
        |effect| checker.needs_store_for_progress(history) && checker.journal.has(effect, period);
    // After a starved call, the message returns immediately. Another handler that still waits for
    // its backoff isn't called then.
    let (evidence, number) = (checker.evidence, history.messages[0].body.number);
    let handlers = if checker.is_order(history) { checker.features.handlers } else { &[] };
    let others = handlers.iter().filter(|it| **it != history.handler);
    let calls = others.flat_map(|it| &evidence.history(number, it).calls);
    let starved = calls.filter(|call| evidence.has_starved(call)).count();

    first_of([
        (Excuse::Release, wasted <= releases),
        (Excuse::Fault, wasted <= releases + faults),
        (Excuse::WorkerFault, wasted <= releases + faults + worker_faults),
        (Excuse::Starved, wasted <= releases + faults + worker_faults + starved),
        (Excuse::Renamed, forgets(Effect::Renames)),
        (Excuse::LostStore, forgets(Effect::LosesStore)),
    ])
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
    let is_own = |call: &&Call| call.number == number && life.contains(call.time());
    let calls = Vec::from_iter(history.calls.iter().filter(is_own));

    // These errors don't come from the handler, so only a step can explain them.
    let outside_cause = if error.contains("the tenant's worker") {
        let faults = checker.worker_faults(&history.handler, life);
        Some((Excuse::WorkerFault, faults >= FAILURES_UNTIL_BLAME))
    } else if error.contains("the host was killed during") {
        let kills = checker.journal.count(Effect::Interrupts, life);
        Some((Excuse::KilledHosts, kills.min(calls.len()) >= KILLS_UNTIL_BLAME))
    } else if error.contains(REFUSAL) {
        let publishing = moment(rejected_at).widen(SETTLE_SECONDS, 1);
        Some((Excuse::RefusedEvent, checker.is_interrupted(publishing)))
    } else {
        None
    };
    if let Some(cause) = outside_cause {
        if !checker.accept(first_of([cause])) {
            checker.fail("a message was blamed for another's failure", number, &history.handler);
        }
        return;
    }

    let is_early = |last: &Call| match features.retry_limit {
        _ if last.is_redriven => false,
        RetryLimit::Deliveries(limit) => last.count + 1 < limit,
        RetryLimit::Window => life.seconds() < RETRY_WINDOW_SECONDS as f64,
        RetryLimit::None | RetryLimit::Native(_) => true,
    };
    let mut calls = calls.into_iter().filter(|call| call.version < FIRST_BROKEN_VERSION);
    let last_call = calls.clone().next_back();
    let problem = match calls.rfind(|call| call.failure.is_some()) {
        None => "a good message became a dead letter",
        Some(last) if is_early(last) && !rejects_immediately(checker, last) => {
            "a message was rejected before its limit"
        }
        Some(_) => return,
    };

    // A call can rightly miss its deadline: on a busy machine, or while it waits for a frozen
    // host's database locks. That is an ordinary fault, so the limit on retries still applies.
    let is_deadline = error.contains("deadline");
    let has_run_until_deadline = last_call.is_some_and(|call| {
        let deadline = moment(call.time()).widen(0, CALL_SECONDS - START_SECONDS).to;
        deadline <= rejected_at && (features.rejects_faults || !is_early(call))
    });
    let may_be_frozen = [Effect::Interrupts, Effect::FailsWorker]
        .into_iter()
        .any(|effect| checker.is_affected(effect, moment(rejected_at)));
    let can_reject_fault = features.rejects_faults
        || matches!(features.retry_limit, RetryLimit::Deliveries(_) | RetryLimit::Window);

    let excuse = first_of([
        (Excuse::MissedDeadline, is_deadline && has_run_until_deadline),
        (Excuse::DeadlineWhileFrozen, is_deadline && may_be_frozen && can_reject_fault),
    ]);
    if !checker.accept(excuse) {
        checker.fail(problem, number, &history.handler);
    }
}

fn rejects_immediately(checker: &Checker<'_>, call: &Call) -> bool {
    match call.failure {
        None | Some(Failure::Defer) => false,
        Some(Failure::Delay { seconds }) => seconds >= RETENTION_SECONDS,
        Some(Failure::Reject) => true,
        // A retry would repeat the HTTP write that has followed the call's commit (rule T-9).
        Some(Failure::Trap)
            if checker.features.charges
                && checker.features.handlers_with_database.contains(&call.handler.as_str()) =>
        {
            true
        }
        Some(_) => checker.features.rejects_faults,
    }
}
