//! Opens `state.db`, which records the messages that were handled. Checks that Pumphouse wrote the
//! file, and warns if it was deleted or replaced since it was last opened.
//!
//! To detect that, the database has a *generation*: a number that increases each time it is opened.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use pumphouse_disk::{OpenFiles, Schema};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, TransactionBehavior, ffi};

use crate::connection::{sqlite_error, truncate_log};
use crate::error::StoreOpenError;

/// The name of the database file in the state directory.
pub const DATABASE_FILE: &str = "state.db";

/// A file next to the database with a copy of its generation: see [`is_expected_database`].
const GENERATION_FILE: &str = "state.opening";

/// How far the database's generation may be ahead of the copy in [`GENERATION_FILE`]. Opening the
/// database increments its generation first, and updates the copy afterwards. So the copy falls
/// behind by one each time that the host fails or crashes in between.
const MAX_GENERATION_GAP: i64 = 1000;

/// The application id is "PUMP" in ASCII.
pub(crate) const SCHEMA: Schema = Schema {
    application_id: 0x5055_4d50,
    first_version: 4,
    migrations: &[],
    tables: include_str!("schema.sql"),
};

/// How long a statement waits if another program, such as a backup, has locked the database.
const BUSY_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum size in bytes of the write-ahead log's file after a checkpoint.
const MAX_WAL_BYTES: i64 = 16 * 1024 * 1024;

#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) connection: Connection,
    files: OpenFiles,
}

impl Database {
    /// Opens or creates the database. Logs a warning if an earlier database is missing.
    pub(crate) fn open(
        path: &Path,
        mut previous: Option<&mut ClosedDatabase>,
    ) -> Result<Self, StoreOpenError> {
        let open_error = |source| StoreOpenError::Database { path: path.to_owned(), source };
        let mut connection = Connection::open(path).map_err(open_error)?;
        set_checkpoint_on_close(&connection, false).map_err(open_error)?;
        connection.busy_timeout(BUSY_TIMEOUT).map_err(open_error)?;
        if let Some(previous) = &mut previous {
            previous.prepare_reopening(&connection).map_err(open_error)?;
        }

        if let Some(mismatch) = SCHEMA.mismatch(&connection).map_err(open_error)? {
            return Err(StoreOpenError::Schema { path: path.to_owned(), mismatch });
        }
        configure(&connection).map_err(open_error)?;
        SCHEMA.prepare(&mut connection).map_err(open_error)?;
        let generation = increment_generation(&mut connection).map_err(open_error)?;

        // Move the write-ahead log into the database. If an earlier connection failed to sync the
        // log, the log's contents can still be read from the system's cache, but may not be on the
        // disk. A crash could then lose them, together with every commit that was appended after
        // them.
        truncate_log(&connection).map_err(open_error)?;
        set_checkpoint_on_close(&connection, true).map_err(open_error)?;

        let is_expected = is_expected_database(path, generation)?;
        if !is_expected || previous.is_some_and(|previous| previous.files.is_replaced()) {
            tracing::warn!(
                path = %path.display(),
                "store was deleted, emptied or replaced: messages that were handled before may be handled again"
            );
        }

        Ok(Self { connection, files: OpenFiles::at(path) })
    }

    /// Creates a database that SQLite deletes when it's closed.
    pub(crate) fn temporary() -> rusqlite::Result<Self> {
        let mut connection = Connection::open("")?;
        SCHEMA.prepare(&mut connection)?;
        Ok(Self { connection, files: OpenFiles::at(Path::new("")) })
    }

    pub(crate) fn is_temporary(&self) -> bool {
        self.files.path().as_os_str().is_empty()
    }

    pub(crate) fn is_in_place(&self) -> bool {
        self.is_temporary() || self.files.is_in_place()
    }

    /// Closes the database without writing, after an error or because its file is missing.
    pub(crate) fn abandon(self, is_damaged: bool) -> ClosedDatabase {
        let _ = set_checkpoint_on_close(&self.connection, false);
        drop(self.connection);
        ClosedDatabase { files: self.files, is_damaged }
    }
}

/// The files of a closed database.
#[derive(Debug)]
pub(crate) struct ClosedDatabase {
    files: OpenFiles,
    is_damaged: bool,
}

impl ClosedDatabase {
    /// Checks the files before the database is opened again.
    fn prepare_reopening(&mut self, connection: &Connection) -> rusqlite::Result<()> {
        if self.files.is_replaced() {
            self.files.remove_wal();
        }

        if self.is_damaged {
            verify(connection)?;
        }
        Ok(())
    }
}

/// Checks the whole file, because the damage may be in any part of it.
fn verify(connection: &Connection) -> rusqlite::Result<()> {
    let found: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    if found == "ok" { Ok(()) } else { Err(sqlite_error(ffi::SQLITE_CORRUPT, None)) }
}

/// Sets whether closing the database writes the log into it. After an error it must not, for two
/// reasons. The file may have been replaced. And if a sync has failed and lost data, the same
/// connection's next sync can still report success.
fn set_checkpoint_on_close(connection: &Connection, is_enabled: bool) -> rusqlite::Result<()> {
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !is_enabled).map(drop)
}

fn configure(connection: &Connection) -> rusqlite::Result<()> {
    connection.pragma_update_and_check(None, "journal_mode", "WAL", |_| Ok(()))?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    // On macOS, a plain sync leaves the data in the disk's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update_and_check(None, "journal_size_limit", MAX_WAL_BYTES, |_| Ok(()))?;
    Ok(())
}

/// Increments the generation, and returns the new one.
fn increment_generation(connection: &mut Connection) -> rusqlite::Result<i64> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let increment = "UPDATE openings SET number = number + 1 RETURNING number";
    let generation = transaction.query_row(increment, [], |row| row.get(0))?;
    transaction.commit()?;
    Ok(generation)
}

/// Whether this is the database that was last opened in this directory, or the first one there.
/// Also saves `generation` to the file next to the database.
///
/// The expected database's generation is slightly higher than the saved copy. A new database starts
/// at a random generation, and a restored backup has a lower one.
///
/// If there is no copy, there was no store yet. The copy needs no sync, because it is allowed to be
/// a little behind after a crash.
fn is_expected_database(path: &Path, generation: i64) -> Result<bool, StoreOpenError> {
    let file = path.with_file_name(GENERATION_FILE);
    let previous = std::fs::read_to_string(&file).ok().and_then(|text| text.parse::<i64>().ok());
    // Always 20 bytes, so that the write needs no new space on a full disk.
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(&file)
        .and_then(|mut file| write!(file, "{generation:+020}"))
        .map_err(|source| StoreOpenError::Directory { path: file, source })?;
    let gap = previous.map(|previous| generation.saturating_sub(previous));
    Ok(gap.is_none_or(|gap| (1..=MAX_GENERATION_GAP).contains(&gap)))
}
