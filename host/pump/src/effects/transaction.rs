//! Commits or rolls back the transaction of a call.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::batch::partial_transaction;
use pumphouse_contract::ports::{
    CommitError, Event, Interruption, Observer, Operation, OperationResult, ParentSpan, Queryable,
    Transaction, TransactionStatus,
};
use pumphouse_contract::{BatchReport, Fault, FaultKind};
use tokio::time::timeout;

/// The minimum timeout of a commit, so that a call that answers just before its deadline can still
/// commit.
const MIN_COMMIT_TIME: Duration = Duration::from_secs(2);
const MAX_COMMIT_TIME: Duration = Duration::from_mins(1);

/// How the transaction of a call has ended.
#[derive(Debug)]
pub enum TransactionEnd {
    /// The handler has acknowledged, and the database has confirmed the commit.
    Committed,
    /// The handler didn't acknowledge, or the database refused its work.
    RolledBack,
    /// A conflict or an outage ended it, so another call may succeed. After an outage during the
    /// commit, it is unknown whether the commit took place.
    Interrupted(Interruption),
}

impl TransactionEnd {
    fn label(&self) -> &'static str {
        match self {
            Self::Committed => "committed",
            Self::RolledBack => "rolled-back",
            Self::Interrupted(Interruption::Conflict(_)) => "conflict",
            Self::Interrupted(Interruption::Outage(_) | Interruption::Disk(_)) => "outage",
        }
    }
}

/// The transaction of a call. Dropping it rolls back, even if the sandbox still has its reference.
pub struct OpenTransaction {
    transaction: Arc<dyn Transaction>,
    deadline: Duration,
    observer: Option<Arc<dyn Observer>>,
    /// The result to report to the observer if the transaction is dropped now.
    label: &'static str,
}

impl OpenTransaction {
    /// `deadline` is the handler's `limits.deadline`.
    #[must_use]
    pub fn new(
        transaction: Arc<dyn Transaction>,
        deadline: Duration,
        observer: Option<Arc<dyn Observer>>,
    ) -> Self {
        Self { transaction, deadline, observer, label: TransactionEnd::RolledBack.label() }
    }

    pub(super) fn for_sandbox(&self) -> Arc<dyn Queryable> {
        self.transaction.clone()
    }

    /// Commits if the handler has acknowledged every message, and rolls back if not. If the
    /// database refuses the commit, a fault replaces the outcomes in `report`. That also happens if
    /// a batch is rolled back, because its acks then mustn't count (B-4).
    ///
    /// `took` is the duration of the call. `stored` has the encoded outgoing messages for each of
    /// the transaction's marks.
    pub async fn end(
        mut self,
        report: &mut BatchReport,
        took: Duration,
        stored: Vec<Bytes>,
        span: Option<&dyn ParentSpan>,
    ) -> TransactionEnd {
        // With manual transactions, the handler commits its own work. Our commit then only checks
        // that it has left nothing uncommitted, which matters as soon as it has acknowledged one
        // message (T-8).
        let is_manual = self.transaction.status() != TransactionStatus::PerCall;
        let must_commit = if is_manual { report.has_ack() } else { report.has_only_acks() };
        if !must_commit {
            if !is_manual && report.outcomes().len() > 1 && !report.defers_all_for_hold() {
                report.result = Err(partial_transaction(report.outcomes()));
            }
            self.explain_missed_deadline(report);
            let interruption = self.transaction.interruption();
            let end = interruption.map_or(TransactionEnd::RolledBack, TransactionEnd::Interrupted);
            self.label = end.label();
            return end;
        }

        let span = span.and_then(|parent| parent.start_child(Operation::Commit));
        self.label = "outage"; // in case the caller stops waiting for the answer

        let end = match (self.commit(stored, took).await, self.transaction.interruption()) {
            (Ok(()), _) => TransactionEnd::Committed,
            (Err(CommitError::Interrupted(cause)), _) => TransactionEnd::Interrupted(cause),
            // One of the handler's statements met a conflict or an outage, which it ignored.
            (Err(CommitError::Refused(_)), Some(cause)) => TransactionEnd::Interrupted(cause),
            (Err(CommitError::Refused(why)), None) => {
                let detail = format!("the transaction can't be committed: {why}");
                report.result = Err(Fault::new(FaultKind::Error, detail));
                TransactionEnd::RolledBack
            }
        };

        self.label = end.label();
        if let Some(span) = span {
            span.end(match end {
                TransactionEnd::Committed => OperationResult::Done,
                _ => OperationResult::Failed(self.label),
            });
        }
        end
    }

    /// Commits, within the time that the call has left of its deadline (T-1). Without that limit, a
    /// handler could evade its deadline by moving work into the commit, with a deferred trigger or
    /// a cursor `WITH HOLD`. A commit that times out may still succeed, so it counts as an outage.
    async fn commit(&self, stored: Vec<Bytes>, took: Duration) -> Result<(), CommitError> {
        let limit = self.deadline.saturating_sub(took).clamp(MIN_COMMIT_TIME, MAX_COMMIT_TIME);
        timeout(limit, self.transaction.commit(stored)).await.unwrap_or_else(|_| {
            let why = format!("the commit missed its deadline after {limit:.0?}");
            Err(CommitError::Interrupted(Interruption::Outage(why)))
        })
    }

    /// If the call missed its deadline while it waited for a lock, says so in its fault.
    fn explain_missed_deadline(&self, report: &mut BatchReport) {
        if let Err(Fault { kind: FaultKind::Deadline, detail, .. }) = &mut report.result
            && let Some(wait) = self.transaction.lock_wait()
        {
            *detail = format!("the deadline of {:?} passed while the call {wait}", self.deadline);
        }
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        self.transaction.roll_back(); // does nothing after a commit
        if let Some(observer) = &self.observer {
            observer.record(Event::TransactionEnded { result: self.label });
        }
    }
}
