//! Converts `tenants.db` from the formats of older releases.

use pumphouse_store::migrations::{self, DocumentRow, HistoryRow};
use rusqlite::{Result, Transaction, params};

const SPLIT_TABLES: &str = "
    DELETE FROM histories;
    ALTER TABLE histories RENAME number TO revision;
    ALTER TABLE histories RENAME entries TO history;
    DELETE FROM handler_values;
    ALTER TABLE handler_values RENAME TO secrets;
    CREATE TABLE tenants (name TEXT PRIMARY KEY, suspension TEXT, reset_id INTEGER) STRICT";

/// From 6 to 7.
pub(super) fn split_values(sql: &Transaction<'_>) -> Result<()> {
    let histories =
        select(sql, "SELECT handler, number, desired, entries FROM histories", |row| {
            let (handler, revision, desired, history) = row.try_into()?;
            Ok(HistoryRow { handler, revision, desired, history })
        })?;
    let values = select(sql, "SELECT handler, revision, document FROM handler_values", |row| {
        let (name, revision, document) = row.try_into()?;
        Ok(DocumentRow { name, revision, document })
    })?;
    let new = migrations::split_values(histories, values);

    sql.execute_batch(SPLIT_TABLES)?;
    for row in new.histories {
        let values = params![row.handler, row.revision, row.desired, row.history];
        sql.execute("INSERT INTO histories VALUES (?, ?, ?, ?)", values)?;
    }
    for row in new.secrets {
        sql.execute(
            "INSERT INTO secrets VALUES (?, ?, ?)",
            (row.name, row.revision, row.document),
        )?;
    }
    for (name, row) in new.tenants {
        sql.execute("INSERT INTO tenants VALUES (?, ?, ?)", (name, row.suspension, row.reset_id))?;
    }
    Ok(())
}

/// From 7 to 8.
pub(super) fn add_scopes_and_bookmarks(sql: &Transaction<'_>) -> Result<()> {
    sql.execute_batch(
        "CREATE TABLE scopes (
            handler TEXT NOT NULL,
            first_name TEXT NOT NULL,
            subscription TEXT NOT NULL,
            source TEXT NOT NULL,
            PRIMARY KEY (handler, first_name)
        ) STRICT;
        CREATE TABLE bookmarks (name TEXT PRIMARY KEY, position TEXT NOT NULL) STRICT",
    )
}

/// From 8 to 9.
pub(super) fn add_usage(sql: &Transaction<'_>) -> Result<()> {
    sql.execute_batch(
        "ALTER TABLE tenants ADD id INTEGER NOT NULL DEFAULT 0;
        CREATE TABLE usage (
            tenant TEXT NOT NULL,
            tenant_id INTEGER NOT NULL,
            day TEXT NOT NULL,
            calls INTEGER NOT NULL,
            cpu_micros INTEGER NOT NULL,
            requests INTEGER NOT NULL,
            sent_bytes INTEGER NOT NULL,
            published_bytes INTEGER NOT NULL,
            PRIMARY KEY (tenant, tenant_id, day)
        ) STRICT, WITHOUT ROWID;
        CREATE TABLE usage_writers (writer INTEGER PRIMARY KEY, last_batch INTEGER NOT NULL) STRICT",
    )
}

/// From 9 to 10.
pub(super) fn add_signups(sql: &Transaction<'_>) -> Result<()> {
    sql.execute_batch(include_str!("migrations/10.sql"))
}

fn select<T>(
    sql: &Transaction<'_>,
    statement: &str,
    read: fn(&rusqlite::Row<'_>) -> Result<T>,
) -> Result<Vec<T>> {
    sql.prepare(statement)?.query_map([], read)?.collect()
}
