//! Runs single statements on a pool of connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool::managed::{Object, Pool, PoolError};
use pumphouse_contract::store::StateError;
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::types::{FromSqlOwned, ToSql, Type};

use crate::connect::{Connector, PoolManager, describe};

pub(crate) type Result<T> = std::result::Result<T, StateError>;

/// A value for `$1`, `$2` and so on, with its type.
pub(crate) type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

pub(crate) struct Database {
    pool: Pool<PoolManager>,
    has_failed: Arc<AtomicBool>,
}

impl Database {
    /// Opens connections only when they are needed. `timeout` limits the wait for one, and then
    /// the statement.
    pub(crate) fn new(connector: Connector, max_connections: usize, timeout: Duration) -> Self {
        let pool = Pool::builder(PoolManager { connector, timeout }).max_size(max_connections);
        #[expect(clippy::expect_used, reason = "only a pool with its own timeouts can fail")]
        let pool = pool.build().expect("the pool has no timeouts");
        Self { pool, has_failed: Arc::default() }
    }

    /// Lets the failures of this pool count as those of `other`.
    pub(crate) fn reporting_to(self, other: &Self) -> Self {
        Self { has_failed: other.has_failed.clone(), ..self }
    }

    /// Runs a statement in its own transaction, with one round trip.
    ///
    /// Statements aren't prepared. PostgreSQL would keep the plan that it chose for a nearly empty
    /// table, and scan the whole table for each message until it analyzes it again.
    pub(crate) async fn query(&self, sql: &str, parameters: &[Parameter<'_>]) -> Result<Vec<Row>> {
        let limit = self.pool.manager().timeout;
        let connection = match timeout(limit, self.pool.get()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(PoolError::Backend(text))) => return Err(self.failure(text)),
            Ok(Err(error)) => return Err(self.failure(error.to_string())),
            Err(_) => return Err(self.timed_out()),
        };

        let error = match timeout(limit, connection.client.query_typed(sql, parameters)).await {
            Ok(Ok(rows)) => return Ok(rows),
            Ok(Err(error)) => self.failure(describe(&error)),
            Err(_) => self.timed_out(),
        };

        // After a failover, all open connections may lead to a dead or read-only server.
        drop(Object::take(connection));
        self.pool.retain(|_, _| false);
        Err(error)
    }

    /// Runs a statement that returns exactly one row.
    pub(crate) async fn query_one(&self, sql: &str, parameters: &[Parameter<'_>]) -> Result<Row> {
        let row = self.query(sql, parameters).await?.pop();
        row.ok_or_else(|| self.failure("a statement returned no row".to_owned()))
    }

    /// Reads a column. Fails if somebody has changed its type.
    pub(crate) fn get<T: FromSqlOwned>(&self, row: &Row, column: &str) -> Result<T> {
        row.try_get(column).map_err(|error| self.failure(describe(&error)))
    }

    pub(crate) fn connector(&self) -> &Connector {
        &self.pool.manager().connector
    }

    /// Whether a statement has failed since the last [`clear_failure`](Self::clear_failure).
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    pub(crate) fn clear_failure(&self) {
        self.has_failed.store(false, Ordering::Relaxed);
    }

    pub(crate) fn failure(&self, text: String) -> StateError {
        self.has_failed.store(true, Ordering::Relaxed);
        StateError { location: self.connector().location.to_string(), text }
    }

    fn timed_out(&self) -> StateError {
        self.failure(format!("no answer within {} s", self.pool.manager().timeout.as_secs()))
    }
}
