//! The database of `--database` or `grants.database`, and its transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use bytes::Bytes;
use pumphouse_config::HandlerConfig;
use pumphouse_contract::ports::{
    Begun, BoxFuture, CommitError, Database, DatabaseGrant, DatabaseUnavailable, Interruption,
    LockWait, QueryResult, Queryable, ReadUrl, SqlError, Statement, Transaction, TransactionMode,
};
use pumphouse_pump::OpenTransaction;
use tokio::time::timeout;

use crate::local::sandbox::HANDLER;
use crate::store;

const IN_FAILED_TRANSACTION: &str = "25P02";
const MISPLACED_BEGIN_OR_END: [&str; 2] = ["25001", "2D000"];
const NO_CONNECTION: &str = "08003";

/// The hint for a handler that runs SQL although the command has given it no database.
pub(crate) const DATABASE_HINT: &str = "to give the handler a database here, add `--database URL`";

/// The advice if the URL's role is a superuser, which handlers may not use. A developer's database
/// usually has no other role.
const CREATE_ROLE: &str = "
For a database on your own machine, run these statements, and put `handler:secret@` into the URL:
  CREATE ROLE handler LOGIN PASSWORD 'secret';
  GRANT pg_read_all_data, pg_write_all_data TO handler;";

const CANNOT_ROLL_BACK: &str = "this command can't roll back, because the handler has manual \
    transactions; use `invoke --commit` or `dev`";

/// The database of a local command.
#[derive(Clone)]
pub(crate) struct LocalDatabase {
    pool: Arc<dyn Database>,
    /// The handler's `limits.deadline`.
    deadline: Duration,
    /// Whether an acknowledgement commits the transaction.
    commits: bool,
}

impl LocalDatabase {
    pub(super) fn is_manual(&self) -> bool {
        self.pool.transactions() == TransactionMode::Manual
    }

    /// Also returns the transaction for the command's own statements.
    pub(super) async fn begin(&self) -> Result<(OpenTransaction, Arc<dyn Transaction>)> {
        let transaction: Arc<dyn Transaction> =
            match self.pool.begin(None).await.map_err(explain)? {
                Begun::Open(transaction) if self.commits => transaction,
                Begun::Open(transaction) => Arc::new(DryRun(transaction)),
                Begun::Handled(_) => bail!("the database found a mark, but was given none"),
            };
        Ok((OpenTransaction::new(transaction.clone(), self.deadline, None), transaction))
    }

    /// Runs statements of a test case. `key` is their place in its file.
    pub(super) async fn run(
        &self,
        transaction: &dyn Transaction,
        key: &str,
        statements: &[String],
    ) -> Result<Vec<QueryResult>> {
        let mut results = Vec::new();
        for text in statements {
            let result = timeout(self.deadline, transaction.query(statement(text))).await;
            let result = match result {
                Ok(Err(error)) if MISPLACED_BEGIN_OR_END.contains(&&*error.code) => {
                    Err(anyhow!("a case is one transaction, which is rolled back; remove this"))
                }
                Ok(result) => result.map_err(Into::into),
                Err(_) => Err(anyhow!("no answer in time")),
            };
            results.push(result.with_context(|| format!("`{}` in {key} failed", text.trim()))?);
        }
        Ok(results)
    }

    /// Whether committing this transaction would keep a change, or the handler may have committed.
    pub(super) async fn may_keep_changes(
        &self,
        transaction: &dyn Transaction,
        is_ack: bool,
    ) -> bool {
        if self.is_manual() || !self.commits || !is_ack {
            return self.is_manual();
        }
        let answer = transaction.query(statement("SELECT txid_current_if_assigned()")).await;
        answer.is_ok_and(|answer| answer.rows.iter().flatten().any(Option::is_some))
    }
}

pub(super) async fn has_failed(transaction: &dyn Transaction) -> bool {
    let answer = transaction.query(statement("SELECT 1")).await;
    answer.is_err_and(|error| error.code == IN_FAILED_TRANSACTION)
}

fn statement(text: &str) -> Statement {
    Statement { text: text.to_owned(), parameters: Vec::new() }
}

/// Opens the handler's database. `None` without a URL. Connects immediately, so that a wrong URL or
/// role shows before the first call.
///
/// `commits` says whether the command keeps the handler's changes. If it doesn't, a handler with
/// manual transactions is refused, because its own commits can't be rolled back.
pub(crate) async fn open_database(
    read_url: Option<ReadUrl>,
    handler: Option<&HandlerConfig>,
    deadline: Duration,
    commits: bool,
) -> Result<Option<LocalDatabase>> {
    let Some(read_url) = read_url else { return Ok(None) };
    let granted = handler.and_then(|handler| handler.grants.database.as_ref());
    let transactions = granted.map(|database| database.transactions).unwrap_or_default();
    ensure!(commits || transactions == TransactionMode::PerCall, CANNOT_ROLL_BACK);

    let databases =
        store::databases(None).context("this program was built without the feature `postgres`")?;

    // With one connection, a call waits until the previous transaction has ended.
    let grant = DatabaseGrant {
        handler: HANDLER.into(),
        read_url,
        max_connections: 1,
        allow_store_server: false,
        transactions,
        deadline,
    };
    let pool = databases.open(grant);
    pool.check(false).await.map_err(explain)?;
    Ok(Some(LocalDatabase { pool, deadline, commits }))
}

fn explain(error: DatabaseUnavailable) -> anyhow::Error {
    let (why, advice) = match error {
        DatabaseUnavailable::Superuser(why) => (why, CREATE_ROLE),
        DatabaseUnavailable::Refused(why) | DatabaseUnavailable::Other(why) => (why, ""),
    };
    anyhow!("can't use the database: {why}{advice}")
}

/// Stands in for the transaction if the command has no database. Refuses all statements, and
/// remembers that there was one, so that the command can suggest `--database`. Without this
/// stand-in, the sandbox would suggest `grants.database`, which `test` and `dev` never use.
#[derive(Default)]
pub(super) struct MissingDatabase {
    was_used: AtomicBool,
}

impl MissingDatabase {
    pub(super) fn was_used(&self) -> bool {
        self.was_used.load(Ordering::Relaxed)
    }
}

impl Queryable for MissingDatabase {
    fn query(&self, _: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        self.was_used.store(true, Ordering::Relaxed);
        let error = SqlError::new(NO_CONNECTION, "the handler has no database");
        Box::pin(async { Err(Box::new(error)) })
    }
}

/// A transaction that only pretends to commit. Its `commit` checks the deferred constraints, so it
/// fails if a real commit would. The transaction stays open, and is rolled back when its
/// [`OpenTransaction`] is dropped.
struct DryRun(Arc<dyn Transaction>);

impl Queryable for DryRun {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        self.0.query(statement)
    }
}

impl Transaction for DryRun {
    fn interruption(&self) -> Option<Interruption> {
        self.0.interruption()
    }

    fn lock_wait(&self) -> Option<LockWait> {
        self.0.lock_wait()
    }

    fn commit(&self, messages: Vec<Bytes>) -> BoxFuture<'_, Result<(), CommitError>> {
        let check = statement("SET CONSTRAINTS ALL IMMEDIATE");
        Box::pin(async {
            match self.0.query(check).await {
                Ok(_) => Ok(()),
                // An earlier statement has failed, so PostgreSQL will never commit this
                // transaction. That makes it safe to call the real `commit`, whose error names the
                // earlier failure.
                Err(error) if error.code == IN_FAILED_TRANSACTION => self.0.commit(messages).await,
                Err(error) => Err(CommitError::Refused(error.to_string())),
            }
        })
    }

    fn roll_back(&self) {
        self.0.roll_back();
    }
}
