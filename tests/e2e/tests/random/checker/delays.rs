//! A restart doesn't end a message's delay, and costs it no delivery.

use super::Checker;
use crate::evidence::History;
use crate::journal::Period;
use crate::protocol::{Call, Failure};

/// Brokers round delays, and a host doesn't pass on the last half second of one.
const ROUNDING_SECONDS: i64 = 1;

/// S-2. Only one step sends such messages, and no fault happens until they are done.
pub(super) fn check(checker: &mut Checker<'_>, history: &History) {
    for [deferred, next] in history.calls.array_windows() {
        let Some(Failure::Delay { seconds }) = deferred.failure else { continue };
        // B-3: the answer of a batch that has failed doesn't count.
        let is_repeat_after_batch = deferred.batch_size > 1 && next.count == deferred.count;
        if is_repeat_after_batch || checker.evidence.is_repeat_after_abort(deferred, next) {
            continue;
        }
        let wait = Period { from: deferred.time(), to: next.time() };

        // After a missed deadline, the usual backoff applies. A failed shutdown is like a crash.
        let has_crashed = checker.journal.restarts_in(wait).any(|restart| !restart.is_clean);
        // A deferral after `retry.window` rejects. `retries.rs` checks that it wasn't too early.
        if has_crashed || next.is_redriven || checker.evidence.has_failed_call(next) {
            checker.figures.add("unchecked delays", 1);
        } else {
            let delay = Period { to: wait.from, ..wait }.widen(0, seconds - ROUNDING_SECONDS);
            the_call_is_not_early(checker, delay, next);
            restarts_cost_no_delivery(checker, delay, deferred, next);
        }
    }
}

fn the_call_is_not_early(checker: &mut Checker<'_>, delay: Period, next: &Call) {
    if next.time() < delay.to {
        checker.fail_call("a message was called before the end of its delay", next);
    } else if checker.journal.restarts_in(delay).next().is_some() {
        checker.figures.add("delays kept through restarts", 1);
    }
}

fn restarts_cost_no_delivery(
    checker: &mut Checker<'_>,
    delay: Period,
    deferred: &Call,
    next: &Call,
) {
    // C-18: once the message is due, a stopping host or its last long poll may receive it.
    let due = Period { from: delay.to, to: next.time() };
    let exposed = due.widen(checker.features.long_poll_seconds(), 0);
    let may_have_paid = checker.journal.restarts_in(exposed).next().is_some();

    if next.count == deferred.count + 1 {
        checker.figures.add("counts kept through delays", 1);
    } else if next.count > deferred.count && may_have_paid {
        checker.figures.add("deliveries lost in late restarts", 1);
    } else {
        checker.fail_call("a message's count changed during its delay", next);
    }
}
