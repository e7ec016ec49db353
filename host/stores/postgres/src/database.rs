//! Runs single statements on a pool of connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool::managed::{Object, Pool, PoolError};
use pumphouse_contract::Timestamp;
use pumphouse_contract::store::StoreError;
use tokio::time::timeout;
use tokio_postgres::Row as RawRow;
use tokio_postgres::types::FromSql;

use crate::advice::describe;
use crate::connect::{Connector, PoolManager};
use crate::parameter::Parameter;

pub(crate) type Result<T> = std::result::Result<T, StoreError>;

/// The time limit of most requests.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The size of the pool `prepared`. Two batches can run concurrently, such as one that takes locks
/// and one that updates them.
const MAX_PREPARED_CONNECTIONS: usize = 2;

pub(crate) struct Database {
    pool: Pool<PoolManager>,
    /// A second pool, for the statements that run for each message. Planning those takes longer
    /// than running a small batch, so these connections plan each statement only once.
    prepared: Pool<PoolManager>,
    has_failed: Arc<AtomicBool>,
}

impl Database {
    /// Creates the pools, which open connections only when they are needed. `timeout` applies
    /// separately to the wait for a connection and to the statement.
    pub(crate) fn new(connector: Connector, max_connections: usize, timeout: Duration) -> Self {
        let manager =
            |keeps_plans| PoolManager { connector: connector.clone(), timeout, keeps_plans };
        Self {
            pool: new_pool(manager(false), max_connections),
            prepared: new_pool(manager(true), MAX_PREPARED_CONNECTIONS),
            has_failed: Arc::default(),
        }
    }

    /// Shares the failure flag of `other`, so that a failure here also shows in its `has_failed`.
    pub(crate) fn reporting_to(self, other: &Self) -> Self {
        Self { has_failed: other.has_failed.clone(), ..self }
    }

    /// Runs a statement in its own transaction, with one round trip. PostgreSQL plans it each time.
    pub(crate) async fn query(
        &self,
        sql: &str,
        parameters: &[Parameter<'_>],
    ) -> Result<Vec<Row<'_>>> {
        let connection = self.connection(&self.pool).await?;

        let parameters = Vec::from_iter(parameters.iter().map(|it| it.with_type()));
        let rows = self.wait(connection.session.client.query_typed(sql, &parameters)).await;
        rows.inspect_err(|_| self.close_connections(connection))
    }

    /// Like [`query`](Self::query), but each connection plans the statement only once. Write the
    /// statement so that only one plan is possible: its table may grow a lot after the plan is
    /// made.
    pub(crate) async fn query_prepared(
        &self,
        sql: &'static str,
        parameters: &[Parameter<'_>],
    ) -> Result<Vec<Row<'_>>> {
        let mut connection = self.connection(&self.prepared).await?;

        let rows = self.wait(connection.query_prepared(sql, parameters)).await;
        rows.inspect_err(|_| self.close_connections(connection))
    }

    /// Runs a statement that returns exactly one row.
    pub(crate) async fn query_one(
        &self,
        sql: &str,
        parameters: &[Parameter<'_>],
    ) -> Result<Row<'_>> {
        let row = self.query(sql, parameters).await?.pop();
        row.ok_or_else(|| self.failure("a statement returned no row"))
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

    pub(crate) fn failure(&self, text: impl ToString) -> StoreError {
        self.has_failed.store(true, Ordering::Relaxed);
        StoreError { location: self.connector().location.to_string(), text: text.to_string() }
    }

    async fn connection(&self, pool: &Pool<PoolManager>) -> Result<Object<PoolManager>> {
        match timeout(self.time_limit(), pool.get()).await {
            Ok(Ok(connection)) => Ok(connection),
            Ok(Err(PoolError::Backend(text))) => Err(self.failure(text)),
            Ok(Err(error)) => Err(self.failure(error)),
            Err(_) => Err(self.timed_out()),
        }
    }

    async fn wait(
        &self,
        statement: impl Future<Output = std::result::Result<Vec<RawRow>, tokio_postgres::Error>>,
    ) -> Result<Vec<Row<'_>>> {
        let answer = timeout(self.time_limit(), statement).await.map_err(|_| self.timed_out())?;
        let rows = answer.map_err(|error| self.failure(describe(&error)))?;
        Ok(rows.into_iter().map(|raw| Row { raw, database: self }).collect())
    }

    /// Closes the connection that has failed, and all idle ones. After a failover, they may all
    /// lead to a dead or read-only server.
    fn close_connections(&self, failed: Object<PoolManager>) {
        drop(Object::take(failed));
        self.pool.retain(|_, _| false);
        self.prepared.retain(|_, _| false);
    }

    fn time_limit(&self) -> Duration {
        self.pool.manager().timeout
    }

    fn timed_out(&self) -> StoreError {
        self.failure(format!("no answer within {} s", self.time_limit().as_secs()))
    }
}

/// One row of a result. A column that can't be read counts as a failure of its database.
pub(crate) struct Row<'a> {
    raw: RawRow,
    database: &'a Database,
}

impl Row<'_> {
    /// Reads a column. Fails if somebody has changed its type.
    pub(crate) fn get<'r, T: FromSql<'r>>(&'r self, column: &str) -> Result<T> {
        self.raw.try_get(column).map_err(|error| self.database.failure(describe(&error)))
    }

    /// Reads a `bigint` that is never negative.
    pub(crate) fn unsigned(&self, column: &str) -> Result<u64> {
        self.get::<i64>(column).map(i64::unsigned_abs)
    }

    pub(crate) fn time(&self, column: &str) -> Result<Timestamp> {
        self.unsigned(column).map(Timestamp)
    }
}

#[expect(clippy::expect_used, reason = "only a pool with its own timeouts can fail")]
fn new_pool(manager: PoolManager, max_connections: usize) -> Pool<PoolManager> {
    Pool::builder(manager).max_size(max_connections).build().expect("the pool has no timeouts")
}
