//! Opens the database: checks that it is ours, updates its schema, and detects that an earlier one is missing.

use std::fs::{Metadata, OpenOptions};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, TransactionBehavior, ffi};

/// The name of the database file in the state directory.
pub const FILE: &str = "state.db";

/// A file next to the database with the number of the last opening.
const LAST_OPENING: &str = "state.opening";

/// Must exceed the number of openings that can fail between the database's commit and the write of [`LAST_OPENING`].
const MAX_UNWRITTEN_OPENINGS: i64 = 1000;

/// The schema version that this program writes, and the newest that it can read.
const SCHEMA_VERSION: i64 = 2;

/// "PUMP". Distinguishes our database from other programs'.
const APPLICATION_ID: i64 = 0x5055_4d50;

/// How long a statement waits if another program, such as a backup, has locked the database.
const BUSY_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum size in bytes of the write-ahead log's file after a checkpoint.
const LOG_SIZE_LIMIT: i64 = 16 * 1024 * 1024;

const VERSION_1: &str = "
    CREATE TABLE marks (
        scope TEXT NOT NULL,
        key TEXT NOT NULL,
        until INTEGER NOT NULL,
        PRIMARY KEY (scope, key)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX marks_by_until ON marks (until);";

/// The number of openings starts at a random value, so it also distinguishes two databases.
const VERSION_2: &str = "
    CREATE TABLE unfinished_calls (
        scope TEXT NOT NULL,
        key TEXT NOT NULL,
        count INTEGER NOT NULL,
        last_began INTEGER NOT NULL,
        PRIMARY KEY (scope, key)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE openings (number INTEGER NOT NULL) STRICT;
    INSERT INTO openings (number) VALUES (random() / 2);";

/// Why the store couldn't be opened.
#[derive(Debug, thiserror::Error)]
pub enum StateOpenError {
    /// The directory can't be created or written.
    #[error("state directory {} can't be used", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file can't be opened or is damaged.
    #[error("state store {} can't be opened{}", path.display(), remedy(source))]
    Database {
        /// The file.
        path: PathBuf,
        /// SQLite's error.
        source: rusqlite::Error,
    },
    /// The file belongs to another program.
    #[error("{} is not a state store of pumphouse; name another state directory", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// A newer version of Pumphouse wrote the file.
    #[error(
        "state store {} has schema version {found}, this pumphouse knows versions up to {known}; run the version that wrote it, or name another state directory",
        path.display()
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// The schema version found in it.
        found: i64,
        /// The newest schema version that this program supports.
        known: i64,
    },
    /// The writer thread can't be started.
    #[error("the thread of state store {} can't be started", path.display())]
    Thread {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
}

impl StateOpenError {
    /// The cause without the path, for errors that already name the file.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Database { source, .. } => describe(source),
            Self::Directory { source, .. } | Self::Thread { source, .. } => source.to_string(),
            Self::Foreign { .. } | Self::Newer { .. } => self.to_string(),
        }
    }
}

/// The error with advice on how to fix it.
pub(crate) fn describe(error: &rusqlite::Error) -> String {
    format!("{error}{}", remedy(error))
}

/// Whether the file is damaged. Only replacing or deleting it helps then.
pub(crate) fn is_damage(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(ffi::ErrorCode::DatabaseCorrupt | ffi::ErrorCode::NotADatabase)
    )
}

fn remedy(error: &rusqlite::Error) -> &'static str {
    if is_damage(error) { "; replace the damaged file by a backup, or delete it" } else { "" }
}

/// Device and inode.
type FileId = (u64, u64);

fn file_id(file: &Metadata) -> FileId {
    (file.dev(), file.ino())
}

fn find(path: &Path) -> Option<FileId> {
    std::fs::metadata(path).ok().as_ref().map(file_id)
}

#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) connection: Connection,
    path: PathBuf,
    file: Option<FileId>,
    log: Option<FileId>,
}

impl Database {
    /// Opens or creates the database. Logs a warning if an earlier database is missing.
    pub(crate) fn open(path: &Path, last: Option<&mut LastFile>) -> Result<Self, StateOpenError> {
        let failed = |source| StateOpenError::Database { path: path.to_owned(), source };
        let mut connection = Connection::open(path).map_err(failed)?;
        writes_log_back_on_close(&connection, false).map_err(failed)?;
        connection.busy_timeout(BUSY_TIMEOUT).map_err(failed)?;
        let reopened = last.map(|last| last.prepare_reopening(&connection, path));
        let last = reopened.transpose().map_err(failed)?;
        check_owner(&connection, path)?;
        configure(&connection).map_err(failed)?;
        let opening = migrate(&mut connection).map_err(failed)?;
        write_log_back(&connection).map_err(failed)?;
        writes_log_back_on_close(&connection, true).map_err(failed)?;
        let follows = follows_last_opening(path, opening)?;
        let file = find(path);
        if !follows || last.is_some_and(|last| last != file) {
            warn_of_replacement(path);
        }
        Ok(Self { connection, path: path.to_owned(), file, log: find(&log_path(path)) })
    }

    /// Whether the database file is still at its path. SQLite doesn't notice if someone deletes or empties the file.
    pub(crate) fn is_in_place(&self) -> bool {
        std::fs::metadata(&self.path)
            .is_ok_and(|file| file.len() > 0 && Some(file_id(&file)) == self.file)
    }

    /// Closes the database without writing, after an error or because its file is missing.
    pub(crate) fn abandon(self, is_damaged: bool) -> LastFile {
        let _ = writes_log_back_on_close(&self.connection, false);
        drop(self.connection);
        LastFile { file: self.file, log: self.log, is_damaged }
    }
}

fn warn_of_replacement(path: &Path) {
    tracing::warn!(
        path = %path.display(),
        "state store was deleted, emptied or replaced: messages that were handled before may be handled again"
    );
}

/// The files of a closed database.
#[derive(Debug)]
pub(crate) struct LastFile {
    file: Option<FileId>,
    log: Option<FileId>,
    is_damaged: bool,
}

impl LastFile {
    /// Checks the files before the database is opened again. Returns the id of the last file.
    fn prepare_reopening(
        &mut self,
        connection: &Connection,
        path: &Path,
    ) -> Result<Option<FileId>, rusqlite::Error> {
        let log = log_path(path);
        if find(path) != self.file && self.log.is_some() && find(&log) == self.log {
            // SQLite would apply the old log to the new file.
            let _ = std::fs::remove_file(log);
            self.log = None;
        }
        if self.is_damaged {
            verify(connection)?;
        }
        Ok(self.file)
    }
}

/// Checks the whole file, because the damage may be in any part of it.
fn verify(connection: &Connection) -> Result<(), rusqlite::Error> {
    let found: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    if found == "ok" { Ok(()) } else { Err(error(ffi::SQLITE_CORRUPT)) }
}

/// Sets whether closing the database writes the log into it. After an error it must not: the file may have been
/// replaced, and a second sync by the same connection can succeed although the first one lost data.
fn writes_log_back_on_close(connection: &Connection, it_does: bool) -> Result<(), rusqlite::Error> {
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !it_does).map(drop)
}

fn log_path(path: &Path) -> PathBuf {
    path.with_extension("db-wal")
}

fn error(code: i32) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)
}

/// Rejects another program's file or a newer schema before writing anything.
fn check_owner(connection: &Connection, path: &Path) -> Result<(), StateOpenError> {
    let failed = |source| StateOpenError::Database { path: path.to_owned(), source };
    let number = |pragma| connection.pragma_query_value(None, pragma, |row| row.get::<_, i64>(0));
    let tables: i64 = connection
        .query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0))
        .map_err(failed)?;
    let (application, found) =
        (number("application_id").map_err(failed)?, number("user_version").map_err(failed)?);
    if tables > 0 && application != APPLICATION_ID {
        return Err(StateOpenError::Foreign { path: path.to_owned() });
    }
    if found > SCHEMA_VERSION {
        let path = path.to_owned();
        return Err(StateOpenError::Newer { path, found, known: SCHEMA_VERSION });
    }
    Ok(())
}

fn configure(connection: &Connection) -> Result<(), rusqlite::Error> {
    connection.pragma_update_and_check(None, "journal_mode", "WAL", |_| Ok(()))?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    connection.pragma_update_and_check(None, "journal_size_limit", LOG_SIZE_LIMIT, |_| Ok(()))?;
    Ok(())
}

/// Updates the schema. Returns the number of this opening.
fn migrate(connection: &mut Connection) -> Result<i64, rusqlite::Error> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let version: i64 = transaction.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if version < 1 {
        transaction.execute_batch(VERSION_1)?;
        transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
    }
    if version < 2 {
        transaction.execute_batch(VERSION_2)?;
        transaction.pragma_update(None, "user_version", SCHEMA_VERSION)?;
    }
    let count = "UPDATE openings SET number = number + 1 RETURNING number";
    let opening = transaction.query_row(count, [], |row| row.get(0))?;
    transaction.commit()?;
    Ok(opening)
}

/// Writes the log into the database and empties it.
///
/// An earlier connection may have failed to sync the log. Its contents can still be read, but may not be on the disk.
/// Anything added to it could be lost too.
fn write_log_back(connection: &Connection) -> Result<(), rusqlite::Error> {
    let is_busy: bool =
        connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    if is_busy { Err(error(ffi::SQLITE_BUSY)) } else { Ok(()) }
}

/// Whether this is the database that was last opened in this directory, or the first one. Saves the opening's number.
///
/// The database counts its openings, and a file next to it has a copy of the number. A new database starts at another
/// number, and a backup has a lower one. If the file is missing, there was no store yet. The file may be behind after
/// a crash, so it needs no sync. Unlike the write-ahead log, it also exists after a clean shutdown.
fn follows_last_opening(path: &Path, opening: i64) -> Result<bool, StateOpenError> {
    let file = path.with_file_name(LAST_OPENING);
    let last = std::fs::read_to_string(&file).ok().and_then(|text| text.parse::<i64>().ok());
    // Always 20 bytes, so that the write needs no new space on a full disk.
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(&file)
        .and_then(|mut file| write!(file, "{opening:+020}"))
        .map_err(|source| StateOpenError::Directory { path: file, source })?;
    let since = last.map(|last| opening.saturating_sub(last));
    Ok(since.is_none_or(|since| (1..=MAX_UNWRITTEN_OPENINGS).contains(&since)))
}
