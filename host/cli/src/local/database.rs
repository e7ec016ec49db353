//! The database of `--database` or `grants.database`, and its transactions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use bytes::Bytes;
use pumphouse_contract::ports::{
    Begun, BoxFuture, CommitError, Database, DatabaseGrant, DatabaseUnavailable, QueryResult,
    Queryable, ReadUrl, SqlError, Statement, Transaction,
};

use crate::local::sandbox::HANDLER;
use crate::store;

const IN_FAILED_TRANSACTION: &str = "25P02";
const NO_CONNECTION: &str = "08003";

/// What to do if a handler uses SQL, and the command has no database.
pub(crate) const DATABASE_HINT: &str = "to give the handler a database here, add `--database URL`";

/// A developer's database usually has only a superuser.
const CREATE_ROLE: &str = "
For a database on your own machine, run these statements, and put `handler:secret@` into the URL:
  CREATE ROLE handler LOGIN PASSWORD 'secret';
  GRANT pg_read_all_data, pg_write_all_data TO handler;";

/// The database of a local command.
#[derive(Clone)]
pub(crate) struct LocalDatabase {
    pool: Arc<dyn Database>,
    /// The handler's `limits.deadline`.
    deadline: Duration,
}

/// Connects, so that a wrong URL or role shows before the first call.
pub(crate) async fn open_database(read_url: ReadUrl, deadline: Duration) -> Result<LocalDatabase> {
    let databases =
        store::databases(None).context("this program was built without the feature `postgres`")?;

    // With one connection, a call waits until the previous transaction has ended.
    let grant = DatabaseGrant {
        handler: HANDLER.into(),
        read_url,
        max_connections: 1,
        allow_store_server: false,
        deadline,
    };
    let pool = databases.open(grant);
    pool.check(false).await.map_err(explain)?;
    Ok(LocalDatabase { pool, deadline })
}

fn explain(error: DatabaseUnavailable) -> anyhow::Error {
    let (why, advice) = match error {
        DatabaseUnavailable::Superuser(why) => (why, CREATE_ROLE),
        DatabaseUnavailable::Other(why) => (why, ""),
    };
    anyhow!("can't use the database: {why}{advice}")
}

/// Refuses all statements, and remembers that there was one. Without a transaction, the sandbox
/// would advise `grants.database`, which `test` and `dev` never use.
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

/// Dropping it rolls back, even if the sandbox still has its reference.
pub(super) struct OpenTransaction {
    transaction: Arc<dyn Transaction>,
    deadline: Instant,
}

impl OpenTransaction {
    pub(super) async fn begin(database: &LocalDatabase) -> Result<Self> {
        match database.pool.begin(None).await.map_err(explain)? {
            Begun::Open(transaction) => {
                Ok(Self { transaction, deadline: Instant::now() + database.deadline })
            }
            Begun::Handled(_) => Err(anyhow!("the database found a mark, but was given none")),
        }
    }

    pub(super) fn lend(&self) -> Arc<dyn Transaction> {
        self.transaction.clone()
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    pub(super) async fn commit(self) -> Result<(), CommitError> {
        self.transaction.commit(Bytes::new()).await
    }

    /// Fails as a commit would.
    pub(super) async fn check_and_roll_back(self) -> Result<(), CommitError> {
        let check = Statement { text: "SET CONSTRAINTS ALL IMMEDIATE".into(), parameters: vec![] };
        match self.transaction.query(check).await {
            Ok(_) => Ok(()),
            // A failed transaction can't be committed, and the refusal names the original error.
            Err(error) if error.code == IN_FAILED_TRANSACTION => self.commit().await,
            Err(error) => Err(CommitError::Refused(error.to_string())),
        }
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        self.transaction.roll_back();
    }
}
