//! Runs statements. A session keeps no state between them, so a pooler may switch servers.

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
use tokio_postgres::types::{FromSql, ToSql, Type};
use tokio_postgres::{Row, SimpleQueryMessage};

pub(crate) const MAX_CONNECTIONS: usize = 12;

/// The kind of an error says all that callers need, so there is no status.
pub(crate) type CallError = pumphouse_broker_common::CallError<()>;

/// A statement needs only one round trip if the client says the types of its parameters.
pub(crate) type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

pub(crate) struct Pool {
    pub(crate) read_url: ReadUrl,
    permits: Semaphore,
    /// Each with the time of its login.
    idle: Mutex<Vec<(Session, Instant)>>,
}

impl Pool {
    pub(crate) fn new(read_url: ReadUrl) -> Self {
        Self { read_url, permits: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::default() }
    }

    /// Runs a statement in its own transaction, with one round trip. The caller must drop the call
    /// after `timeout`, which closes its connection.
    pub(crate) async fn query(
        &self,
        sql: &str,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        let _permit = self.permits.acquire().await;
        if let Some(idle) = self.take_idle() {
            if let Some(rows) = self.query_primary(idle, sql, parameters, timeout).await? {
                return Ok(rows);
            }
            // After a failover, all open connections lead to the former primary.
            self.close_idle();
        }

        // Rare paths are boxed so they don't enlarge every call's future.
        let session = Box::pin(log_in(self.read_url.clone(), timeout)).await;
        let connection = (session.map_err(login_error)?, Instant::now());
        let rows = self.query_primary(connection, sql, parameters, timeout).await?;
        rows.ok_or_else(|| CallError::unavailable("the database is read-only"))
    }

    /// Returns `None` if the server is read-only. The statement has then changed nothing.
    async fn query_primary(
        &self,
        (session, logged_in_at): (Session, Instant),
        sql: &str,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Option<Vec<Row>>, CallError> {
        // The server gives up first, so that abandoned statements don't pile up.
        let limit = (timeout * 4 / 5).as_millis().to_string();
        let begin = include_str!("sql/begin.sql").replace("{limit}", &limit);
        let (begun, rows, committed) = join3(
            session.client.simple_query(&begin),
            session.client.query_typed(sql, parameters),
            session.client.batch_execute("COMMIT"),
        )
        .await;

        if begun.map_err(call_error)?.iter().any(says_read_only) {
            return Ok(None);
        }
        if committed.is_ok() {
            self.idle.lock().push((session, logged_in_at));
        }
        rows.and_then(|rows| committed.map(|()| Some(rows))).map_err(call_error)
    }

    /// Closes the connections that aren't in use. If one has fallen silent, the others may have
    /// too, and each would use up a timeout.
    pub(crate) fn close_idle(&self) {
        self.idle.lock().clear();
    }

    fn take_idle(&self) -> Option<(Session, Instant)> {
        let mut idle = self.idle.lock();
        idle.retain(|(session, logged_in_at)| {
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
    // The store may have the same server and role.
    CallError::new(kind, format!("pgmq.url: {}", error.text))
}

fn call_error(error: tokio_postgres::Error) -> CallError {
    let kind = match error.code() {
        Some(&SqlState::UNDEFINED_TABLE) => ErrorKind::Missing,
        Some(&SqlState::LOCK_NOT_AVAILABLE) => ErrorKind::Throttled,
        Some(&SqlState::INSUFFICIENT_PRIVILEGE) => ErrorKind::Denied,
        // Invalid data, a constraint that somebody has added, or a limit. All blame one message.
        Some(state) if matches!(state.code().get(..2), Some("22" | "23" | "54")) => {
            ErrorKind::Refused
        }
        _ => ErrorKind::Unavailable,
    };
    CallError::new(kind, describe(&error))
}
