//! Every retry is bounded, and the right party pays for it.

use super::{Checker, RECOVERY_SECONDS};
use crate::brokers::Queue;
use crate::config::RETRY_WINDOW_SECONDS;
use crate::evidence::{DeadLetter, History};
use crate::features::RetryLimit;
use crate::journal::{Effect, Period};
use crate::protocol::{Call, FIRST_BROKEN_VERSION, Failure};

/// The neighbour stood still if one of its messages waited longer. Even a very busy machine needs
/// less, and a slow call needs more.
const MAX_NEIGHBOUR_WAIT_SECONDS: f64 = 12.0;

pub(super) fn check(checker: &mut Checker<'_>) {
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
        for dead_letter in &history.dead_letters {
            a_dead_letter_had_its_chances(checker, history, dead_letter);
        }
    }
}

/// The calls for a message from its source.
fn delivered_calls(history: &History, number: usize) -> Vec<&Call> {
    history.calls.iter().filter(|call| call.number == number && !call.is_redriven).collect()
}

/// C-4: a failure in the last delivery is the end.
fn the_limit_ends_retries(checker: &mut Checker<'_>, calls: &[&Call]) {
    let features = checker.features;
    let RetryLimit::Deliveries(limit) = features.retry_limit else { return };

    for [failed, next] in calls.array_windows() {
        let was_last = failed.failure.is_some() && failed.count + 1 >= limit;
        let life = checker.life_until(next.number, next.time());
        let is_explained =
            is_disturbed(checker, life) || (failed.host != next.host && !features.shares_store);
        if was_last && next.count > failed.count && !is_explained {
            checker.fail_call("a handler was called beyond max_deliveries", next);
        }
    }
}

fn other_subscriptions_go_on(checker: &mut Checker<'_>, calls: &[&Call]) {
    let Some(first) = calls.first() else { return };
    let message = &checker.evidence.messages[first.number];
    let wait = checker.life_until(first.number, first.time());

    if message.queue == Queue::Neighbour
        && wait.seconds() > MAX_NEIGHBOUR_WAIT_SECONDS
        && !checker.is_interrupted(wait)
    {
        checker.fail_call("another tenant's message had to wait", first);
    }

    let call = wait.widen(0, message.body.sleep_ms as i64 / 1_000);
    if message.body.sleep_ms > 0 && calls.len() > 1 && !checker.is_interrupted(call) {
        checker.fail_call("a slow call was aborted", first);
    }
}

/// C-18 and C-20: each step can cost a message one delivery. Only the embedded broker's count is
/// exact.
fn no_delivery_is_wasted(checker: &mut Checker<'_>, calls: &[&Call]) {
    let Some(first) = calls.first().filter(|_| checker.features.is_on("embedded")) else { return };

    let (mut expected, mut from) = (0, checker.evidence.messages[first.number].sent_at);
    for call in calls {
        let period = Period { from, to: call.time() }.widen(1, 0);
        let steps = checker.journal.count(Effect::Releases, period)
            + checker.journal.count(Effect::Interrupts, period);
        // With a new name or without the store, a handler that was done is called again.
        let has_restarted =
            [Effect::Renames, Effect::LosesStore].iter().any(|it| checker.journal.has(*it, period));

        if call.count.saturating_sub(expected) as usize > steps && !has_restarted {
            checker.fail_call("a message was delivered without a call", call);
        }
        (expected, from) = (call.count + 1, call.time());
    }
}

fn a_dead_letter_had_its_chances(
    checker: &mut Checker<'_>,
    history: &History,
    dead_letter: &DeadLetter,
) {
    // The broker's own limit counts every delivery.
    let (Some(error), Some(rejected_at)) = (&dead_letter.error, dead_letter.rejected_at) else {
        return;
    };
    let number = dead_letter.number;
    let life = checker.life_until(number, rejected_at).widen(0, 1);

    let mut calls = delivered_calls(history, number);
    calls.retain(|call| call.version < FIRST_BROKEN_VERSION);
    let has_failed = calls.iter().any(|call| call.failure.is_some());
    // On a busy machine, or behind a frozen host's locks, any call can miss its deadline.
    let is_unlucky = error.contains("deadline")
        || (error.contains("on purpose") && checker.is_interrupted(life));
    // C-17.
    let has_killed_hosts = calls.len() >= 3 && checker.journal.count(Effect::Interrupts, life) >= 3;

    if !has_failed && !is_unlucky && !has_killed_hosts {
        checker.fail("a good message became a dead letter", number, &history.handler);
    }

    let was_deferred = calls.iter().all(|call| call.failure == Some(Failure::Defer));
    let Some(last) = calls.last().filter(|_| was_deferred && !is_unlucky) else { return };
    let is_early = match checker.features.retry_limit {
        RetryLimit::Deliveries(limit) => last.count + 1 < limit,
        RetryLimit::Window => life.seconds() < RETRY_WINDOW_SECONDS as f64,
        RetryLimit::None | RetryLimit::Native(_) => true,
    };
    if is_early {
        checker.fail_call("a deferred message was rejected before its limit", last);
    }
}

fn is_disturbed(checker: &Checker<'_>, period: Period) -> bool {
    checker.is_interrupted(period)
        || checker.journal.has(Effect::Releases, period.widen(RECOVERY_SECONDS, 0))
}
