//! What tenants store through the admin API. It has a separate file, so that a large upload never
//! delays deduplication.

mod logs;
mod timeline;
mod tokens;
mod values;
mod versions;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::{StoreError, StoreResult};
use rusqlite::{Connection, Error, Result, ffi};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::database::describe;
use crate::space::has_spare_room;

pub(crate) const FILE: &str = "tenants.db";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Deleted rows are overwritten, and the file shrinks.
const SETTINGS: &str = "
    PRAGMA auto_vacuum = FULL; PRAGMA secure_delete = ON; PRAGMA foreign_keys = ON;
    PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216;";

/// The n-th migration leads to schema version n. Add new ones at the end, and never change old
/// ones.
const MIGRATIONS: &[&str] = &[
    include_str!("1_tokens.sql"),
    include_str!("2_versions.sql"),
    include_str!("3_values.sql"),
    include_str!("4_logs.sql"),
    include_str!("5_timeline.sql"),
    include_str!("6_token_expiry.sql"),
];

/// Opens its file at the first request, and again after an error.
pub(crate) struct TenantDatabase {
    path: PathBuf,
    connection: Arc<Mutex<Option<Connection>>>,
}

impl TenantDatabase {
    pub(crate) fn new(directory: &Path) -> Self {
        Self { path: directory.join(FILE), connection: Arc::default() }
    }

    /// Like [`run`](Self::run), for log lines, charts and uploads. They fail on a nearly full disk,
    /// because settling messages and removing dead letters need its last space.
    fn run_if_room(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<()> + Send + 'static,
    ) -> StoreResult<'_, ()> {
        let path = self.path.clone();
        self.run(move |sql| {
            if !path.parent().is_none_or(has_spare_room) {
                let text = "the disk is nearly full".to_owned();
                return Err(Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_FULL), Some(text)));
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
                let mut connection = open.take().map_or_else(|| connect(&path), Ok)?;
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
            Err(StoreError { location: self.path.display().to_string(), text })
        })
    }
}

fn connect(path: &Path) -> Result<Connection> {
    let mut connection = Connection::open(path)?;
    connection.execute_batch(SETTINGS)?;

    let found: u32 = connection.query_row("PRAGMA user_version", [], |row| row.get(0))?;
    if found as usize > MIGRATIONS.len() {
        let text = "a newer version wrote the file; upgrade pumphouse";
        return Err(Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_ERROR), Some(text.into())));
    }

    for (version, migration) in (1..).zip(MIGRATIONS).filter(|(version, _)| *version > found) {
        let transaction = connection.transaction()?;
        transaction.execute_batch(migration)?;
        transaction.pragma_update(None, "user_version", version)?;
        transaction.commit()?;
    }
    Ok(connection)
}
