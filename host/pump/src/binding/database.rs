//! Begins and ends the transactions of a subscription. While its database is unavailable, the
//! subscription receives nothing (T-4).

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::FaultKind;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{
    Begun, ChildSpan, CommitError, Database, DatabaseUnavailable, Event, Interruption, LockWait,
    Mark, Observer, OperationResult, Transaction,
};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::busy_keys::{BusyKeys, KeyGuard};
use super::effects::DatabaseDetour;
use super::interruptions::FailureHistory;
use crate::health::{Dependency, Health, OUTAGE_RETRY_DELAY};
use crate::log::MAX_TEXT_BYTES;
use crate::settings::{BindingSettings, Subscription};

/// A call that answers just before its deadline must still be able to commit.
const MIN_COMMIT_TIME: Duration = Duration::from_secs(2);
const MAX_COMMIT_TIME: Duration = Duration::from_mins(1);

/// The handler's database, as one binding uses it.
pub(super) struct HandlerDatabase {
    database: Arc<dyn Database>,
    subscription: Arc<str>,
    binding: BindingSettings,
    dependency: Dependency,
    health: Arc<Health>,
    /// Whether a check has ever passed. Locked during a check, so only one runs at a time.
    has_passed_check: Mutex<bool>,
    busy_keys: Arc<BusyKeys>,
    /// Why transactions fail although they can begin, for example on a full disk. The messages that
    /// wait own the text, so it disappears with the last of them.
    transaction_problem: parking_lot::Mutex<Weak<String>>,
    pub(super) failures: parking_lot::Mutex<FailureHistory>,
}

/// Which message has written the mark of a key.
#[derive(PartialEq, Eq)]
pub(super) enum FoundMark {
    Missing,
    Own,
    OfDuplicate,
}

impl HandlerDatabase {
    /// `None` without `grants.database`.
    pub(super) fn new(
        subscription: &Subscription,
        binding: &BindingSettings,
        health: &Arc<Health>,
    ) -> Option<Self> {
        Some(Self {
            database: binding.grants.database.clone()?,
            subscription: subscription.name.clone(),
            binding: binding.clone(),
            dependency: Dependency::Database { handler: binding.handler_name() },
            health: health.clone(),
            has_passed_check: Mutex::new(false),
            busy_keys: Arc::default(),
            transaction_problem: parking_lot::Mutex::default(),
            failures: parking_lot::Mutex::default(),
        })
    }

    /// Waits until no other message of this binding has the key. Cancel-safe.
    pub(super) async fn lock_key(&self, key: String) -> KeyGuard {
        self.busy_keys.lock(key).await
    }

    /// Waits for a connection, and for other transactions with the same mark. Cancel-safe.
    pub(super) async fn begin(
        &self,
        mark: Option<Mark>,
    ) -> Result<OpenTransaction, DatabaseDetour> {
        let begun = self.database.begin(mark).await;
        self.report(begun.as_ref().err());

        match begun {
            Ok(Begun::Open(transaction)) => Ok(OpenTransaction {
                transaction,
                observer: self.binding.observer.clone(),
                result: "rolled-back",
            }),
            Ok(Begun::Handled(stored)) => Err(DatabaseDetour::Marked(stored)),
            Err(_) => Err(DatabaseDetour::Unavailable),
        }
    }

    /// Finds the mark that stops the message. `None` if the database is unavailable. Cancel-safe.
    pub(super) async fn find_mark(&self, mark: Mark) -> Option<FoundMark> {
        let id = mark.id;
        Some(match self.database.begin(Some(mark)).await.ok()? {
            Begun::Handled(found) if found.id == id => FoundMark::Own,
            Begun::Handled(_) => FoundMark::OfDuplicate,
            Begun::Open(transaction) => {
                transaction.roll_back();
                FoundMark::Missing
            }
        })
    }

    /// Checks the database before the first receive, and during an outage until that ends.
    /// Cancel-safe.
    pub(super) async fn wait_until_working(&self) {
        let mut has_passed_check = self.has_passed_check.lock().await;

        while !*has_passed_check || self.health.is_unavailable(&self.dependency) {
            // Sleeps first, because the check may pass although transactions fail.
            if self.health.is_unavailable(&self.dependency) {
                sleep(OUTAGE_RETRY_DELAY).await;
            }

            let checked = self.database.check(self.binding.has_marks_in_database()).await;
            self.report(checked.as_ref().err());
            *has_passed_check |= checked.is_ok();
        }
    }

    /// Returns the outage, if the database is unavailable now. Cancel-safe.
    pub(super) async fn find_outage(&self) -> Option<Interruption> {
        let error = self.database.check(false).await.err()?;
        self.report(Some(&error));
        Some(Interruption::Outage(error.to_string()))
    }

    /// Shows in the status why a transaction failed, until the returned text is dropped or
    /// another transaction commits.
    pub(super) fn record_interruption(&self, why: &str) -> Arc<String> {
        let mut shown = self.transaction_problem.lock();
        shown.upgrade().unwrap_or_else(|| {
            let why = shorten(why, MAX_TEXT_BYTES);
            // A handler can cause this, so its tenant's log rate applies.
            if self.binding.handler.version().may_log_fault(FaultKind::Host, why.len()) {
                let subscription = &*self.subscription;
                tracing::warn!(
                    subscription,
                    problem = why,
                    "transaction interrupted; trying again"
                );
            }

            let problem = Arc::new(format!("the handler's database fails in transactions: {why}"));
            *shown = Arc::downgrade(&problem);
            problem
        })
    }

    pub(super) fn record_commit(&self) {
        *self.transaction_problem.lock() = Weak::new();
        self.failures.lock().record_commit();
    }

    pub(super) fn transaction_problem(&self) -> Option<String> {
        if let Some(statement) = self.database.runaway_statement() {
            return Some(statement.to_string());
        }
        self.transaction_problem.lock().upgrade().map(|problem| problem.to_string())
    }

    fn report(&self, error: Option<&DatabaseUnavailable>) {
        let (name, dependency) = (&self.subscription, &self.dependency);
        match error {
            Some(error) => {
                let problem = format!("the handler's database is unavailable: {error}");
                self.health.record_outage(name, dependency, &problem);
            }
            None => self.health.end_outage(name, dependency),
        }
    }
}

/// The transaction of a call. Dropping it rolls back, even if the sandbox still has its reference.
pub(super) struct OpenTransaction {
    transaction: Arc<dyn Transaction>,
    observer: Arc<dyn Observer>,
    /// The label that `drop` records in the metrics.
    result: &'static str,
}

impl OpenTransaction {
    pub(super) fn lend(&self) -> Arc<dyn Transaction> {
        self.transaction.clone()
    }

    pub(super) fn lock_wait(&self) -> Option<LockWait> {
        self.transaction.lock_wait()
    }

    /// Rolls back. Returns the conflict or outage that may have made the handler fail, if any.
    pub(super) fn roll_back(mut self) -> Option<Interruption> {
        let interruption = self.transaction.interruption();
        self.result = interruption.as_ref().map_or("rolled-back", label);
        interruption
    }

    /// Commits, with these messages in the mark.
    pub(super) async fn commit(
        mut self,
        stored: Bytes,
        time_left: Duration,
        span: Option<Box<dyn ChildSpan>>,
    ) -> Result<(), CommitError> {
        self.result = "outage"; // until the answer arrives
        let answer = commit_within(time_left, self.transaction.commit(stored)).await;

        // If the handler ignored a conflict or an outage, retry instead of failing the call.
        let answer = answer.map_err(|error| match (error, self.transaction.interruption()) {
            (CommitError::Refused(_), Some(interruption)) => CommitError::Interrupted(interruption),
            (error, _) => error,
        });

        self.result = match &answer {
            Ok(()) => "committed",
            Err(CommitError::Refused(_)) => "rolled-back",
            Err(CommitError::Interrupted(interruption)) => label(interruption),
        };
        if let Some(span) = span {
            let failed = OperationResult::Failed(self.result);
            span.end(if answer.is_ok() { OperationResult::Done } else { failed });
        }
        answer
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        self.transaction.roll_back();
        self.observer.record(Event::TransactionEnded { result: self.result });
    }
}

/// Gives a commit the time that is left of its call's deadline (T-1). A handler can move work into
/// the commit, with a deferred trigger or a cursor `WITH HOLD`.
///
/// # Errors
/// Those of the commit. A late commit may still succeed, so it counts as an outage.
pub async fn commit_within(
    time_left: Duration,
    commit: impl Future<Output = Result<(), CommitError>>,
) -> Result<(), CommitError> {
    let limit = time_left.clamp(MIN_COMMIT_TIME, MAX_COMMIT_TIME);
    timeout(limit, commit).await.unwrap_or_else(|_| {
        let why = format!("the commit missed its deadline after {limit:.0?}");
        Err(CommitError::Interrupted(Interruption::Outage(why)))
    })
}

fn label(interruption: &Interruption) -> &'static str {
    match interruption {
        Interruption::Conflict(_) => "conflict",
        Interruption::Outage(_) | Interruption::Disk(_) => "outage",
    }
}
