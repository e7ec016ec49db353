//! Opens the file of the index, and creates or updates its tables.

use std::path::Path;

use rusqlite::{Connection, Error, Result, ffi, params};

use super::rows::read_entry;

/// A commit survives a crash of the process. A power failure may undo it; an entry may then be
/// redriven twice. Deleted messages are overwritten, and the file shrinks.
const SETTINGS: &str = "
    PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; PRAGMA secure_delete = ON;
    PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 16777216;
    PRAGMA foreign_keys = ON;";

/// The n-th migration leads to schema version n. Add new ones at the end, and never change old
/// ones.
const MIGRATIONS: &[fn(&Connection) -> Result<()>] =
    &[create_tables, add_groups, index_destinations, add_long_keys];

pub(super) fn connect(path: &Path) -> Result<Connection> {
    let mut connection = Connection::open(path)?;
    connection.execute_batch(SETTINGS)?;

    let found: u32 = connection.query_row("PRAGMA user_version", [], |row| row.get(0))?;
    if found as usize > MIGRATIONS.len() {
        let text = "a newer version wrote the file; upgrade pumphouse, or delete the file";
        return Err(Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_ERROR), Some(text.into())));
    }

    for (version, migrate) in (1..).zip(MIGRATIONS).filter(|(version, _)| *version > found) {
        let transaction = connection.transaction()?;
        migrate(&transaction)?;
        transaction.pragma_update(None, "user_version", version)?;
        transaction.commit()?;
    }

    if found == 0 {
        // An existing file gets `auto_vacuum` only through `VACUUM`.
        connection.execute_batch("VACUUM")?;
    }
    Ok(connection)
}

fn create_tables(sql: &Connection) -> Result<()> {
    sql.execute_batch(include_str!("1_entries.sql"))
}

fn add_groups(sql: &Connection) -> Result<()> {
    sql.execute_batch(include_str!("2_groups.sql"))?;

    let mut update = sql.prepare("UPDATE entries SET group_id = ?, cause_hash = ? WHERE id = ?")?;
    for entry in sql.prepare("SELECT * FROM entries")?.query_map([], read_entry)? {
        let entry = entry?;
        update.execute(params![entry.group_id(), entry.cause_hash(), entry.id])?;
    }
    Ok(())
}

fn index_destinations(sql: &Connection) -> Result<()> {
    sql.execute_batch(include_str!("3_destinations.sql"))
}

fn add_long_keys(sql: &Connection) -> Result<()> {
    sql.execute_batch(include_str!("4_long_keys.sql"))
}
