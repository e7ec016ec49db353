//! Helpers for connections, which the store's SQLite files have in common. Everything here blocks.

use std::path::Path;

use pumphouse_disk::Schema;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, Error, Result, ffi};

/// Opens or creates a database file. `settings` are pragmas.
pub(crate) fn connect(path: &Path, settings: &str, schema: &Schema) -> Result<Connection> {
    let mut connection = Connection::open(path)?;
    if let Some(mismatch) = schema.mismatch(&connection)? {
        return Err(sqlite_error(ffi::SQLITE_ERROR, Some(mismatch.to_string())));
    }

    // Apply the settings only after that check, because some of them write to the file.
    connection.execute_batch(settings)?;
    // Otherwise, SQLite compiles some statements again whenever their parameters change.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
    schema.prepare(&mut connection)?;
    Ok(connection)
}

/// Writes the write-ahead log into the database and empties it. Until then, the log has old
/// versions of pages, with rows that were deleted.
pub(crate) fn truncate_log(connection: &Connection) -> Result<()> {
    let is_busy = connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    if is_busy { Err(sqlite_error(ffi::SQLITE_BUSY, None)) } else { Ok(()) }
}

/// Builds an error with this code. Without a text, it has SQLite's description of the code.
pub(crate) fn sqlite_error(code: i32, text: Option<String>) -> Error {
    Error::SqliteFailure(ffi::Error::new(code), text)
}
