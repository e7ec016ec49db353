//! Decides whether an interrupted transaction is repeated, or counts as a failed call (T-3, T-4).
//!
//! One message can cause what looks like an outage, for example if it needs longer than the role's
//! `transaction_timeout`. So a failure counts if it repeats while the database otherwise works.

use std::collections::VecDeque;
use std::time::Duration;

use pumphouse_contract::ports::Interruption;
use pumphouse_contract::store::IdHash;
use pumphouse_contract::{Backoff, Count, Fault, FaultKind, Jitter};

use super::database::FoundMark;
use super::{Attempt, Binding, Input, MustRelease, deduplicate, random_jitter};
use crate::health::OUTAGE_RETRY_DELAY;

/// How often one delivery is tried again after a conflict.
const MAX_CONFLICTS: u8 = 10;
/// How often one delivery is tried again after an outage interrupted its transaction.
const MAX_OUTAGES: u8 = 6;
/// How many failures of one message don't count, although the database works right afterwards. A
/// failover can cause two: the old server turns read-only, and then closes its connections.
const MAX_EXCUSED: u8 = 2;
/// How many messages a [`FailureHistory`] remembers.
const MAX_REMEMBERED: usize = 4_096;

const CONFLICT_BACKOFF: Backoff =
    Backoff { base: Duration::from_millis(10), max: Duration::from_secs(1), jitter: Jitter::Full };
/// A waiting message keeps its place in the subscription. So few are received, and few deliveries
/// are used up, if every transaction fails.
const OUTAGE_BACKOFF: Backoff =
    Backoff { base: OUTAGE_RETRY_DELAY, max: Duration::from_secs(15), jitter: Jitter::None };

/// The last messages whose transactions were interrupted. It outlasts their deliveries, because a
/// lease that can't be extended may have room for only one call.
#[derive(Default)]
pub(super) struct FailureHistory {
    commits: u64,
    messages: VecDeque<Failures>,
}

struct Failures {
    id: IdHash,
    /// How many of them were followed by a successful check.
    before_check: u8,
    /// How many of them came after another message had committed.
    after_commit: u8,
    /// The binding's number of commits at the last of them.
    commits: u64,
}

impl FailureHistory {
    pub(super) fn record_commit(&mut self) {
        self.commits += 1;
    }

    /// Returns whether the message is to blame.
    fn record_failure(&mut self, id: IdHash, has_passed_check: bool) -> bool {
        let position = self.messages.iter().position(|it| it.id == id);
        let none = Failures { id, before_check: 0, after_commit: 0, commits: self.commits };
        let old = position.and_then(|at| self.messages.remove(at)).unwrap_or(none);

        // Commits expose a message that crashes the server or fills its disk. They prove less than
        // a check, because a server that keeps restarting also commits in between.
        let has_committed = self.commits > old.commits;
        let before_check = old.before_check.saturating_add(has_passed_check.into());
        let after_commit = old.after_commit.saturating_add(has_committed.into());
        self.messages.push_front(Failures {
            id,
            before_check,
            after_commit,
            commits: self.commits,
        });
        self.messages.truncate(MAX_REMEMBERED);

        (has_passed_check && before_check > MAX_EXCUSED)
            || (has_committed && after_commit >= MAX_OUTAGES)
    }
}

impl Binding {
    /// Returns the delay before the next call, or the fault that ends the delivery.
    pub(super) async fn count_interruption(
        &self,
        interruption: &Interruption,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<Result<Duration, Fault>, MustRelease> {
        let why = match interruption {
            Interruption::Conflict(why) => return Ok(count_conflict(why, attempt)),
            Interruption::Outage(why) | Interruption::Disk(why) => why,
        };
        let Some(database) = &self.database else { return Ok(count_outage(why, attempt)) };
        attempt.transaction_problem = Some(database.record_interruption(why));
        attempt.slot.lend();

        let (id, mark) = (deduplicate::id_hash(input), deduplicate::mark(&self.settings, input));
        let counts = async {
            let has_passed_check = matches!(interruption, Interruption::Outage(_))
                && database.find_outage().await.is_none();
            let is_to_blame = database.failures.lock().record_failure(id, has_passed_check);

            // A commit whose answer was lost may have succeeded.
            match mark {
                Some(mark) if is_to_blame => {
                    database.find_mark(mark).await == Some(FoundMark::Missing)
                }
                Some(_) | None => is_to_blame,
            }
        };

        if input.wait_during_call(counts).await? {
            let detail =
                format!("the transaction keeps failing although the database works: {why}");
            return Ok(Err(Fault::new(FaultKind::Error, detail)));
        }
        Ok(count_outage(why, attempt))
    }
}

fn count_conflict(why: &str, attempt: &mut Attempt) -> Result<Duration, Fault> {
    if attempt.conflicts >= MAX_CONFLICTS {
        let detail = format!("the transaction keeps conflicting with others: {why}");
        return Err(Fault::new(FaultKind::Error, detail));
    }

    attempt.conflicts += 1;
    Ok(CONFLICT_BACKOFF.after(Count(attempt.conflicts.into()), random_jitter()))
}

fn count_outage(why: &str, attempt: &mut Attempt) -> Result<Duration, Fault> {
    if attempt.outages >= MAX_OUTAGES {
        // A host fault never rejects the message. That matters, because the last commit may have
        // succeeded.
        let detail = format!("the database keeps failing during the transaction: {why}");
        return Err(Fault::new(FaultKind::Host, detail));
    }

    let delay = OUTAGE_BACKOFF.after(Count(attempt.outages.into()), random_jitter());
    attempt.outages += 1;
    Ok(delay)
}
