//! Checks that a host's restart neither shortens the delay that a handler has asked for, nor costs
//! the waiting message a delivery. The step in `steps/delays.rs` causes these restarts.

use super::excuses::{Excuse, first_of};
use super::{Checker, moment};
use crate::evidence::History;
use crate::features::RETENTION_SECONDS;
use crate::journal::Period;
use crate::protocol::Failure;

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
        // If the handler deferred after `retry.window` had passed, or for longer than the retention,
        // the host rejected the message. `retries.rs` checks such rejections.
        if is_repeat_after_batch || next.is_redriven || seconds >= RETENTION_SECONDS {
            continue;
        }

        let wait = Period { from: deferred.time(), to: next.time() };
        let delay = moment(wait.from).widen(0, seconds - ROUNDING_SECONDS);
        let has_crashed = checker.journal.restarts_in(wait).any(|restart| !restart.is_clean);
        let excuse = first_of([
            (Excuse::AbortedCall, checker.evidence.is_repeat_after_abort(deferred, next)),
            (Excuse::FailedShutdown, has_crashed),
            (Excuse::BackoffAfterFault, checker.evidence.has_failed_call(next)),
        ]);

        if next.time() >= delay.to {
            let has_restarted = checker.journal.restarts_in(delay).next().is_some();
            checker.figures.add("delays kept through restarts", has_restarted.into());
        } else if !checker.accept(excuse) {
            checker.fail_call("a message was called before the end of its delay", next);
        }

        // Once the message is due, a stopping host or its last long poll may receive it without
        // calling the handler. That costs a delivery.
        let due = Period { from: delay.to, to: next.time() };
        let exposed = due.widen(checker.features.long_poll_seconds(), 0);
        let may_have_paid =
            next.count > deferred.count && checker.journal.restarts_in(exposed).next().is_some();

        if next.count == deferred.count + 1 {
            checker.figures.add("counts kept through delays", 1);
        } else if !checker.accept(excuse.or(first_of([(Excuse::RestartWhenDue, may_have_paid)]))) {
            checker.fail_call("a message's count changed during its delay", next);
        }
    }
}
