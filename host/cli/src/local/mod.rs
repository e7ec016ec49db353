//! Calls a handler on the user's machine, for `invoke`, `test` and `dev`.
//!
//! Commits and publishes with the same code as a host, but without a host's deduplication and
//! retries. `sandbox` loads the handler, `database` and `destinations` open what it is granted, and
//! `show` presents the messages that it publishes.

mod database;
mod destinations;
pub(crate) mod sandbox;
pub(crate) mod show;

use std::sync::Arc;
use std::time::{Instant, SystemTime};

use anyhow::{Context, Result};
use pumphouse_contract::batch::partial_transaction;
use pumphouse_contract::ports::{Batch, Interruption, Invocation, QueryResult, Version};
use pumphouse_contract::{BatchReport, CallReport, Fault, FaultKind, Outcome};
use pumphouse_pump::{AddressedMessage, CallEffects, CallOutbox, NamedSinks, TransactionEnd};

pub(crate) use self::database::{DATABASE_HINT, open_database};
use self::database::{LocalDatabase, MissingDatabase};
pub(crate) use self::destinations::{connect, publish, unconnected};

/// The destinations and the database that the calls of a local command may use.
#[derive(Clone)]
pub(crate) struct LocalEffects {
    /// The destinations that the handler may publish to. `None` allows any name.
    pub(crate) destinations: Option<Arc<NamedSinks>>,
    pub(crate) database: Option<LocalDatabase>,
    /// Whether an acknowledgement commits the transaction.
    pub(crate) commits: bool,
}

/// SQL that runs in the call's transaction.
#[derive(Default)]
pub(crate) struct Statements {
    pub(crate) before: Vec<String>,
    /// Runs only if the handler has acknowledged all messages.
    pub(crate) after: Vec<String>,
}

/// What a call has done.
pub(crate) struct LocalBatch {
    pub(crate) report: BatchReport,
    /// Each message's part of it.
    pub(crate) calls: Vec<LocalCall>,
    /// The results of [`Statements::after`].
    pub(crate) results: Vec<QueryResult>,
    /// Whether its fault only says that the handler hasn't acknowledged every message (B-4).
    pub(crate) is_partial: bool,
    pub(crate) has_changed_database: bool,
}

/// What a call has done with one message.
pub(crate) struct LocalCall {
    /// The call's result. An ack is replaced by a fault if the transaction can't be committed.
    pub(crate) report: CallReport,
    /// The messages that a host would publish.
    pub(crate) published: Vec<AddressedMessage>,
    /// The messages that a host would drop, because the answer isn't `ack`.
    pub(crate) dropped: Vec<AddressedMessage>,
    /// How the transaction ended. `None` without a database.
    pub(crate) transaction: Option<TransactionStatus>,
    /// The handler tried to run a statement, but has no database.
    pub(crate) needs_database: bool,
}

impl LocalCall {
    pub(crate) fn is_ack(&self) -> bool {
        self.report.result == Ok(Outcome::Ack)
    }
}

/// How a call's transaction ended, as shown to the user.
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
        invocation: Invocation,
    ) -> Result<LocalCall> {
        let mut batch = self.call_batch(version, invocation.into(), &Statements::default()).await?;
        batch.calls.pop().context("the call has no result")
    }

    /// Like `call`, for several messages in one call. Also fails if one of the statements does.
    pub(crate) async fn call_batch(
        &self,
        version: &dyn Version,
        mut batch: Batch,
        statements: &Statements,
    ) -> Result<LocalBatch> {
        let outboxes = batch.iter().filter_map(|it| self.new_outbox(it).map(Arc::new)).collect();
        let (mut effects, mut sql) = (CallEffects { transaction: None, outboxes }, None);
        if let Some(database) = &self.database {
            let (open, transaction) = database.begin().await?;
            database.run(&*transaction, "database.prepare", &statements.before).await?;
            (effects.transaction, sql) = (Some(Box::new(open)), Some((database, transaction)));
        }

        let (size, span) = (batch.size(), batch.first().effects.span.clone());
        effects.lend_to(&mut batch, span.as_ref());
        let missing = Arc::new(MissingDatabase::default());
        for invocation in batch.iter_mut() {
            invocation.effects.transaction.get_or_insert(missing.clone());
        }
        let started = Instant::now();
        let mut report = version.call_batch(batch).await;

        let (partial, is_ack) = (partial_transaction(report.outcomes()), report.has_only_acks());
        let (mut results, mut has_changed_database) = (Vec::new(), false);
        if let Some((database, transaction)) = sql {
            // After a failed statement, the commit fails with a better error than a query would.
            if is_ack && !statements.after.is_empty() && !database::has_failed(&*transaction).await
            {
                results = database.run(&*transaction, "database.expect", &statements.after).await?;
            }
            has_changed_database = database.may_keep_changes(&*transaction, is_ack).await;
        }

        let mut transaction = None;
        if let Some(open) = effects.transaction {
            let end = open.end(&mut report, started.elapsed(), Vec::new(), None).await;
            let status = self.report_end(end, &mut report);
            let is_manual = self.database.as_ref().is_some_and(LocalDatabase::is_manual);
            transaction = Some(if is_manual { TransactionStatus::Manual } else { status });
        }

        let mut outboxes = effects.outboxes.iter();
        let part = |report: CallReport| {
            let messages = outboxes.next().map(|outbox| outbox.take()).unwrap_or_default();
            let is_ack = report.result == Ok(Outcome::Ack);
            let (published, dropped) =
                if is_ack { (messages, Vec::new()) } else { (Vec::new(), messages) };
            LocalCall {
                report,
                published,
                dropped,
                transaction,
                needs_database: missing.was_used(),
            }
        };
        let calls = report.clone().split(size).into_iter().map(part).collect();
        let is_partial = report.result == Err(partial);
        Ok(LocalBatch { report, calls, results, is_partial, has_changed_database })
    }

    /// Creates the outbox, which collects the messages that the handler publishes for one incoming
    /// message. `None` if no destination is granted, so that the handler gets the same error as on
    /// a host.
    fn new_outbox(&self, Invocation { message, effects, .. }: &Invocation) -> Option<CallOutbox> {
        let outbox = match &self.destinations {
            None => CallOutbox::for_any_destination(message.clone()),
            Some(destinations) if destinations.is_empty() => return None,
            Some(destinations) => {
                // Each outgoing message gets an idempotency key that derives from `identity`. A
                // user who runs `--commit` twice with the same message wants its effects twice. So
                // use the time then, or the receivers would skip the second run's outgoing messages
                // as duplicates.
                let identity = if self.commits {
                    format!("{:?}", SystemTime::now())
                } else {
                    message.id.clone()
                };
                CallOutbox::new(message.clone(), "invoke", &identity, destinations.clone())
            }
        };
        if let Some(span) = &effects.span {
            outbox.set_trace(span.context());
        }
        Some(outbox)
    }

    /// Says how the transaction ended. If a conflict or a failure of the database interrupted the
    /// commit, also turns the call's result into a fault. A host would repeat such a call, but
    /// local commands don't retry.
    fn report_end(&self, end: TransactionEnd, report: &mut BatchReport) -> TransactionStatus {
        let interruption = match end {
            TransactionEnd::Committed if self.commits => return TransactionStatus::Committed,
            TransactionEnd::Interrupted(interruption) if report.has_ack() => interruption,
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
