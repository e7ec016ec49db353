//! Stops the retries of a call whose own commit the host has undone, after the call has made an
//! HTTP write (T-9).
//!
//! A program may commit a claim, and charge a customer only if that claim was new. If the call then
//! fails, a retry finds no claim, and charges again. Keeping the commit instead would make other
//! programs repeat their SQL. So the operator must choose.

use pumphouse_contract::{BatchReport, Fault, FaultKind, Outcome};

use super::call_end::Ending;

/// Starts the error of such a dead letter. A redrive looks for this text, so it must not change.
const CAUSE: &str = "an HTTP write followed the handler's commit, which is rolled back";
const ADVICE: &str = "not retried, because that could repeat the write; set \
    `grants.database.transactions` to \"manual\" to keep such commits, or to \"per_call\" to retry anyway";

/// Whether another call for a dead letter with this error could repeat an HTTP write (T-9).
#[must_use]
pub fn may_repeat_write(error: &str) -> bool {
    error.contains(CAUSE)
}

/// Unless the host has committed the call, makes its messages dead letters that name the risk.
pub(super) fn prevent_repeat(report: &mut BatchReport, ending: &mut Ending, is_canary: bool) {
    let fault = match (&*ending, &mut report.result) {
        (Ending::Finished { has_committed: true }, _) => return,
        (Ending::Interrupted(cause), _) => cause.to_fault(),
        (_, Err(fault)) => fault.clone(),
        (_, Ok(outcomes)) => match &mut outcomes[..] {
            // A rejection is final, so it keeps its reason. But after a canary's, the active
            // version would get the message.
            [Outcome::Reject(rejection)] if !is_canary => {
                rejection.description = format!("{CAUSE}; {}", rejection.description);
                return;
            }
            _ => Fault::new(FaultKind::Error, "the handler didn't acknowledge"),
        },
    };

    let detail = format!("{CAUSE}; {ADVICE}; the failure was: {}", fault.detail);
    (report.result, *ending) = (Err(Fault { detail, ..fault }), Ending::Unrepeatable);
}
