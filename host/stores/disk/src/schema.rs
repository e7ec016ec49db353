//! Creates the tables of a new SQLite database, and converts those of an older one. Refuses a
//! database that this program would misread.

use std::path::Path;
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags, Result, Transaction, TransactionBehavior};

use crate::files::{file_size, wal_path};

/// How long a check waits for a locked file. A running host locks it briefly when it closes a
/// connection.
const BUSY_TIMEOUT: Duration = Duration::from_millis(250);

/// Converts a database from one version to the next.
pub type Migration = fn(&Transaction<'_>) -> Result<()>;

/// The tables of one file.
#[derive(Debug)]
pub struct Schema {
    /// SQLite's `application_id`, which is 0 by default.
    pub application_id: i32,
    /// The oldest version that this program opens. Each migration adds one to it.
    pub first_version: i32,
    /// Oldest first. Add one with each change to the tables, or to the JSON in them.
    pub migrations: &'static [Migration],
    /// The statements that create the tables of the newest version.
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
        "a pumphouse from before the first release wrote the file (schema version {0}), and this \
         one can't convert it; run the program that wrote it, or use another state folder"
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
    fn version(&self) -> i32 {
        self.first_version + self.migrations.len() as i32
    }

    /// Returns `None` if [`prepare`](Self::prepare) can give the database this schema. Writes
    /// nothing.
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
            found if found < self.first_version => Some(SchemaMismatch::Older(found)),
            found if found > self.version() => Some(SchemaMismatch::Newer(found)),
            _ => None,
        })
    }

    /// Checks a file that isn't open yet, and changes neither it nor its log. Ignores all other
    /// problems, because opening the file reports them.
    ///
    /// # Errors
    /// This program would misread the file.
    pub fn check_file(&self, path: &Path) -> Result<(), SchemaMismatch> {
        // Don't open an empty file, because SQLite would delete its write-ahead log.
        if file_size(path) == 0 {
            return Ok(());
        }
        match self.mismatch_of_file(path) {
            Ok(Some(mismatch)) => Err(mismatch),
            Ok(None) | Err(_) => Ok(()),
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

    /// Creates the tables of a new database, or converts those of an older one. Call it only
    /// without a [`mismatch`](Self::mismatch).
    ///
    /// It uses one transaction, so after a crash the file still has its old version, and the next
    /// call starts again. It writes nothing to a current database, so that one can be opened on a
    /// full disk.
    ///
    /// # Errors
    /// The file can't be read or written.
    pub fn prepare(&self, connection: &mut Connection) -> Result<()> {
        let version = self.version();
        if read_pragma(connection, "user_version")? == version {
            return Ok(());
        }

        let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let found = read_pragma(&transaction, "user_version")?;
        if found == 0 {
            transaction.execute_batch(self.tables)?;
            transaction.pragma_update(None, "application_id", self.application_id)?;
        } else {
            let steps = (self.first_version..).zip(self.migrations);
            for (_, migrate) in steps.filter(|(from, _)| *from >= found) {
                migrate(&transaction)?;
            }
        }
        transaction.pragma_update(None, "user_version", version)?;
        transaction.commit()?;

        if found != 0 {
            tracing::info!(file = connection.path(), from = found, to = version, "store converted");
        }
        Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;

    const ADD_B: Migration = |sql| sql.execute_batch("ALTER TABLE t ADD b DEFAULT 2");
    const ADD_C: Migration = |sql| sql.execute_batch("ALTER TABLE t ADD c DEFAULT 3");
    const FAIL: Migration = |sql| sql.execute_batch("DROP TABLE missing");

    fn schema(migrations: &'static [Migration]) -> Schema {
        let tables = "CREATE TABLE t AS SELECT 1 AS a";
        Schema { application_id: 0, first_version: 4, migrations, tables }
    }

    #[test]
    fn an_interrupted_conversion_starts_again_and_no_step_runs_twice() {
        let mut connection = Connection::open_in_memory().unwrap();
        schema(&[]).prepare(&mut connection).unwrap();

        schema(&[ADD_B, FAIL]).prepare(&mut connection).unwrap_err();
        assert_eq!(read_pragma(&connection, "user_version").unwrap(), 4);

        schema(&[ADD_B]).prepare(&mut connection).unwrap();
        schema(&[ADD_B, ADD_C]).prepare(&mut connection).unwrap();
        let sum: i64 = connection.query_row("SELECT a + b + c FROM t", [], |it| it.get(0)).unwrap();
        assert_eq!(sum, 6);
    }
}
