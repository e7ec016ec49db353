//! The database transaction of one handler call. By default, the host begins it before the call,
//! and commits it if the handler acks. With *manual* transactions, the handler begins and ends its
//! own transactions on the call's connection (ADR 74).
//!
//! An *interruption* is a failure that isn't the handler's fault, such as a deadlock or an outage,
//! so calling the handler again may help.

use std::iter::repeat;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::ports::{
    BoxFuture, CallMemory, CommitError, Interruption, LockWait, QueryResult, Queryable, SqlError,
    Statement, Transaction, TransactionMode, TransactionStatus,
};
use tokio_util::sync::CancellationToken;

use crate::locks::LockWatcher;
use crate::marks::{self, MarkRow};
use crate::marks_table::MAX_MESSAGES_BYTES;
use crate::pool::PooledConnection;
use crate::reply::{Reply, ServerError, WireError};
use crate::statement::{
    self, CHARACTER_NOT_IN_REPERTOIRE, INVALID_TRANSACTION_TERMINATION, Kind,
    PROGRAM_LIMIT_EXCEEDED,
};

const CONNECTION_FAILURE: &str = "08006";
const IN_FAILED_TRANSACTION: &str = "25P02";
const ENDED: &str = "the transaction has ended, or one of its statements was abandoned";
const CLOSED: &str = "the connection to the database was closed; only the next call gets a new one";
const LEFT_OPEN: &str =
    "the handler left it open, so its changes were rolled back; commit before the handler returns";
const COMMIT_AFTER_FAILURE: &str =
    "the transaction was rolled back, because one of its statements failed";

pub(crate) struct PostgresTransaction {
    mode: TransactionMode,
    /// The rows that record the call's messages as handled, one for each message. Empty unless the
    /// subscription deduplicates.
    marks: Vec<MarkRow>,
    state: Mutex<TransactionState>,
    /// Lets one statement run at a time.
    running: tokio::sync::Mutex<()>,
    rolled_back: CancellationToken,
}

#[derive(Default)]
struct TransactionState {
    /// The call's connection. `None` after the transaction has ended, and while a statement runs.
    /// The statement's future owns the connection, and drops it when cancelled.
    pooled: Option<PooledConnection>,
    /// Whether the connection was lost during a manual transaction that the handler hasn't ended
    /// yet. The status is then `Failed`. If it were `Idle`, the handler's database driver would
    /// skip its commit, and the handler would never see an error.
    is_transaction_lost: bool,
    interruption: Option<Interruption>,
    lock_wait: Option<LockWait>,
    /// The error that has failed the transaction.
    failure: Option<String>,
}

impl Queryable for PostgresTransaction {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        Box::pin(async move {
            let result = self.rolled_back.run_until_cancelled(self.run(&statement)).await;
            result.unwrap_or_else(|| Err(ended()))
        })
    }

    fn query_counted(
        &self,
        statement: Statement,
        memory: Arc<dyn CallMemory>,
    ) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        if let Some(pooled) = &mut self.state.lock().pooled {
            pooled.backend.wire.memory = Some(Arc::downgrade(&memory));
        }
        self.query(statement)
    }

    fn status(&self) -> TransactionStatus {
        if !self.is_manual() {
            return TransactionStatus::PerCall;
        }

        let state = self.state.lock();
        match &state.pooled {
            Some(pooled) => pooled.backend.wire.status,
            None if state.is_transaction_lost => TransactionStatus::Failed,
            None => TransactionStatus::Idle,
        }
    }
}

impl Transaction for PostgresTransaction {
    fn interruption(&self) -> Option<Interruption> {
        self.state.lock().interruption.clone()
    }

    fn lock_wait(&self) -> Option<LockWait> {
        self.state.lock().lock_wait
    }

    fn commit(&self, messages: Vec<Bytes>) -> BoxFuture<'_, Result<(), CommitError>> {
        Box::pin(async move {
            // A statement that is still running has taken the connection, so the commit then fails
            // instead of waiting for it.
            let pooled = self.state.lock().pooled.take();
            self.rolled_back.cancel();

            // With manual transactions, a handler may catch the error of an outage and still ack.
            // Some of its work may then be missing, so fail the call anyway.
            if self.is_manual() && self.interruption().is_some() {
                drop(pooled);
                return Err(self.why_failed());
            }
            let Some(pooled) = pooled else {
                return Err(self.why_failed());
            };
            match pooled.backend.wire.status {
                TransactionStatus::Open => {
                    LockWatcher::new(&pooled).run(self.commit_open(pooled, &messages), |_| {}).await
                }
                TransactionStatus::Idle if self.is_manual() => Ok(()),
                _ => Err(self.why_failed()),
            }
        })
    }

    fn roll_back(&self) {
        self.rolled_back.cancel();
        self.state.lock().pooled = None;
    }
}

impl PostgresTransaction {
    pub(crate) fn new(pooled: PooledConnection, marks: Vec<MarkRow>) -> Self {
        Self {
            mode: pooled.pool.grant.transactions,
            marks,
            state: Mutex::new(TransactionState {
                pooled: Some(pooled),
                ..TransactionState::default()
            }),
            running: tokio::sync::Mutex::default(),
            rolled_back: CancellationToken::new(),
        }
    }

    fn is_manual(&self) -> bool {
        self.mode == TransactionMode::Manual
    }

    async fn run(&self, statement: &Statement) -> Result<QueryResult, Box<SqlError>> {
        let kind = statement::classify(statement, self.mode)?;
        let _running = self.running.lock().await;
        let pooled = self.state.lock().pooled.take();
        let Some(mut pooled) = pooled else { return self.answer_without_connection(kind) };
        let stays_open = pooled.backend.wire.status != TransactionStatus::Idle
            && !matches!(kind, Kind::Commit | Kind::Rollback);

        let record_wait = |wait| self.state.lock().lock_wait = wait;
        let watcher = LockWatcher::new(&pooled);
        let query = watcher.run(pooled.query(statement, kind, self.mode), record_wait);
        let (mut reply, was_cached) = match query.await {
            Ok(answer) => answer,
            Err(error) => {
                self.state.lock().is_transaction_lost = stays_open;
                return Err(self.abandon(&pooled, &error));
            }
        };
        if pooled.backend.wire.status == TransactionStatus::Idle && !self.is_manual() {
            pooled.discard();
            let message = "the statement ended the transaction, which a handler must not do";
            return Err(self.fail(SqlError::new(INVALID_TRANSACTION_TERMINATION, message), None));
        }

        let result = match reply.error.take() {
            Some(error) => {
                let is_stale = was_cached && !reply.was_bound && handle_stale(&mut pooled, &error);
                let failure = error.without_values();
                let interruption = if is_stale {
                    Some(Interruption::Conflict(format!("the schema changed: {failure}")))
                } else if self.is_manual() && error.is_conflict() {
                    None // repeating the call would also repeat what it has committed
                } else {
                    to_interruption(&pooled, &error)
                };
                // `IN_FAILED_TRANSACTION` only says that an earlier statement failed, so keep that
                // statement's error.
                if error.error.code != IN_FAILED_TRANSACTION {
                    self.record_failure(failure, interruption);
                }
                Err(error.error)
            }
            // The server answers `COMMIT` in a failed transaction with `ROLLBACK`, and no error.
            None if kind == Kind::Commit && reply.tag == "ROLLBACK" => {
                Err(Box::new(SqlError::new(IN_FAILED_TRANSACTION, COMMIT_AFTER_FAILURE)))
            }
            None => to_result(&reply),
        };

        let mut state = self.state.lock();
        if !self.rolled_back.is_cancelled() {
            state.pooled = Some(pooled);
        }
        result
    }

    fn answer_without_connection(&self, kind: Kind) -> Result<QueryResult, Box<SqlError>> {
        if !self.is_manual() {
            return Err(ended());
        }
        if matches!(kind, Kind::Commit | Kind::Rollback) {
            self.state.lock().is_transaction_lost = false;
        }

        // The server rolled back when the connection closed, so report success. Another error would
        // hide the one that the handler is dealing with.
        if kind == Kind::Rollback {
            return Ok(QueryResult { command: "ROLLBACK".to_owned(), ..QueryResult::default() });
        }
        Err(Box::new(SqlError::new(CONNECTION_FAILURE, CLOSED)))
    }

    async fn commit_open(
        &self,
        mut pooled: PooledConnection,
        messages: &[Bytes],
    ) -> Result<(), CommitError> {
        let all_messages = messages.iter().map(|it| &**it).chain(repeat(&[][..]));
        let mut changed = Vec::from_iter(self.marks.iter().zip(all_messages));
        changed.retain(|(mark, messages)| !messages.is_empty() || mark.needs_renewal());

        let reply = match pooled.marks.clone() {
            _ if changed.iter().any(|(_, messages)| messages.len() > MAX_MESSAGES_BYTES) => {
                let text = "the outgoing messages need more than 32 MiB in the table of marks";
                return Err(CommitError::Refused(text.to_owned()));
            }
            Some(statements) if !changed.is_empty() => {
                statements.commit(&mut pooled, &changed).await
            }
            // The handler has left a transaction open. That is fine if it changed no rows: drivers
            // begin a transaction even to read, and many programs never end it. We commit it,
            // because a rollback would drop any `NOTIFY` in it.
            _ if self.is_manual() => match pooled.has_changes().await {
                Ok(true) => return Err(CommitError::Refused(LEFT_OPEN.to_owned())),
                Ok(false) => pooled.commit().await,
                Err(error) => Err(error),
            },
            _ => pooled.commit().await,
        };

        match reply {
            Ok(reply) if reply.tag == "COMMIT" => {
                if let Some(mark) = self.marks.first() {
                    marks::schedule_purge(&pooled.pool, mark);
                }
                Ok(())
            }
            Ok(_) => Err(self.why_failed()),
            Err(WireError::Refused(error)) if self.is_manual() && error.is_conflict() => {
                Err(CommitError::Refused(error.without_values()))
            }
            Err(WireError::Refused(error)) => Err(match to_interruption(&pooled, &error) {
                Some(interruption) => CommitError::Interrupted(interruption),
                None => CommitError::Refused(error.without_values()),
            }),
            Err(error) => Err(CommitError::Interrupted(outage(&pooled, &error))),
        }
    }

    /// Records that the connection can't be used any more.
    fn abandon(&self, pooled: &PooledConnection, error: &WireError) -> Box<SqlError> {
        if matches!(error, WireError::TooLarge) {
            let result = match self.mode {
                TransactionMode::PerCall => "the transaction was rolled back",
                TransactionMode::Manual => "the connection was closed",
            };
            let message = format!("{error}, so {result}; select less");
            return self.fail(SqlError::new(PROGRAM_LIMIT_EXCEEDED, message), None);
        }
        // The handler's settings, such as `statement_timeout`, can fail a statement of the host.
        if let WireError::Refused(error) = error {
            return self.fail(SqlError::new(&error.error.code, error.without_values()), None);
        }
        self.fail(SqlError::new(CONNECTION_FAILURE, error.to_string()), Some(outage(pooled, error)))
    }

    /// Fails the transaction with one of the host's own errors.
    fn fail(&self, error: SqlError, interruption: Option<Interruption>) -> Box<SqlError> {
        self.record_failure(error.to_string(), interruption);
        Box::new(error)
    }

    fn record_failure(&self, failure: String, interruption: Option<Interruption>) {
        let mut state = self.state.lock();
        state.failure = Some(failure);
        if interruption.is_some() {
            state.interruption = interruption;
        }
    }

    fn why_failed(&self) -> CommitError {
        let state = self.state.lock();
        match (&state.interruption, &state.failure) {
            (Some(interruption), _) => CommitError::Interrupted(interruption.clone()),
            (None, Some(failure)) if self.is_manual() => CommitError::Refused(format!(
                "a statement failed, and the handler didn't roll back: {failure}"
            )),
            (None, Some(failure)) => CommitError::Refused(format!(
                "a statement failed, and the handler didn't return to a savepoint: {failure}"
            )),
            (None, None) => CommitError::Refused(ENDED.to_owned()),
        }
    }
}

fn ended() -> Box<SqlError> {
    Box::new(SqlError::new(IN_FAILED_TRANSACTION, ENDED))
}

fn to_result(reply: &Reply) -> Result<QueryResult, Box<SqlError>> {
    reply.to_query_result().map_err(|_| {
        let message = "the result isn't UTF-8; don't change `client_encoding`";
        Box::new(SqlError::new(CHARACTER_NOT_IN_REPERTOIRE, message))
    })
}

/// Returns whether a change of the schema is the likely reason why the server refused a cached
/// statement. A prepared statement's types are fixed, so it may no longer fit. If such a change is
/// even a possible reason, this also invalidates the statement caches of all connections in the
/// pool.
fn handle_stale(pooled: &mut PooledConnection, error: &ServerError) -> bool {
    let code = error.error.code.as_str();
    // The classes are "feature not supported", "invalid statement name" and "syntax error or access
    // rule violation". 42501 is a missing privilege.
    let is_likely = code != "42501" && ["0A", "26", "42"].iter().any(|it| code.starts_with(it));

    // Class 22 means that a value doesn't fit its parameter. Usually the value is just wrong, but
    // the column's type may have changed.
    if is_likely || code.starts_with("22") {
        pooled.pool.cache_generation.fetch_add(1, Ordering::Relaxed);
        pooled.is_modified = true;
    }
    is_likely
}

/// Returns the interruption that the server's error stands for, or `None` if the handler is to
/// blame.
fn to_interruption(pooled: &PooledConnection, error: &ServerError) -> Option<Interruption> {
    if error.is_conflict() {
        return Some(Interruption::Conflict(error.without_values()));
    }

    match error.error.code.as_str() {
        _ if error.was_raised => None,
        // The disk is full, or has an I/O error.
        "53100" | "58030" => {
            pooled.pool.expire_connections();
            Some(Interruption::Disk(format!("{}: {}", pooled.location, error.without_values())))
        }
        // The transaction is read-only, and neither the URL nor the handler asked for that. So the
        // server has probably become a standby in a failover.
        "25006" if !pooled.backend.is_read_only && !pooled.is_modified => {
            Some(outage(pooled, &error.without_values()))
        }
        _ => None,
    }
}

fn outage(pooled: &PooledConnection, error: &impl std::fmt::Display) -> Interruption {
    pooled.pool.expire_connections();
    Interruption::Outage(format!("{}: {error}", pooled.location))
}
