//! Says when a handler is called again within one delivery. Such a *repeat* doesn't use up one of
//! the message's `max_deliveries`, so it is only for failures that can't be blamed on the message.
//!
//! Without a repeat, `decisions.rs` says whether the broker delivers the message again. The one
//! other second call goes to another version: see `canary.rs`.

use std::time::Duration;

use pumphouse_contract::ports::Interruption;
use pumphouse_contract::{Backoff, Count, Jitter, JitterSample};

use super::call_end::Ending;
use crate::health::OUTAGE_RETRY_DELAY;

const MAX_CONFLICTS: u8 = 10;
pub(super) const MAX_OUTAGES: u8 = 6;
/// After that, the message is released, because another host may have more room.
const MAX_ABORTS: u8 = 3;
/// The message waits until instances start again, so one outage uses only one of these repeats,
/// however long it lasts. The limit is for a bad message whose own call makes the next start fail,
/// for example by exceeding a server's limit on logins. That message would otherwise loop forever.
const MAX_FAILED_STARTS: u8 = 3;

const CONFLICT_BACKOFF: Backoff =
    Backoff { base: Duration::from_millis(10), max: Duration::from_secs(1), jitter: Jitter::Full };
/// The waiting message still counts towards `concurrency`, so the subscription soon stops receiving
/// if every transaction fails.
const OUTAGE_BACKOFF: Backoff =
    Backoff { base: OUTAGE_RETRY_DELAY, max: Duration::from_secs(15), jitter: Jitter::None };

/// Why and when a handler is called again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repeat {
    /// When the hold of this length has ended.
    Hold(Duration),
    /// After the backoff for a conflict (T-3).
    Conflict,
    /// After the backoff for an outage of the database (T-4).
    Outage,
    /// When there is room for the call that the host has aborted.
    Abort,
    /// When the handler's instances start again, or it is replaced.
    FailedStart,
    /// Immediately, in a separate call (B-3).
    FailedBatch,
}

/// What matters for a repeat, apart from how the call has ended.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Facts<'a> {
    pub(super) earlier: &'a [Repeat],
    pub(super) is_redriven: bool,
    /// Whether the host has committed a call of this attempt.
    pub(super) has_committed: bool,
    /// Whether the handler commits its transactions itself (T-8).
    pub(super) has_manual_transactions: bool,
    /// Whether the message itself keeps interrupting its transaction (see `blame.rs`).
    pub(super) is_to_blame: bool,
    /// The hold that the handler has asked for, if `should_retry_after_hold` lets the message wait.
    pub(super) hold: Option<Duration>,
}

/// `None` if the call that has ended like this is the delivery's last.
pub(super) fn repeat_after(ending: &Ending, facts: &Facts<'_>) -> Option<Repeat> {
    let up_to = |max: u8, repeat: Repeat| (repeat.count_in(facts.earlier) < max).then_some(repeat);

    match ending {
        // These waits can be long. If a redrive fails instead, the dead letter stays, so nothing is lost.
        Ending::Finished { .. } | Ending::NotStarted if facts.is_redriven => None,
        Ending::Finished { .. } => facts.hold.map(Repeat::Hold),

        Ending::Interrupted(Interruption::Conflict(_)) => up_to(MAX_CONFLICTS, Repeat::Conflict),
        Ending::Interrupted(_) if facts.is_to_blame => None,
        Ending::Interrupted(_) => up_to(MAX_OUTAGES, Repeat::Outage),

        // Another call could apply a transaction or an HTTP write twice.
        Ending::Aborted | Ending::NotStarted if facts.has_committed => None,
        Ending::Aborted if facts.has_manual_transactions => None,
        Ending::Unpublished(_) | Ending::Unrepeatable => None,

        Ending::Aborted => up_to(MAX_ABORTS, Repeat::Abort),
        Ending::NotStarted => up_to(MAX_FAILED_STARTS, Repeat::FailedStart),
        Ending::BatchFailed(_) => Some(Repeat::FailedBatch),
    }
}

impl Repeat {
    /// The delay before this repeat. Zero if it waits for something else than a backoff.
    pub(super) fn backoff(self, earlier: &[Self], jitter: JitterSample) -> Duration {
        let count = u32::from(self.count_in(earlier));
        match self {
            Self::Conflict => CONFLICT_BACKOFF.after(Count(count + 1), jitter),
            Self::Outage => OUTAGE_BACKOFF.after(Count(count), jitter),
            Self::Hold(_) | Self::Abort | Self::FailedStart | Self::FailedBatch => Duration::ZERO,
        }
    }

    fn count_in(self, repeats: &[Self]) -> u8 {
        repeats.iter().filter(|it| **it == self).count().try_into().unwrap_or(u8::MAX)
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::TextError;

    use super::*;

    const HOLD: Duration = Duration::from_secs(5);

    #[test]
    fn a_call_is_repeated_only_if_that_is_safe_and_its_message_is_not_to_blame() {
        let finished = Ending::Finished { has_committed: false };
        let conflict = Ending::Interrupted(Interruption::Conflict("deadlock".into()));
        let outage = Ending::Interrupted(Interruption::Outage("closed".into()));
        let full_disk = Ending::Interrupted(Interruption::Disk("full".into()));
        let unpublished = Ending::Unpublished(TextError::new("refused"));

        let usual = Facts::default();
        let held = Facts { hold: Some(HOLD), ..usual };
        let redriven = Facts { is_redriven: true, ..held };
        let committed = Facts { has_committed: true, ..usual };
        let manual = Facts { has_manual_transactions: true, ..usual };
        let blamed = Facts { is_to_blame: true, ..usual };

        let table = [
            (&finished, usual, None),
            (&finished, held, Some(Repeat::Hold(HOLD))),
            (&finished, redriven, None),
            (&conflict, redriven, Some(Repeat::Conflict)),
            (&outage, redriven, Some(Repeat::Outage)),
            (&outage, blamed, None),
            (&full_disk, usual, Some(Repeat::Outage)),
            (&full_disk, blamed, None),
            (&Ending::Aborted, redriven, Some(Repeat::Abort)),
            (&Ending::Aborted, committed, None),
            (&Ending::Aborted, manual, None),
            (&Ending::NotStarted, manual, Some(Repeat::FailedStart)),
            (&Ending::NotStarted, committed, None),
            (&Ending::NotStarted, redriven, None),
            (&Ending::BatchFailed(None), usual, Some(Repeat::FailedBatch)),
            (&unpublished, held, None),
            (&Ending::Unrepeatable, held, None),
        ];
        for (row, (ending, facts, expected)) in table.into_iter().enumerate() {
            assert_eq!(repeat_after(ending, &facts), expected, "row {row}: {facts:?}");
        }
    }

    #[test]
    fn each_cause_has_a_separate_limit() {
        let mut earlier = Vec::new();
        for (ending, limit) in [
            (Ending::Interrupted(Interruption::Conflict("deadlock".into())), 10),
            (Ending::Interrupted(Interruption::Outage("closed".into())), 6),
            (Ending::Aborted, 3),
            (Ending::NotStarted, 3),
        ] {
            let next =
                |earlier: &[_]| repeat_after(&ending, &Facts { earlier, ..Facts::default() });
            for _ in 0..limit {
                earlier.push(next(&earlier).unwrap());
            }
            assert_eq!(next(&earlier), None, "{earlier:?}");
        }
    }
}
