//! Creates the tables of a new SQLite database. Refuses a database that another program or another
//! version of Pumphouse wrote.

use std::path::Path;
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags, Result, TransactionBehavior};

use crate::files::{file_size, wal_path};

/// How long a check waits for a locked file. A running host locks it briefly when it closes a
/// connection.
const BUSY_TIMEOUT: Duration = Duration::from_millis(250);

/// The tables of one file.
#[derive(Debug)]
pub struct Schema {
    /// SQLite's `application_id`, which is 0 by default.
    pub application_id: i32,
    /// Increase it with each change to the tables. Nothing converts an older file yet.
    pub version: i32,
    /// The statements that create the tables.
    pub tables: &'static str,
}

/// Why this program would misread a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SchemaMismatch {
    /// It has tables that Pumphouse didn't create.
    #[error("the file belongs to another program; move it away")]
    Foreign,
    /// It has this version, which is too low.
    #[error(
        "an older pumphouse wrote the file (schema version {0}), and this one can't convert it; \
         move the file away to start without its data"
    )]
    Older(i32),
    /// It has this version, which is too high.
    #[error(
        "a newer pumphouse wrote the file (schema version {0}); upgrade pumphouse, or restore \
         the backup from before the upgrade"
    )]
    Newer(i32),
}

impl Schema {
    /// Returns `None` if the database has this schema, or is new. Writes nothing.
    ///
    /// # Errors
    /// The file can't be read.
    pub fn mismatch(&self, connection: &Connection) -> Result<Option<SchemaMismatch>> {
        if is_new(connection)? {
            return Ok(None);
        }
        if read_pragma(connection, "application_id")? != self.application_id {
            return Ok(Some(SchemaMismatch::Foreign));
        }

        Ok(match read_pragma(connection, "user_version")? {
            0 => Some(SchemaMismatch::Foreign),
            found if found < self.version => Some(SchemaMismatch::Older(found)),
            found if found > self.version => Some(SchemaMismatch::Newer(found)),
            _ => None,
        })
    }

    /// Checks a file that isn't open yet, and changes neither it nor its log. Ignores all other
    /// problems, because opening the file reports them.
    ///
    /// # Errors
    /// A newer version of Pumphouse wrote the file.
    pub fn refuse_newer(&self, path: &Path) -> Result<(), SchemaMismatch> {
        // Don't open an empty file, because SQLite would delete its write-ahead log.
        if file_size(path) == 0 {
            return Ok(());
        }
        match self.mismatch_of_file(path) {
            Ok(Some(newer @ SchemaMismatch::Newer(_))) => Err(newer),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    fn mismatch_of_file(&self, path: &Path) -> Result<Option<SchemaMismatch>> {
        match self.mismatch_with_exclusive_lock(path) {
            // Another process has the file open, so check without the exclusive lock.
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy) => {
                self.mismatch(&open_for_check(path, BUSY_TIMEOUT)?)
            }
            result => result,
        }
    }

    /// Reads the file in exclusive mode, in which SQLite doesn't create or change the `-shm` file.
    fn mismatch_with_exclusive_lock(&self, path: &Path) -> Result<Option<SchemaMismatch>> {
        let connection = open_for_check(path, Duration::ZERO)?;
        connection.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
        self.mismatch(&connection)
    }

    /// Creates the tables of a new database. Writes nothing to an existing database, so that one
    /// can still be opened on a full disk.
    ///
    /// # Errors
    /// The file can't be read or written.
    pub fn create_if_new(&self, connection: &mut Connection) -> Result<()> {
        if !is_new(connection)? {
            return Ok(());
        }

        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        transaction.execute_batch(self.tables)?;
        transaction.pragma_update(None, "application_id", self.application_id)?;
        transaction.pragma_update(None, "user_version", self.version)?;
        transaction.commit()
    }
}

/// Opens a file so that no trace remains afterwards. SQLite creates a `-wal` file even for reading,
/// so the connection is writable, to let it delete that file when it closes. A `-wal` file that
/// already exists stays unchanged.
fn open_for_check(path: &Path, busy_timeout: Duration) -> Result<Connection> {
    let has_log = wal_path(path).exists();
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, has_log)?;
    connection.busy_timeout(busy_timeout)?;
    Ok(connection)
}

fn is_new(connection: &Connection) -> Result<bool> {
    let has_tables = connection.prepare("SELECT 1 FROM sqlite_schema")?.exists([])?;
    Ok(!has_tables && read_pragma(connection, "user_version")? == 0)
}

fn read_pragma(connection: &Connection, name: &str) -> Result<i32> {
    connection.pragma_query_value(None, name, |row| row.get(0))
}
