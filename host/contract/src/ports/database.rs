//! A handler's database: one transaction for each call, unless the handler runs its own.
//!
//! Values are in PostgreSQL's text format, which can represent every value exactly. The SDK inside
//! the handler converts them, so the host needn't know any SQL types.
//!
//! With `deduplicate`, a transaction also inserts a [`Mark`], which stores the messages that the
//! call publishes. This database is separate from the store.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::error::TextError;
use crate::future::BoxFuture;
use crate::outcome::{Fault, FaultKind};
use crate::scopes::Scopes;
use crate::store::IdHash;

/// Reads a database's URL, or says why it can't. May block. The error never contains the URL, which
/// may have a password.
pub type ReadUrl = Arc<dyn Fn() -> Result<String, TextError> + Send + Sync>;

/// `grants.database.transactions`: who begins and ends transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TransactionMode {
    /// The host. Each call is one transaction (T-1).
    #[default]
    PerCall,
    /// The handler. Its commits stay even if the call fails afterwards (T-8).
    Manual,
}

/// The state of the transaction, as the SQL driver inside a handler sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionStatus {
    /// The host begins and ends the transaction. The other three values occur only if the handler
    /// does that itself (`TransactionMode::Manual`).
    PerCall,
    /// No transaction is open, or the connection is gone.
    Idle,
    /// The handler has begun one.
    Open,
    /// The handler has begun one, and a statement in it has failed.
    Failed,
}

/// `grants.database` of one handler.
#[derive(Clone)]
pub struct DatabaseGrant {
    /// The handler, as `tenant/name`.
    pub handler: String,
    /// Called for each new connection, so the password can change while the host runs.
    pub read_url: ReadUrl,
    /// The maximum number of connections that this host opens to the database.
    pub max_connections: usize,
    /// Whether the database may be on the same server as the host's store. That is risky, because a
    /// handler's statements can bring the server down.
    pub allow_store_server: bool,
    /// Who begins and ends transactions.
    pub transactions: TransactionMode,
    /// The handler's `limits.deadline`. The server is told to end a transaction that is idle for
    /// much longer, so that a frozen host can't keep its locks.
    pub deadline: Duration,
}

/// Opens the databases of handlers.
pub trait Databases: Send + Sync {
    /// Creates a pool of connections. Doesn't connect yet.
    fn open(&self, grant: DatabaseGrant) -> Arc<dyn Database>;

    /// Waits a few seconds at most, until the transactions of all pools have ended on their
    /// servers. The host must call this method after the last call of a handler has ended.
    /// Otherwise, a statement that ignores its cancellation may keep running on its server.
    fn close(&self) -> BoxFuture<'_, ()>;

    /// The servers of the host's store, if it has any. The host refuses handlers' TCP connections
    /// to them, even with `grants.tcp`.
    fn store_servers(&self) -> Option<Arc<dyn StoreServers>> {
        None
    }
}

/// Finds the servers of the host's store. Its URL can change while the host runs.
pub trait StoreServers: fmt::Debug + Send + Sync {
    /// The name or address of each server, and its port. Fails if the URL can't be read.
    fn list(&self) -> BoxFuture<'_, Result<Vec<(String, u16)>, TextError>>;
}

/// Why no transaction can begin: the server is unreachable, it refuses the connection, or the host
/// won't let a handler use this database role. The text says what to do, and never contains the
/// password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseUnavailable {
    /// The host refuses the role, because it is a superuser.
    #[error("{0}")]
    Superuser(String),
    /// The host refuses the role or its server for another reason.
    #[error("{0}")]
    Refused(String),
    /// Any other reason.
    #[error("{0}")]
    Other(String),
}

/// The row that records that a message was handled (S-5).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    /// `tenant/subscription/handler`.
    pub scope: Arc<str>,
    /// The deduplication key, which the message shares with its duplicates. The sender may choose
    /// it, so it can be any text of any length.
    pub key: String,
    /// The hash of the message's id. A redriven dead letter uses the id of its original.
    pub id: IdHash,
    /// How long the mark makes the host skip other messages with the same key. A redelivery of the
    /// message that wrote the mark is skipped even after that time, for as long as the row exists.
    /// Each delivery that finds the row keeps it for at least another `ttl`.
    pub ttl: Duration,
}

/// A mark that an earlier transaction has committed. The handler can write to the table of marks,
/// so don't trust it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredMark {
    /// The hash of the id of the message that wrote the mark.
    pub id: IdHash,
    /// The encoded messages that the handler published in the call that wrote the mark.
    pub messages: Bytes,
}

/// The result of [`Database::begin`].
pub enum Begun {
    /// The handler can be called.
    Open(Arc<dyn Transaction>),
    /// The message has a mark, or a duplicate has one that hasn't expired.
    Handled(StoredMark),
}

/// The result of [`Database::begin_batch`].
pub struct BegunBatch {
    /// The open transaction. It has inserted the new marks, in the order in which they were given.
    pub transaction: Arc<dyn Transaction>,
    /// For each given mark, whether it was inserted.
    pub is_new: Vec<bool>,
}

/// The database of one handler.
pub trait Database: Send + Sync {
    /// Waits for a free connection, and begins a transaction. Inserts the mark, if there is one;
    /// that waits for other transactions with the same mark. Both waits can be long. Cancel-safe.
    ///
    /// With manual transactions, it begins none, and only gives the call a connection. It then
    /// fails if it gets a mark.
    ///
    /// # Errors
    /// The database is unavailable. Nothing was changed.
    fn begin(&self, mark: Option<Mark>) -> BoxFuture<'_, Result<Begun, DatabaseUnavailable>>;

    /// Like [`Self::begin`], for several messages, whose marks have different keys. Skips a mark if
    /// the table already has one with that key, even an expired one. The caller must then take that
    /// mark's message out of the batch, and call `begin` for it. `begin` decides whether the
    /// existing mark applies to the message.
    ///
    /// # Errors
    /// The database is unavailable. Nothing was changed.
    fn begin_batch(
        &self,
        marks: Vec<Mark>,
    ) -> BoxFuture<'_, Result<BegunBatch, DatabaseUnavailable>>;

    /// Checks that a transaction could begin, with a mark if `needs_marks` is set.
    ///
    /// # Errors
    /// The database is unavailable.
    fn check(&self, needs_marks: bool) -> BoxFuture<'_, Result<(), DatabaseUnavailable>>;

    /// The records of its marks' scopes. With `None`, the host's store keeps them.
    fn scopes(&self) -> Option<&dyn Scopes> {
        None
    }

    /// Who begins and ends transactions.
    fn transactions(&self) -> TransactionMode {
        TransactionMode::PerCall
    }

    /// Returns a statement that has outlived its call and that the host can't end, if there is one.
    /// No transaction begins while it runs.
    fn runaway_statement(&self) -> Option<RunawayStatement> {
        None
    }

    /// If one of this database's transactions has been blocked by a lock in the last few seconds,
    /// returns who holds that lock. Short waits are ignored.
    fn lock_wait(&self) -> Option<LockWait> {
        None
    }
}

/// The part of a [`Transaction`] that a handler may use.
pub trait Queryable: Send + Sync {
    /// Runs one of the handler's statements. If the future is dropped, the transaction can't be
    /// committed.
    ///
    /// # Errors
    /// The server or the host refused the statement, its result is too large, or the transaction
    /// has ended.
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>>;

    /// Like [`Self::query`], and adds the result's size to `memory` while the rows arrive.
    fn query_counted(
        &self,
        statement: Statement,
        _memory: Arc<dyn super::CallMemory>,
    ) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        self.query(statement)
    }

    /// The status after the last statement.
    fn status(&self) -> TransactionStatus {
        TransactionStatus::PerCall
    }
}

/// The transaction of one call. The sandbox runs the handler's statements in it, and the host
/// commits it or rolls it back after the call. Dropping it is the same as
/// [`roll_back`](Self::roll_back).
///
/// With manual transactions, it stands for the call's connection. `commit` then only checks that
/// the handler has left no changes uncommitted, and `roll_back` undoes only uncommitted changes.
pub trait Transaction: Queryable {
    /// The conflict or outage that has hit this transaction, if any. The call may then have failed
    /// through no fault of the handler.
    fn interruption(&self) -> Option<Interruption>;

    /// If this transaction's statement has waited long for a lock, returns who holds that lock. The
    /// statement may still be running, or its call may have given up on it.
    fn lock_wait(&self) -> Option<LockWait> {
        None
    }

    /// Stores outgoing messages in the transaction's marks, and commits. `messages` has one entry
    /// for each mark, in order. If the future is dropped, the transaction may have been committed.
    ///
    /// # Errors
    /// The transaction wasn't committed, or the host can't know whether it was.
    fn commit(&self, messages: Vec<Bytes>) -> BoxFuture<'_, Result<(), CommitError>>;

    /// Cancels a running statement and rolls back, in the background. Does nothing after a commit.
    fn roll_back(&self);
}

/// A statement waits for a lock of another transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LockWait {
    /// The id of the server's process that holds the lock.
    pub holder: u32,
}

impl fmt::Display for LockWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { holder } = self;
        write!(f, "waited for a lock held by database process {holder}; see `pg_stat_activity`")
    }
}

/// A statement keeps running after its call, although the host has tried to terminate it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunawayStatement {
    /// The id of the server's process that runs it.
    pub process: u32,
}

impl fmt::Display for RunawayStatement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { process } = self;
        write!(
            f,
            "a statement has outlived its call, and the host can't end it; run `SELECT \
             pg_terminate_backend({process})`, and check that the handler's role can log in"
        )
    }
}

/// Why a transaction failed, if calling the handler again may help. The texts are for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Interruption {
    /// The server found a deadlock or a serialization failure.
    Conflict(String),
    /// The connection was lost, or the server is read-only. During a commit, this means that the
    /// transaction may have been committed.
    Outage(String),
    /// The server's disk is full or broken. [`Database::check`] may pass nevertheless.
    Disk(String),
}

impl Interruption {
    /// The fault of a call that this has ended. It is the host's, because the handler isn't to blame.
    #[must_use]
    pub fn to_fault(&self) -> Fault {
        let (Self::Conflict(why) | Self::Outage(why) | Self::Disk(why)) = self;
        Fault::new(FaultKind::Host, format!("the transaction was interrupted: {why}"))
    }
}

/// Why a commit failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommitError {
    /// Calling the handler again may help.
    Interrupted(Interruption),
    /// The handler is to blame: it ignored a failed statement, or violated a deferred constraint.
    /// Nothing was committed.
    Refused(String),
}

/// One SQL statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The text, with `$1`, `$2` and so on for the parameters.
    pub text: String,
    /// The parameters, in order.
    pub parameters: Vec<Parameter>,
}

impl Statement {
    /// The size of its text and its values, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let values = self.parameters.iter().filter_map(|parameter| parameter.value.as_ref());
        self.text.len() + values.map(String::len).sum::<usize>()
    }
}

/// A parameter of a statement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parameter {
    /// The OID of its type. With 0, the server infers the type. With 705 (`unknown`), the server
    /// infers it too, but the host first decodes the value from hexadecimal to bytes. So `\x7b7d`
    /// arrives as `{}`, even in a `text` or `jsonb` column.
    pub type_oid: u32,
    /// `None` for `NULL`.
    pub value: Option<String>,
}

/// The result of a statement.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct QueryResult {
    /// Empty if the statement is of a kind that returns no rows.
    pub columns: Vec<Column>,
    /// Each row has one value for each column. `None` is `NULL`.
    pub rows: Vec<Vec<Option<String>>>,
    /// The first word of the server's command tag, such as `SELECT` or `UPDATE`.
    pub command: String,
    /// The number of rows that the statement returned or changed.
    pub row_count: u64,
}

/// A column of a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// The OID of its type.
    pub type_oid: u32,
}

/// Why a statement failed. The fields are those of PostgreSQL's errors.
#[derive(Debug, Clone, PartialEq, Eq, Default, thiserror::Error, Serialize, Deserialize)]
#[error("{message} (SQLSTATE {code})")]
pub struct SqlError {
    /// The SQLSTATE, such as `23505`. The host's own refusals have the nearest standard code.
    pub code: String,
    /// What went wrong.
    pub message: String,
    /// More about it.
    pub detail: Option<String>,
    /// What to do about it.
    pub hint: Option<String>,
    /// The name of the violated constraint.
    pub constraint: Option<String>,
}

impl SqlError {
    /// An error with only a code and a message.
    #[must_use]
    pub fn new(code: &str, message: impl Into<String>) -> Self {
        Self { code: code.to_owned(), message: message.into(), ..Self::default() }
    }
}
