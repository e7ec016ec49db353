//! The pool of connections to PostgreSQL, which runs each statement in a separate transaction.
//!
//! The URL may lead to a pooler such as PgBouncer, which can give each transaction another session
//! of the server. So settings last only for one transaction, and statements are prepared only on
//! direct connections.

use std::time::Duration;

use futures_util::future::join3;
use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::ports::ReadUrl;
use pumphouse_postgres::advice::describe;
use pumphouse_postgres::login::{LoginError, Session, log_in};
use pumphouse_postgres::url::MAX_CONNECTION_AGE;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::FromSql;
use tokio_postgres::{Row, SimpleQueryMessage};

use crate::pooler::is_direct;
use crate::statements::{Parameter, Planning, StatementCache};

pub(crate) const MAX_CONNECTIONS: usize = 12;

/// A failed statement. Its `status` is unused, because callers only need the kind of the error.
pub(crate) type CallError = pumphouse_broker_common::CallError<()>;

struct PooledSession {
    session: Session,
    logged_in_at: Instant,
    /// The prepared statements. `None` behind a pooler, where the name of a prepared statement
    /// could refer to another client's statement.
    statements: Option<StatementCache>,
}

pub(crate) struct Pool {
    pub(crate) read_url: ReadUrl,
    permits: Semaphore,
    idle: Mutex<Vec<PooledSession>>,
}

impl Pool {
    pub(crate) fn new(read_url: ReadUrl) -> Self {
        Self { read_url, permits: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::default() }
    }

    /// Runs a statement in its own transaction, with one round trip. `timeout` sets the server's
    /// limit, but doesn't end the wait: the caller must drop the future after that time, which
    /// closes the connection.
    pub(crate) async fn query(
        &self,
        sql: &str,
        planning: Planning,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        let _permit = self.permits.acquire().await;
        if let Some(idle) = self.take_idle() {
            if let Some(rows) = self.query_primary(idle, sql, planning, parameters, timeout).await?
            {
                return Ok(rows);
            }
            // The server is read-only, as after a failover. All other open connections lead to that
            // former primary too.
            self.close_idle();
        }

        // Rare paths are boxed so they don't enlarge every call's future.
        let pooled = Box::pin(self.connect(timeout)).await?;
        let rows = self.query_primary(pooled, sql, planning, parameters, timeout).await?;
        rows.ok_or_else(|| CallError::unavailable("the database is read-only"))
    }

    async fn connect(&self, timeout: Duration) -> Result<PooledSession, CallError> {
        let session = log_in(self.read_url.clone(), timeout).await.map_err(login_error)?;
        let is_direct = is_direct(&session.client).await.map_err(call_error)?;
        let statements = is_direct.then(StatementCache::new);
        Ok(PooledSession { session, logged_in_at: Instant::now(), statements })
    }

    /// Runs a statement on one connection. Returns `None` if the server is read-only. The statement
    /// has then changed nothing.
    async fn query_primary(
        &self,
        mut pooled: PooledSession,
        sql: &str,
        planning: Planning,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Option<Vec<Row>>, CallError> {
        // The server's timeout is shorter than ours, so that statements that we have abandoned
        // don't pile up there.
        let limit = (timeout * 4 / 5).as_millis().to_string();
        let mut begin = include_str!("sql/begin.sql").replace("{limit}", &limit);

        let client = &pooled.session.client;
        let statements = match planning {
            Planning::Cached => pooled.statements.as_mut(),
            Planning::EachTime => None,
        };
        if statements.is_some() {
            // Make the server reuse one plan. By default, it plans a prepared statement again if it
            // expects a cheaper plan for the actual parameters.
            begin.push_str("; SET LOCAL plan_cache_mode = force_generic_plan");
        }
        let query = async {
            match statements {
                Some(statements) => statements.query(client, sql, parameters).await,
                None => client.query_typed(sql, parameters).await,
            }
        };
        let (begun, rows, committed) =
            join3(client.simple_query(&begin), query, client.batch_execute("COMMIT")).await;

        if begun.map_err(call_error)?.iter().any(says_read_only) {
            return Ok(None);
        }
        if committed.is_ok() {
            self.idle.lock().push(pooled);
        }
        rows.and_then(|rows| committed.map(|()| Some(rows))).map_err(call_error)
    }

    /// Closes the connections that aren't in use. Call it when a connection has stopped answering:
    /// the others may be dead too, and trying each would cost a timeout.
    pub(crate) fn close_idle(&self) {
        self.idle.lock().clear();
    }

    fn take_idle(&self) -> Option<PooledSession> {
        let mut idle = self.idle.lock();
        idle.retain(|PooledSession { session, logged_in_at, .. }| {
            !session.client.is_closed() && logged_in_at.elapsed() < MAX_CONNECTION_AGE
        });
        idle.pop()
    }
}

/// Reads the result of `begin.sql`.
fn says_read_only(message: &SimpleQueryMessage) -> bool {
    let SimpleQueryMessage::Row(row) = message else { return false };
    matches!(row.try_get("read_only"), Ok(Some("on")))
}

/// Reads a column. Fails if somebody has changed its type.
pub(crate) fn column<'a, T: FromSql<'a>>(row: &'a Row, name: &str) -> Result<T, CallError> {
    row.try_get(name).map_err(call_error)
}

fn login_error(error: LoginError) -> CallError {
    let kind = if error.is_denied { ErrorKind::Denied } else { ErrorKind::Unavailable };
    // Name the configuration's key. The host may keep its store on the same server with the same
    // role, and those errors would look the same.
    CallError::new(kind, format!("pgmq.url: {}", error.text))
}

fn call_error(error: tokio_postgres::Error) -> CallError {
    let kind = match error.code() {
        Some(&SqlState::UNDEFINED_TABLE) => ErrorKind::Missing,
        Some(&SqlState::LOCK_NOT_AVAILABLE) => ErrorKind::Throttled,
        Some(&SqlState::INSUFFICIENT_PRIVILEGE) => ErrorKind::Denied,
        // The error classes for invalid data (22), a violated constraint (23) and an exceeded limit
        // (54). In each case, one message is to blame.
        Some(state) if matches!(state.code().get(..2), Some("22" | "23" | "54")) => {
            ErrorKind::Refused
        }
        _ => ErrorKind::Unavailable,
    };
    CallError::new(kind, describe(&error))
}
