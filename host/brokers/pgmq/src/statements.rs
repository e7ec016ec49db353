//! Prepares frequent statements, because planning one can cost more than running it.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::Instant;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Error, Row, Statement};

/// How long prepared statements are reused. This is short, because the server keeps a statement's
/// plan while the table grows. A plan that was made for an empty table may read a whole index,
/// which is slow once there is a backlog.
const MAX_AGE: Duration = Duration::from_secs(1);

/// Bounds the server's memory for a connection.
const MAX_PREPARED: usize = 32;

/// A parameter with its type. Giving the types saves the round trip in which the client would ask
/// the server for them.
pub(crate) type Parameter<'a> = (&'a (dyn ToSql + Sync), Type);

/// Whether the server should keep a statement's plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Planning {
    Cached,
    EachTime,
}

/// The prepared statements of one connection, by their text.
pub(crate) struct StatementCache {
    prepared: HashMap<String, Statement>,
    created_at: Instant,
}

impl StatementCache {
    pub(crate) fn new() -> Self {
        Self { prepared: HashMap::new(), created_at: Instant::now() }
    }

    /// Runs a statement, and may also prepare it for later calls. Both requests are sent when the
    /// future is first polled. So the caller can pipeline: it can send its `COMMIT` right behind
    /// them, without waiting for their answers.
    pub(crate) async fn query(
        &mut self,
        client: &Client,
        sql: &str,
        parameters: &[Parameter<'_>],
    ) -> Result<Vec<Row>, Error> {
        if self.created_at.elapsed() > MAX_AGE {
            *self = Self::new();
        }

        if let Some(statement) = self.prepared.get(sql) {
            let values = Vec::from_iter(parameters.iter().map(|(value, _)| *value));
            return client.query(statement, &values).await;
        }
        if self.prepared.len() >= MAX_PREPARED {
            return client.query_typed(sql, parameters).await;
        }

        // Prepare the statement for later calls, but run it unprepared this time. Waiting for the
        // prepared one would cost a round trip.
        let types = Vec::from_iter(parameters.iter().map(|(_, kind)| kind.clone()));
        let (statement, rows) =
            join(client.prepare_typed(sql, &types), client.query_typed(sql, parameters)).await;
        self.prepared.insert(sql.to_owned(), statement?);
        rows
    }
}
