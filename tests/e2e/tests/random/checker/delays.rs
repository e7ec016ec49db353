//! Checks that a host's restart neither shortens the delay that a handler has asked for, nor costs
//! the waiting message a delivery. The step in `steps/delays.rs` causes these restarts.

use super::Checker;
use crate::evidence::History;
use crate::journal::Period;
use crate::protocol::{Call, Failure};

/// How much shorter than requested a delay may be. Brokers round delays, and a stopping host
/// doesn't preserve a delay that has less than half a second left.
const ROUNDING_SECONDS: i64 = 1;

/// Checks each call that asked for a delay against the message's next call (rule S-2). Only the
/// step in `steps/delays.rs` sends such messages, and the test simulates no other fault until they
/// are done.
pub(super) fn check(checker: &mut Checker<'_>, history: &History) {
    for [deferred, next] in history.calls.array_windows() {
        let Some(Failure::Delay { seconds }) = deferred.failure else { continue };
        // If a batch has failed, its answers don't count, and each message is called again
        // immediately (rule B-3).
        let is_repeat_after_batch = deferred.batch_size > 1 && next.count == deferred.count;
        if is_repeat_after_batch || checker.evidence.is_repeat_after_abort(deferred, next) {
            continue;
        }
        let wait = Period { from: deferred.time(), to: next.time() };

        // A shutdown that has failed may lose the delay, as a crash does.
        let has_crashed = checker.journal.restarts_in(wait).any(|restart| !restart.is_clean);
        // Two other cases also have no delay to check. If the call missed its deadline or had
        // another fault, the usual backoff applies instead. If the handler deferred after
        // `retry.window` had passed, the host rejected the message, so the next call is a redrive.
        // `retries.rs` checks such rejections.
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
    // Once the message is due, a stopping host or its last long poll may receive it without calling
    // the handler. That costs a delivery, which is allowed (rule C-18).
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
