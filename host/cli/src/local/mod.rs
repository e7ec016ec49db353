//! Calls a handler on the user's machine, for `invoke`, `test` and `dev`.
//!
//! The code that commits and publishes is that of a host's bindings, which add marks and retries.
//! `sandbox` loads the handler, `database` and `destinations` open what it is granted, and `show`
//! presents its messages.

mod database;
mod destinations;
pub(crate) mod sandbox;
pub(crate) mod show;

use std::sync::Arc;
use std::time::{Instant, SystemTime};

use anyhow::Result;
use bytes::Bytes;
use pumphouse_contract::ports::{Interruption, Invocation, Version};
use pumphouse_contract::{CallReport, Fault, FaultKind, Message, Outcome};
use pumphouse_pump::{AddressedMessage, CallEffects, CallOutbox, NamedSinks, TransactionEnd};

pub(crate) use self::database::{DATABASE_HINT, open_database};
use self::database::{LocalDatabase, MissingDatabase};
pub(crate) use self::destinations::{connect, publish, unconnected};

/// What the calls of a local command may change.
#[derive(Clone)]
pub(crate) struct LocalEffects {
    /// `None` accepts any name.
    pub(crate) destinations: Option<Arc<NamedSinks>>,
    pub(crate) database: Option<LocalDatabase>,
    /// Whether an acknowledgement commits the transaction.
    pub(crate) commits: bool,
}

/// The result of [`LocalEffects::call`].
pub(crate) struct LocalCall {
    /// Has a fault instead of an acknowledgement if the transaction can't be committed.
    pub(crate) report: CallReport,
    /// The messages that a host would publish.
    pub(crate) published: Vec<AddressedMessage>,
    /// The messages that a host would drop, because the answer isn't `ack`.
    pub(crate) dropped: Vec<AddressedMessage>,
    /// `None` without a database.
    pub(crate) transaction: Option<TransactionStatus>,
    /// The handler tried to run a statement, but has no database.
    pub(crate) needs_database: bool,
}

impl LocalCall {
    pub(crate) fn is_ack(&self) -> bool {
        is_ack(&self.report)
    }
}

/// What the user is told about the transaction.
#[derive(Clone, Copy, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TransactionStatus {
    Committed,
    RolledBack,
    /// The connection failed during the commit, or the commit was late.
    Unknown,
    /// The handler has ended its own transactions.
    Manual,
}

impl LocalEffects {
    /// Calls the handler and ends its transaction, but publishes nothing. Fails if no transaction
    /// can begin.
    pub(crate) async fn call(
        &self,
        version: &dyn Version,
        mut invocation: Invocation,
    ) -> Result<LocalCall> {
        let outbox = self.new_outbox(&invocation.message).map(Arc::new);
        let transaction = match &self.database {
            Some(database) => Some(database.begin().await?),
            None => None,
        };
        let effects = CallEffects { transaction, outbox };

        let missing = Arc::new(MissingDatabase::default());
        invocation.effects = effects.for_sandbox(invocation.effects.span.take());
        invocation.effects.transaction.get_or_insert(missing.clone());
        let started = Instant::now();
        let mut report = version.call(invocation).await;

        let mut transaction = None;
        if let Some(open) = effects.transaction {
            let end = open.end(&mut report, started.elapsed(), Bytes::new(), None).await;
            let status = self.report_end(end, &mut report);
            let is_manual = self.database.as_ref().is_some_and(LocalDatabase::is_manual);
            transaction = Some(if is_manual { TransactionStatus::Manual } else { status });
        }
        let messages = effects.outbox.map(|outbox| outbox.take()).unwrap_or_default();
        let (published, dropped) =
            if is_ack(&report) { (messages, Vec::new()) } else { (Vec::new(), messages) };
        Ok(LocalCall {
            report,
            published,
            dropped,
            transaction,
            needs_database: missing.was_used(),
        })
    }

    /// `None` if no destination is granted, so that the handler gets the same error as on a host.
    fn new_outbox(&self, incoming: &Arc<Message>) -> Option<CallOutbox> {
        let Some(destinations) = &self.destinations else {
            return Some(CallOutbox::for_any_destination(incoming.clone()));
        };

        // Each committed call counts, so the next stage must not take its messages for repeats.
        let identity =
            if self.commits { format!("{:?}", SystemTime::now()) } else { incoming.id.clone() };
        (!destinations.is_empty())
            .then(|| CallOutbox::new(incoming.clone(), "invoke", &identity, destinations.clone()))
    }

    /// A host would repeat a call whose commit is interrupted. Here, that is a fault.
    fn report_end(&self, end: TransactionEnd, report: &mut CallReport) -> TransactionStatus {
        let interruption = match end {
            TransactionEnd::Committed if self.commits => return TransactionStatus::Committed,
            TransactionEnd::Interrupted(interruption) if is_ack(report) => interruption,
            _ => return TransactionStatus::RolledBack,
        };

        let (why, status) = match interruption {
            Interruption::Outage(why) if self.commits => (why, TransactionStatus::Unknown),
            Interruption::Conflict(why) | Interruption::Outage(why) | Interruption::Disk(why) => {
                (why, TransactionStatus::RolledBack)
            }
        };
        let detail = format!("the transaction can't be committed: {why}");
        report.result = Err(Fault::new(FaultKind::Error, detail));
        status
    }
}

fn is_ack(report: &CallReport) -> bool {
    matches!(report.result, Ok(Outcome::Ack))
}
