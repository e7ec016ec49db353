//! Begins the transactions in a handler's database, and tracks that database's outages. While it is
//! unavailable, the subscription receives nothing (T-4).
//!
//! With `deduplicate`, each transaction inserts a mark under the message's deduplication key.

use std::sync::{Arc, Weak};
use std::time::Duration;

use pumphouse_contract::FaultKind;
use pumphouse_contract::ports::{
    Begun, BegunBatch, Database, DatabaseUnavailable, Interruption, Mark, Transaction,
};
use pumphouse_contract::text::shorten;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::blame::FailureHistory;
use super::call_end::NoCall;
use super::deduplicate;
use crate::effects::transaction::OpenTransaction;
use crate::health::{Dependency, Health, OUTAGE_RETRY_DELAY};
use crate::incoming::Incoming;
use crate::lanes::Lanes;
use crate::record::log::MAX_TEXT_BYTES;
use crate::settings::{BindingSettings, Subscription};

/// Once an outage has lasted this long, waiting messages go back to their source, in case another
/// host can reach the database. That happens only if the broker can leave the delivery uncounted. A
/// restart or a failover of the database usually takes less time.
const LONG_OUTAGE: Duration = Duration::from_secs(10);

/// The handler's database, as one binding uses it.
pub(super) struct HandlerDatabase {
    database: Arc<dyn Database>,
    subscription: Arc<str>,
    binding: BindingSettings,
    dependency: Dependency,
    health: Arc<Health>,
    /// Whether a check has ever passed. Locked during a check, so only one runs at a time.
    has_passed_check: Mutex<bool>,
    /// One queue for each deduplication key, so that duplicates wait in the host. If they waited
    /// for the mark's lock in the database, each would occupy a connection, and leave none for
    /// other messages.
    pub(super) lanes: Lanes,
    /// Why transactions fail although they can begin, for example on a full disk. Each waiting
    /// message has an `Arc` of the text, so the problem leaves the status when no message waits any
    /// more.
    transaction_problem: parking_lot::Mutex<Weak<String>>,
    failures: parking_lot::Mutex<FailureHistory>,
    unavailable_since: parking_lot::Mutex<Option<Instant>>,
}

/// Whether a key has a mark, and whether this message or a duplicate has written it.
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
            lanes: Lanes::default(),
            transaction_problem: parking_lot::Mutex::default(),
            failures: parking_lot::Mutex::default(),
            unavailable_since: parking_lot::Mutex::default(),
        })
    }

    pub(super) fn has_marks(&self) -> bool {
        self.binding.has_marks_in_database()
    }

    /// Begins a transaction, with the message's mark if the binding deduplicates. Waits for a
    /// connection, and for other transactions with the same mark. Cancel-safe.
    pub(super) async fn begin(&self, incoming: &Incoming<'_>) -> Result<OpenTransaction, NoCall> {
        let begun = self.database.begin(deduplicate::mark(&self.binding, incoming)).await;
        self.report(begun.as_ref().err());

        match begun {
            Ok(Begun::Open(transaction)) => Ok(self.observe(transaction)),
            Ok(Begun::Handled(mark)) => Err(NoCall::Marked(mark)),
            Err(_) => Err(NoCall::DatabaseUnavailable),
        }
    }

    /// Like `begin`, for a batch. Also returns for each mark whether it was inserted, which is
    /// false if its key already had one.
    pub(super) async fn begin_batch(
        &self,
        marks: Vec<Mark>,
    ) -> Result<(OpenTransaction, Vec<bool>), NoCall> {
        let begun = self.database.begin_batch(marks).await;
        self.report(begun.as_ref().err());

        let BegunBatch { transaction, is_new } = begun.or(Err(NoCall::DatabaseUnavailable))?;
        Ok((self.observe(transaction), is_new))
    }

    fn observe(&self, transaction: Arc<dyn Transaction>) -> OpenTransaction {
        OpenTransaction::new(
            transaction,
            self.binding.deadline,
            Some(self.binding.observer.clone()),
        )
    }

    /// Counts an interrupted transaction, and returns whether its message is the likely cause.
    pub(super) async fn is_to_blame(
        &self,
        incoming: &Incoming<'_>,
        interruption: &Interruption,
    ) -> bool {
        let has_passed_check =
            matches!(interruption, Interruption::Outage(_)) && self.find_outage().await.is_none();
        let id = deduplicate::id_hash(incoming);
        let keeps_failing = self.failures.lock().record_failure(id, has_passed_check);

        // A commit whose answer was lost may have succeeded. So blame the message only if it has no
        // mark.
        keeps_failing && self.find_mark(incoming).await == Some(FoundMark::Missing)
    }

    /// Looks for a mark with the message's key. `None` if the database is unavailable. Cancel-safe.
    pub(super) async fn find_mark(&self, incoming: &Incoming<'_>) -> Option<FoundMark> {
        let Some(mark) = deduplicate::mark(&self.binding, incoming) else {
            return Some(FoundMark::Missing);
        };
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
            // Sleep before the check, not after it. The check may pass although transactions fail,
            // and the subscription would then retry without any delay.
            if self.health.is_unavailable(&self.dependency) {
                sleep(OUTAGE_RETRY_DELAY).await;
            }

            let checked = self.database.check(self.has_marks()).await;
            self.report(checked.as_ref().err());
            *has_passed_check |= checked.is_ok();
        }
    }

    /// Checks the database now. Returns the outage if it is unavailable. Cancel-safe.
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
            // A handler can cause interruptions at will, so this line counts towards its tenant's
            // limit on logging.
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

    pub(super) fn has_long_outage(&self) -> bool {
        self.unavailable_since.lock().is_some_and(|since| since.elapsed() >= LONG_OUTAGE)
    }

    /// Starts or continues an outage if there is an error, and ends it if not.
    fn report(&self, error: Option<&DatabaseUnavailable>) {
        match error {
            Some(error) => {
                self.unavailable_since.lock().get_or_insert_with(Instant::now);
                let problem = format!("the handler's database is unavailable: {error}");
                self.health.record_outage(&self.dependency, &problem);
            }
            None => {
                *self.unavailable_since.lock() = None;
                self.health.end_outage(&self.dependency);
            }
        }
    }
}
