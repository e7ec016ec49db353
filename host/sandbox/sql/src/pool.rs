//! The pool of one handler's database connections.
//!
//! Each connection that isn't idle holds a permit, even while it is being closed. A new connection
//! is opened only if none is idle. So the pool never has more than `max_connections` on the server.

use std::collections::HashSet;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use parking_lot::Mutex;
use pumphouse_contract::ports::{DatabaseGrant, DatabaseUnavailable, LockWait, RunawayStatement};
use pumphouse_postgres::url::MAX_CONNECTION_AGE;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::backend::Backend;
use crate::connection::DatabaseConnection;
use crate::login_backoff::LoginBackoff;
use crate::roles::{RoleGuard, Roles};

/// The state that all pools of a host share, including pools that a reload of the configuration has
/// replaced.
pub(crate) struct Shared {
    pub(crate) roles: Roles,
    /// Lets a stopping host wait until each connection is idle or its process on the server has
    /// exited.
    pub(crate) in_use: TaskTracker,
    /// The statements that the host has failed to stop so far, each with its handler's name.
    pub(crate) runaway_statements: Mutex<Vec<(String, RunawayStatement)>>,
}

pub(crate) struct Pool {
    pub(crate) grant: DatabaseGrant,
    /// Increases when prepared statements may no longer fit the schema.
    pub(crate) cache_generation: AtomicU64,
    /// The scopes for which `marks::schedule_purge` has already scheduled the removal of old marks.
    pub(crate) scheduled_purges: Mutex<HashSet<Arc<str>>>,
    shared: Arc<Shared>,
    /// Reserves the role for this handler, even while no connection is open.
    role: Mutex<Option<Arc<RoleGuard>>>,
    permits: Arc<Semaphore>,
    idle: Mutex<Vec<DatabaseConnection>>,
    /// Connections from before this time aren't used again.
    last_outage: Mutex<Option<Instant>>,
    /// Tells the waiting calls that the server is unavailable, so they don't each wait for a
    /// timeout.
    failures: watch::Sender<DatabaseUnavailable>,
    /// Guards the one connection that may exist in addition to `max_connections`. It terminates a
    /// statement, or asks about locks.
    pub(crate) extra_connection: tokio::sync::Mutex<()>,
    pub(crate) lock_waits: LockWaits,
    login_backoff: Arc<LoginBackoff>,
    /// Whether a connection has found or created the table of marks.
    pub(crate) has_used_marks: AtomicBool,
}

/// What a pool knows about waits for locks.
#[derive(Default)]
pub(crate) struct LockWaits {
    /// The server's last list of waits. All slow statements share it.
    pub(crate) answer: tokio::sync::Mutex<Option<(Instant, String)>>,
    /// When a statement was last seen waiting for a lock, and that wait.
    pub(crate) last: Mutex<Option<(Instant, LockWait)>>,
}

impl Pool {
    pub(crate) fn new(grant: DatabaseGrant, shared: Arc<Shared>) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(grant.max_connections.min(Semaphore::MAX_PERMITS))),
            grant,
            cache_generation: AtomicU64::new(0),
            scheduled_purges: Mutex::default(),
            shared,
            role: Mutex::default(),
            idle: Mutex::default(),
            last_outage: Mutex::default(),
            failures: watch::Sender::new(DatabaseUnavailable::Other(String::new())),
            extra_connection: tokio::sync::Mutex::default(),
            lock_waits: LockWaits::default(),
            login_backoff: Arc::default(),
            has_used_marks: AtomicBool::new(false),
        }
    }

    /// Waits for a connection.
    pub(crate) async fn acquire(self: &Arc<Self>) -> Result<PooledConnection, DatabaseUnavailable> {
        loop {
            let permit = self.wait_for_permit().await?;
            let idle = self.idle.lock().pop();
            let is_new = idle.is_none();
            let connection = match idle {
                Some(connection) => connection,
                None => Box::pin(self.connect()).await?,
            };

            let is_expired = !is_new && self.is_expired(&connection);
            let parts = Some((Box::new(connection), permit, self.shared.in_use.token()));
            let (pool, runtime) = (self.clone(), Handle::current());
            let pooled =
                PooledConnection { parts, pool, runtime, is_new, is_discarded: is_expired };
            if !is_expired {
                return Ok(pooled);
            }
        }
    }

    /// Stops reusing the connections that are open now. After a failover, they may all lead to a
    /// dead or read-only server.
    pub(crate) fn expire_connections(&self) {
        *self.last_outage.lock() = Some(Instant::now());
    }

    /// Fails the calls that wait for a connection.
    pub(crate) fn report_outage(&self, error: DatabaseUnavailable) -> DatabaseUnavailable {
        self.failures.send_replace(error.clone());
        error
    }

    pub(crate) fn runaway_statement(&self) -> Option<RunawayStatement> {
        let statements = self.shared.runaway_statements.lock();
        let own = statements.iter().find(|(handler, _)| *handler == self.grant.handler);
        own.map(|(_, statement)| *statement)
    }

    /// Ends a connection's process on the server, however long that takes. If the first attempts
    /// fail, its statement counts as a *runaway*. The handler then gets no connections until the
    /// statement has ended, and so can't start more such statements.
    async fn stop(&self, mut backend: Backend) {
        if backend.try_stop(&self.extra_connection).await {
            return;
        }

        let statement = RunawayStatement { process: backend.process };
        let (handler, problem) = (&self.grant.handler, statement.to_string());
        tracing::error!(handler, problem, "runaway statement");
        let entry = (handler.clone(), statement);
        self.shared.runaway_statements.lock().push(entry.clone());
        self.report_outage(DatabaseUnavailable::Other(problem));

        backend.retry_until_stopped(&self.extra_connection).await;
        self.shared.runaway_statements.lock().retain(|other| *other != entry);
        tracing::info!(handler, process = statement.process, "runaway statement ended");
    }

    async fn wait_for_permit(&self) -> Result<OwnedSemaphorePermit, DatabaseUnavailable> {
        let mut failures = self.failures.subscribe();
        if let Some(statement) = self.runaway_statement() {
            return Err(DatabaseUnavailable::Other(statement.to_string()));
        }

        tokio::select! {
            biased;
            permit = self.permits.clone().acquire_owned() => {
                permit.map_err(|it| DatabaseUnavailable::Other(it.to_string()))
            }
            _ = failures.changed() => Err(self.failures.borrow().clone()),
        }
    }

    async fn connect(&self) -> Result<DatabaseConnection, DatabaseUnavailable> {
        let connection =
            DatabaseConnection::open(&self.grant, &self.shared.roles, &self.login_backoff).await;
        let connection = connection.map_err(|error| self.report_outage(error))?;
        *self.role.lock() = Some(connection.role.clone());
        Ok(connection)
    }

    /// Whether a connection is too old, or from before an outage. The age is limited because the
    /// host checks the role's privileges only when it connects, and they may have changed.
    fn is_expired(&self, connection: &DatabaseConnection) -> bool {
        connection.opened_at.elapsed() > MAX_CONNECTION_AGE
            || self.last_outage.lock().is_some_and(|outage| connection.opened_at <= outage)
    }
}

/// A connection in use. Dropping it rolls back, and returns it to the pool in the background.
pub(crate) struct PooledConnection {
    parts: Option<(Box<DatabaseConnection>, OwnedSemaphorePermit, TaskTrackerToken)>,
    pub(crate) pool: Arc<Pool>,
    /// Runs the cleanup in `drop`. The sandbox may drop the connection on a thread outside the
    /// runtime.
    runtime: Handle,
    /// The connection was opened for this use.
    pub(crate) is_new: bool,
    is_discarded: bool,
}

impl PooledConnection {
    /// Closes the connection.
    pub(crate) fn discard(mut self) {
        self.is_discarded = true;
    }
}

impl Drop for PooledConnection {
    fn drop(&mut self) {
        let Some((mut connection, permit, in_use)) = self.parts.take() else { return };
        let (pool, is_discarded) = (self.pool.clone(), self.is_discarded);

        self.runtime.spawn(async move {
            if !is_discarded && connection.reset().await {
                pool.idle.lock().push(*connection);
            } else {
                Box::pin(pool.stop(connection.backend)).await;
            }
            drop((permit, in_use));
        });
    }
}

#[expect(clippy::expect_used, reason = "only `drop` takes the connection")]
impl Deref for PooledConnection {
    type Target = DatabaseConnection;

    fn deref(&self) -> &DatabaseConnection {
        &self.parts.as_ref().expect("only `drop` takes the connection").0
    }
}

#[expect(clippy::expect_used, reason = "only `drop` takes the connection")]
impl DerefMut for PooledConnection {
    fn deref_mut(&mut self) -> &mut DatabaseConnection {
        &mut self.parts.as_mut().expect("only `drop` takes the connection").0
    }
}
