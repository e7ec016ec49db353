//! Begins and ends the transactions of a subscription. While its database is away, the subscription
//! receives nothing (T-4).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{
    Begun, CommitError, Database, DatabaseUnavailable, Event, Interruption, Mark, Observer,
    Transaction,
};
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::effects::DatabaseDetour;
use crate::health::{Dependency, Health, OUTAGE_RETRY_DELAY};
use crate::settings::Subscription;

/// Without an answer after this time, the result of a commit is unknown.
const COMMIT_TIMEOUT: Duration = Duration::from_mins(1);

/// The handler's database, as one subscription uses it.
pub(super) struct HandlerDatabase {
    database: Arc<dyn Database>,
    subscription: Arc<Subscription>,
    health: Arc<Health>,
    /// Whether a check has ever passed. Locked by the receive that checks.
    has_passed_check: Mutex<bool>,
}

impl HandlerDatabase {
    /// `None` without `grants.database`.
    pub(super) fn new(subscription: &Arc<Subscription>, health: &Arc<Health>) -> Option<Self> {
        Some(Self {
            database: subscription.grants.database.clone()?,
            subscription: subscription.clone(),
            health: health.clone(),
            has_passed_check: Mutex::new(false),
        })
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
                observer: self.subscription.observer.clone(),
                result: "rolled-back",
            }),
            Ok(Begun::Handled(stored)) => Err(DatabaseDetour::Marked(stored)),
            Err(_) => Err(DatabaseDetour::Unavailable),
        }
    }

    /// Checks the database before the first receive, and during an outage until that ends.
    /// Cancel-safe.
    pub(super) async fn wait_until_working(&self) {
        let mut has_passed_check = self.has_passed_check.lock().await;

        while !*has_passed_check || self.health.is_away(&Dependency::Database) {
            // Sleeps first, because the check may pass although transactions fail.
            if self.health.is_away(&Dependency::Database) {
                sleep(OUTAGE_RETRY_DELAY).await;
            }

            let checked = self.database.check(self.subscription.has_marks_in_database()).await;
            self.report(checked.as_ref().err());
            *has_passed_check |= checked.is_ok();
        }
    }

    fn report(&self, error: Option<&DatabaseUnavailable>) {
        let (name, dependency) = (&self.subscription.name, Dependency::Database);
        match error {
            Some(error) => {
                let problem = format!("the handler's database is unavailable: {error}");
                self.health.record_outage(name, &dependency, &problem);
            }
            None => self.health.end_outage(name, &dependency),
        }
    }
}

/// The transaction of a call. Dropping it rolls back, even if the sandbox still has its reference.
pub(super) struct OpenTransaction {
    transaction: Arc<dyn Transaction>,
    observer: Arc<dyn Observer>,
    /// What the metrics say if it ends now.
    result: &'static str,
}

impl OpenTransaction {
    pub(super) fn lend(&self) -> Arc<dyn Transaction> {
        self.transaction.clone()
    }

    /// Returns the event that may have made the handler fail, if there was one.
    pub(super) fn roll_back(mut self) -> Option<Interruption> {
        let interruption = self.transaction.interruption();
        self.result = interruption.as_ref().map_or("rolled-back", label);
        interruption
    }

    /// Commits, with these messages in the mark.
    pub(super) async fn commit(mut self, stored: Bytes) -> Result<(), CommitError> {
        self.result = "outage"; // until the answer arrives
        let answer = timeout(COMMIT_TIMEOUT, self.transaction.commit(stored)).await;
        let answer = answer.unwrap_or_else(|_| {
            let why = "the commit was not answered in time".to_owned();
            Err(CommitError::Interrupted(Interruption::Outage(why)))
        });

        // A handler that has ignored a deadlock isn't to blame for it.
        let answer = answer.map_err(|error| match (error, self.transaction.interruption()) {
            (CommitError::Refused(_), Some(interruption)) => CommitError::Interrupted(interruption),
            (error, _) => error,
        });

        self.result = match &answer {
            Ok(()) => "committed",
            Err(CommitError::Refused(_)) => "rolled-back",
            Err(CommitError::Interrupted(interruption)) => label(interruption),
        };
        answer
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        self.transaction.roll_back();
        self.observer.record(Event::TransactionEnded { result: self.result });
    }
}

fn label(interruption: &Interruption) -> &'static str {
    match interruption {
        Interruption::Conflict(_) => "conflict",
        Interruption::Outage(_) => "outage",
    }
}
