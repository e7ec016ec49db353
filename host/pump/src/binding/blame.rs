//! Finds messages that make their own transactions fail.
//!
//! An interrupted transaction is normally blamed on an outage of the database, and repeated. But
//! one message can cause what looks like an outage, for example if it needs longer than the
//! database role's `transaction_timeout`. It would be repeated forever. So a message is blamed if
//! it keeps failing while the database otherwise works.

use std::collections::VecDeque;

use pumphouse_contract::store::IdHash;

use super::repeat::MAX_OUTAGES;

/// If the database passes a health check right after a message's transaction has failed, the
/// message is probably the cause. This many such failures are excused, because a failover can cause
/// two of them: the old server turns read-only, and then closes its connections.
const MAX_EXCUSED: u8 = 2;
/// How many messages a [`FailureHistory`] remembers.
const MAX_REMEMBERED: usize = 4_096;

/// The last messages whose transactions were interrupted. Their failures are added up across
/// deliveries. On a broker that can't extend leases, each delivery may have time for only one call,
/// and so would never see enough failures by itself.
#[derive(Default)]
pub(super) struct FailureHistory {
    commits: u64,
    messages: VecDeque<Failures>,
}

/// The interrupted transactions of one message.
struct Failures {
    id: IdHash,
    /// How many of them were followed by a successful health check of the database.
    while_healthy: u8,
    /// How many of them were preceded by another message's commit. Only commits since this
    /// message's previous failure count.
    while_others_commit: u8,
    /// The value of `FailureHistory::commits` at this message's last failure.
    commits: u64,
}

impl FailureHistory {
    pub(super) fn record_commit(&mut self) {
        self.commits += 1;
    }

    /// Counts an interrupted transaction, and returns whether its message is to blame.
    /// `has_passed_check` says whether the database worked right after this failure.
    pub(super) fn record_failure(&mut self, id: IdHash, has_passed_check: bool) -> bool {
        let position = self.messages.iter().position(|it| it.id == id);
        let none = Failures { id, while_healthy: 0, while_others_commit: 0, commits: self.commits };
        let old = position.and_then(|at| self.messages.remove(at)).unwrap_or(none);

        // The health check can't expose a message that crashes the server or fills its disk,
        // because that looks like a real outage. So also blame a message if other messages commit
        // between its failures. This rule needs more failures, because its evidence is weaker: a
        // server that keeps restarting for another reason also commits in between.
        let has_committed = self.commits > old.commits;
        let while_healthy = old.while_healthy.saturating_add(has_passed_check.into());
        let while_others_commit = old.while_others_commit.saturating_add(has_committed.into());
        self.messages.push_front(Failures {
            id,
            while_healthy,
            while_others_commit,
            commits: self.commits,
        });
        self.messages.truncate(MAX_REMEMBERED);

        (has_passed_check && while_healthy > MAX_EXCUSED)
            || (has_committed && while_others_commit >= MAX_OUTAGES)
    }
}
