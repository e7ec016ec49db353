//! Lets a handler publish and use SQL in `invoke`, `test` and `dev`.
//!
//! This file does for one call what the pump does on a host, without marks and retries. `database`
//! and `destinations` open what the handler is granted, and `show` presents its messages.

mod database;
mod destinations;
pub(crate) mod sandbox;
pub(crate) mod show;

use std::sync::Arc;
use std::time::SystemTime;

use anyhow::Result;
use pumphouse_contract::ports::{CommitError, Effects, Interruption, Invocation, Outbox, Version};
use pumphouse_contract::{CallReport, Fault, FaultKind, Message, Outcome};
use pumphouse_pump::{AddressedMessage, CallOutbox, NamedSinks, commit_within};

pub(crate) use self::database::{DATABASE_HINT, open_database};
use self::database::{LocalDatabase, MissingDatabase, OpenTransaction};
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
    pub(crate) transaction: Option<TransactionEnd>,
    /// The handler tried to run a statement, but has no database.
    pub(crate) needs_database: bool,
}

impl LocalCall {
    pub(crate) fn is_ack(&self) -> bool {
        is_ack(&self.report)
    }
}

#[derive(Clone, Copy, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TransactionEnd {
    Committed,
    RolledBack,
    /// The connection failed during the commit, or the commit was late.
    Unknown,
}

impl LocalEffects {
    /// Calls the handler and ends its transaction, but publishes nothing. Fails if no transaction
    /// can begin.
    pub(crate) async fn call(
        &self,
        version: &dyn Version,
        invocation: Invocation,
    ) -> Result<LocalCall> {
        let outbox = self.new_outbox(&invocation.message).map(Arc::new);
        let transaction = match &self.database {
            Some(database) => Some(OpenTransaction::begin(database).await?),
            None => None,
        };

        let missing = Arc::new(MissingDatabase::default());
        let effects = Effects {
            outbox: outbox.clone().map(|outbox| outbox as Arc<dyn Outbox>),
            transaction: Some(match &transaction {
                Some(transaction) => transaction.lend(),
                None => missing.clone(),
            }),
            span: invocation.effects.span.clone(),
        };
        let mut report = version.call(Invocation { effects, ..invocation }).await;

        let transaction = match transaction {
            Some(transaction) => Some(self.end(transaction, &mut report).await),
            None => None,
        };
        let messages = outbox.map(|outbox| outbox.take()).unwrap_or_default();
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

    async fn end(&self, transaction: OpenTransaction, report: &mut CallReport) -> TransactionEnd {
        if !is_ack(report) {
            return TransactionEnd::RolledBack;
        }

        let time_left = transaction.time_left();
        let (result, end) = if self.commits {
            (commit_within(time_left, transaction.commit()).await, TransactionEnd::Committed)
        } else {
            let check = transaction.check_and_roll_back();
            (commit_within(time_left, check).await, TransactionEnd::RolledBack)
        };
        let (why, end) = match result {
            Ok(()) => return end,
            Err(CommitError::Interrupted(Interruption::Outage(why))) if self.commits => {
                (why, TransactionEnd::Unknown)
            }
            Err(
                CommitError::Refused(why)
                | CommitError::Interrupted(
                    Interruption::Conflict(why)
                    | Interruption::Outage(why)
                    | Interruption::Disk(why),
                ),
            ) => (why, TransactionEnd::RolledBack),
        };

        let detail = format!("the transaction can't be committed: {why}");
        report.result = Err(Fault::new(FaultKind::Error, detail));
        end
    }
}

fn is_ack(report: &CallReport) -> bool {
    matches!(report.result, Ok(Outcome::Ack))
}
