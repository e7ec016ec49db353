//! The tenants' data of a single host: versions, secrets, tokens, log lines and charts. It is in a
//! separate SQLite file, so that a large upload never delays deduplication.

mod logs;
mod migrations;
mod records;
mod secrets;
mod timeline;
mod tokens;
mod versions;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::StoreResult;
use pumphouse_disk::Schema;
use rusqlite::{Connection, Result, ffi};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::connection::{connect, sqlite_error};
use crate::error::{describe, failure};
use crate::space::has_spare_room;

pub(crate) const FILE: &str = "tenants.db";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Deleted rows are overwritten, and the file shrinks.
const SETTINGS: &str = "
    PRAGMA auto_vacuum = FULL; PRAGMA secure_delete = ON; PRAGMA foreign_keys = ON;
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216;";

pub(crate) const SCHEMA: Schema = Schema {
    application_id: 0,
    first_version: 6,
    migrations: &[migrations::split_values],
    tables: include_str!("schema.sql"),
};

/// Opens its file at the first request, and again after an error.
pub(crate) struct TenantDatabase {
    path: PathBuf,
    connection: Arc<Mutex<Option<Connection>>>,
}

impl TenantDatabase {
    pub(crate) fn new(directory: &Path) -> Self {
        Self { path: directory.join(FILE), connection: Arc::default() }
    }

    /// Like [`run`](Self::run), but fails if the disk is nearly full. Log lines, charts and uploads
    /// use this, to leave the last space for acknowledging messages and removing dead letters.
    fn run_if_room(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<()> + Send + 'static,
    ) -> StoreResult<'_, ()> {
        let path = self.path.clone();
        self.run(move |sql| {
            if !path.parent().is_none_or(has_spare_room) {
                let text = "the disk is nearly full".to_owned();
                return Err(sqlite_error(ffi::SQLITE_FULL, Some(text)));
            }
            request(sql)
        })
    }

    /// Runs one request at a time, on a thread that may block.
    fn run<T: Send + 'static>(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        let answer = async {
            let mut open = self.connection.clone().lock_owned().await;
            let path = self.path.clone();
            let work = move || -> Result<T> {
                let mut connection = match open.take() {
                    Some(connection) => connection,
                    None => connect(&path, SETTINGS, &SCHEMA)?,
                };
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
