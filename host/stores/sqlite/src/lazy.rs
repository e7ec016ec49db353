//! A SQLite file that is opened at its first request, and again after an error.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::StoreResult;
use pumphouse_disk::Schema;
use rusqlite::{Connection, Result};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::connection::connect;
use crate::error::{describe, failure};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Deleted rows are overwritten, and the file shrinks.
const SETTINGS: &str = "
    PRAGMA auto_vacuum = FULL; PRAGMA secure_delete = ON; PRAGMA foreign_keys = ON;
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216;";

/// More than any file has, so that no statement is compiled twice.
const MAX_CACHED_STATEMENTS: usize = 128;

pub(crate) struct LazyDatabase {
    /// Empty for a temporary file.
    pub(crate) path: PathBuf,
    schema: &'static Schema,
    connection: Arc<Mutex<Option<Connection>>>,
}

impl LazyDatabase {
    pub(crate) fn new(path: PathBuf, schema: &'static Schema) -> Self {
        Self { path, schema, connection: Arc::default() }
    }

    /// Runs one request at a time, on a thread that may block.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        let answer = async {
            let mut open = self.connection.clone().lock_owned().await;
            let (path, schema) = (self.path.clone(), self.schema);
            let work = move || -> Result<T> {
                let mut connection = match open.take() {
                    Some(connection) => connection,
                    None => connect(&path, SETTINGS, schema)?,
                };
                connection.set_prepared_statement_cache_capacity(MAX_CACHED_STATEMENTS);
                let answer = request(&mut connection)?;
                *open = Some(connection);
                Ok(answer)
            };
            spawn_blocking(work).await
        };

        Box::pin(async move {
            let text = match timeout(REQUEST_TIMEOUT, answer).await {
                Ok(Ok(Ok(answer))) => return Ok(answer),
                Ok(Ok(Err(error))) => describe(&error),
                Ok(Err(error)) => error.to_string(),
                Err(_) => format!("no answer within {} s", REQUEST_TIMEOUT.as_secs()),
            };
            Err(failure(&self.path, text))
        })
    }
}
