//! Opens the database: checks that it is ours, updates its schema, and detects that an earlier one
//! is missing.

use std::fs::{Metadata, OpenOptions};
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, TransactionBehavior, ffi};

/// The name of the database file in the state directory.
pub const DATABASE_FILE: &str = "state.db";

/// A file next to the database with a copy of its generation: see [`is_expected_database`].
const GENERATION_FILE: &str = "state.opening";

/// Must exceed the number of times in a row that the generation can be committed without being
/// written to [`GENERATION_FILE`].
const MAX_GENERATION_GAP: i64 = 1000;

/// The schema version that this program writes, and the newest that it can read.
const SCHEMA_VERSION: i64 = MIGRATIONS.len() as i64;

/// "PUMP". Distinguishes our database from other programs'.
const APPLICATION_ID: i64 = 0x5055_4d50;

/// How long a statement waits if another program, such as a backup, has locked the database.
const BUSY_TIMEOUT: Duration = Duration::from_secs(2);

/// Maximum size in bytes of the write-ahead log's file after a checkpoint.
const MAX_WAL_BYTES: i64 = 16 * 1024 * 1024;

/// The n-th migration leads to schema version n. Add new ones at the end, and never change old
/// ones.
const MIGRATIONS: [&str; 4] = [VERSION_1, VERSION_2, VERSION_3, VERSION_4];

const VERSION_1: &str = "
    CREATE TABLE marks (
        scope TEXT NOT NULL,
        key TEXT NOT NULL,
        until INTEGER NOT NULL,
        PRIMARY KEY (scope, key)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX marks_by_until ON marks (until);";

/// `openings` has the generation. It starts at a random value, so it also distinguishes two
/// databases.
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

/// `due` is null if the handler is done.
const VERSION_3: &str = "
    CREATE TABLE binding_states (
        scope TEXT NOT NULL,
        hash BLOB NOT NULL,
        handler TEXT NOT NULL,
        due INTEGER,
        until INTEGER NOT NULL,
        PRIMARY KEY (scope, hash, handler)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX binding_states_by_handler ON binding_states (scope, handler, until);
    CREATE INDEX binding_states_by_until ON binding_states (until);";

const VERSION_4: &str = "
    CREATE TABLE first_ids (
        scope TEXT NOT NULL,
        key TEXT NOT NULL,
        id_hash INTEGER NOT NULL,
        until INTEGER NOT NULL,
        PRIMARY KEY (scope, key)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX first_ids_by_until ON first_ids (until);";

/// Why the store couldn't be opened.
#[derive(Debug, thiserror::Error)]
pub enum StoreOpenError {
    /// The directory can't be created or written.
    #[error("state folder {} can't be used", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file can't be opened or is damaged.
    #[error("store {} can't be opened{}", path.display(), remedy(source))]
    Database {
        /// The file.
        path: PathBuf,
        /// SQLite's error.
        source: rusqlite::Error,
    },
    /// The file belongs to another program.
    #[error("{} belongs to another program; use another state folder", path.display())]
    Foreign {
        /// The file.
        path: PathBuf,
    },
    /// A newer version of Pumphouse wrote the file.
    #[error(
        "store {} has schema version {found}, but the newest supported is {supported}; upgrade pumphouse, or use another state folder",
        path.display()
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// The schema version found in it.
        found: i64,
        /// The newest schema version that this program supports.
        supported: i64,
    },
    /// The writer thread can't be started.
    #[error("the thread of store {} can't be started", path.display())]
    Thread {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
}

impl StoreOpenError {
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
pub(crate) fn is_corruption(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(ffi::ErrorCode::DatabaseCorrupt | ffi::ErrorCode::NotADatabase)
    )
}

fn remedy(error: &rusqlite::Error) -> &'static str {
    if is_corruption(error) { "; replace the damaged file with a backup, or delete it" } else { "" }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileId {
    device: u64,
    inode: u64,
}

fn file_id(file: &Metadata) -> FileId {
    FileId { device: file.dev(), inode: file.ino() }
}

fn read_file_id(path: &Path) -> Option<FileId> {
    std::fs::metadata(path).ok().as_ref().map(file_id)
}

#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) connection: Connection,
    path: PathBuf,
    file: Option<FileId>,
    wal: Option<FileId>,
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
            previous.prepare_reopening(&connection, path).map_err(open_error)?;
        }

        check_owner(&connection, path)?;
        configure(&connection).map_err(open_error)?;
        let generation = migrate(&mut connection).map_err(open_error)?;
        checkpoint(&connection).map_err(open_error)?;
        set_checkpoint_on_close(&connection, true).map_err(open_error)?;
        let is_expected = is_expected_database(path, generation)?;
        let file = read_file_id(path);
        if !is_expected || previous.is_some_and(|previous| previous.file != file) {
            tracing::warn!(
                path = %path.display(),
                "store was deleted, emptied or replaced: messages that were handled before may be handled again"
            );
        }

        Ok(Self { connection, path: path.to_owned(), file, wal: read_file_id(&wal_path(path)) })
    }

    /// Creates a database that SQLite deletes when it's closed.
    pub(crate) fn temporary() -> rusqlite::Result<Self> {
        let mut connection = Connection::open("")?;
        migrate(&mut connection)?;
        Ok(Self { connection, path: PathBuf::new(), file: None, wal: None })
    }

    pub(crate) fn is_temporary(&self) -> bool {
        self.path.as_os_str().is_empty()
    }

    /// Whether the database file is still at its path. SQLite doesn't notice if someone deletes or
    /// empties the file.
    pub(crate) fn is_in_place(&self) -> bool {
        let is_same = |file: Metadata| file.len() > 0 && Some(file_id(&file)) == self.file;
        self.is_temporary() || std::fs::metadata(&self.path).is_ok_and(is_same)
    }

    /// Closes the database without writing, after an error or because its file is missing.
    pub(crate) fn abandon(self, is_damaged: bool) -> ClosedDatabase {
        let _ = set_checkpoint_on_close(&self.connection, false);
        drop(self.connection);
        ClosedDatabase { file: self.file, wal: self.wal, is_damaged }
    }
}

/// The files of a closed database.
#[derive(Debug)]
pub(crate) struct ClosedDatabase {
    file: Option<FileId>,
    wal: Option<FileId>,
    is_damaged: bool,
}

impl ClosedDatabase {
    /// Checks the files before the database is opened again.
    fn prepare_reopening(&mut self, connection: &Connection, path: &Path) -> rusqlite::Result<()> {
        let wal = wal_path(path);
        if read_file_id(path) != self.file && self.wal.is_some() && read_file_id(&wal) == self.wal {
            // SQLite would apply the old log to the new file.
            let _ = std::fs::remove_file(wal);
            self.wal = None;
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
    if found == "ok" { Ok(()) } else { Err(sqlite_error(ffi::SQLITE_CORRUPT)) }
}

/// Sets whether closing the database writes the log into it. After an error it must not: the file
/// may have been replaced, and a second sync by the same connection can succeed although the first
/// one lost data.
fn set_checkpoint_on_close(connection: &Connection, is_enabled: bool) -> rusqlite::Result<()> {
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, !is_enabled).map(drop)
}

fn wal_path(path: &Path) -> PathBuf {
    path.with_extension("db-wal")
}

fn sqlite_error(code: i32) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(code), None)
}

/// Rejects another program's file or a newer schema before writing anything.
fn check_owner(connection: &Connection, path: &Path) -> Result<(), StoreOpenError> {
    let open_error = |source| StoreOpenError::Database { path: path.to_owned(), source };
    let read_pragma =
        |pragma| connection.pragma_query_value(None, pragma, |row| row.get::<_, i64>(0));
    let tables: i64 = connection
        .query_row("SELECT count(*) FROM sqlite_schema", [], |row| row.get(0))
        .map_err(open_error)?;
    let application = read_pragma("application_id").map_err(open_error)?;
    let found = read_pragma("user_version").map_err(open_error)?;

    if tables > 0 && application != APPLICATION_ID {
        return Err(StoreOpenError::Foreign { path: path.to_owned() });
    }

    if found > SCHEMA_VERSION {
        let path = path.to_owned();
        return Err(StoreOpenError::Newer { path, found, supported: SCHEMA_VERSION });
    }
    Ok(())
}

fn configure(connection: &Connection) -> rusqlite::Result<()> {
    connection.pragma_update_and_check(None, "journal_mode", "WAL", |_| Ok(()))?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    // On macOS, a plain sync leaves the data in the disk's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update_and_check(None, "journal_size_limit", MAX_WAL_BYTES, |_| Ok(()))?;
    Ok(())
}

/// Updates the schema and increments the generation. Returns the new generation.
fn migrate(connection: &mut Connection) -> rusqlite::Result<i64> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let found: i64 = transaction.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if found < 1 {
        transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
    }

    for (version, migration) in (1_i64..).zip(MIGRATIONS) {
        if version > found {
            transaction.execute_batch(migration)?;
            transaction.pragma_update(None, "user_version", version)?;
        }
    }

    let increment = "UPDATE openings SET number = number + 1 RETURNING number";
    let generation = transaction.query_row(increment, [], |row| row.get(0))?;
    transaction.commit()?;
    Ok(generation)
}

/// Writes the log into the database and empties it.
///
/// An earlier connection may have failed to sync the log. Its contents can still be read, but may
/// not be on the disk. Anything added to it could be lost too.
fn checkpoint(connection: &Connection) -> rusqlite::Result<()> {
    let is_busy: bool =
        connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    if is_busy { Err(sqlite_error(ffi::SQLITE_BUSY)) } else { Ok(()) }
}

/// Whether this is the database that was last opened in this directory, or the first one. Saves its
/// generation.
///
/// The generation increases each time the database is opened, and a file next to it has a copy. A
/// new database has a random generation, and a backup has a lower one.
///
/// If the file is missing, there was no store yet. The file may be behind after
/// a crash, so it needs no sync. Unlike the write-ahead log, it also exists after a clean shutdown.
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
