//! Stops the retries of a call whose own commit the host has undone, after the call has made an
//! HTTP write (T-9).
//!
//! A program may commit a claim, and charge a customer only if that claim was new. If the call then
//! fails, a retry finds no claim, and charges again. Keeping the commit instead would make other
//! programs repeat their SQL. So the operator must choose.
//!
//! Codes such as T-9 refer to `docs/how-it-works/rules.md`.

use pumphouse_contract::ports::Interruption;
use pumphouse_contract::{BatchReport, Fault, FaultKind, Outcome};

use super::call_end::Ending;

/// Dead letters are recognized by this text, so it must not change.
const CAUSE: &str = "not retried, because that could repeat the HTTP write";
const ADVICE: &str = "that followed the handler's commit, which is rolled back; set \
    `grants.database.transactions` to \"manual\" to keep such commits, or to \"per_call\" to retry anyway";

/// Whether a dead letter with this error was rejected because another call could repeat an HTTP
/// write (T-9).
#[must_use]
pub fn may_repeat_write(error: &str) -> bool {
    error.contains(CAUSE)
}

/// The fault that rejects the call's messages. `None` if no other call would follow.
pub(super) fn find_fault(report: &BatchReport, ending: &Ending, is_canary: bool) -> Option<Fault> {
    let fault = match (ending, &report.result) {
        (Ending::Finished { has_committed: true }, _) => return None,
        (Ending::Interrupted(cause), _) => {
            let (Interruption::Conflict(why) | Interruption::Outage(why) | Interruption::Disk(why)) =
                cause;
            Fault::new(FaultKind::Host, format!("the transaction was interrupted: {why}"))
        }
        (_, Err(fault)) => fault.clone(),
        // After a canary's rejection, the active version gets the message.
        (_, Ok(outcomes)) if matches!(outcomes[..], [Outcome::Reject(..)]) && !is_canary => {
            return None;
        }
        (_, Ok(_)) => Fault::new(FaultKind::Error, "the handler didn't acknowledge"),
    };
    Some(Fault { detail: format!("{CAUSE} {ADVICE}; the failure was: {}", fault.detail), ..fault })
}
