//! The tenants' data of a single host: versions, secrets, tokens, usage, log lines and charts, and
//! the tenants on plans with their backlogs. It is in a separate SQLite file, so that a large upload
//! never delays deduplication.

mod backlogs;
mod bookmarks;
mod export;
mod leases;
mod logs;
mod migrations;
mod records;
mod scopes;
mod secrets;
mod signups;
mod timeline;
mod tokens;
mod usage;
mod versions;

use std::path::Path;

use pumphouse_contract::store::StoreResult;
use pumphouse_disk::Schema;
use rusqlite::{Connection, Result, ffi};

use self::backlogs::SettleQueue;
use crate::connection::sqlite_error;
use crate::lazy::LazyDatabase;
use crate::space::has_spare_room;

pub(crate) const FILE: &str = "tenants.db";

pub(crate) const SCHEMA: Schema = Schema {
    application_id: 0,
    first_version: 6,
    migrations: &[
        migrations::split_values,
        migrations::add_scopes_and_bookmarks,
        migrations::add_usage,
        migrations::add_signups,
    ],
    tables: include_str!("schema.sql"),
};

pub(crate) struct TenantDatabase {
    database: LazyDatabase,
    settle_queue: SettleQueue,
}

impl TenantDatabase {
    pub(crate) fn new(directory: &Path) -> Self {
        let database = LazyDatabase::new(directory.join(FILE), &SCHEMA);
        Self { database, settle_queue: SettleQueue::default() }
    }

    /// Like [`run`](Self::run), but fails if the disk is nearly full. Log lines, charts, uploads
    /// and new messages use this, to leave the last space for acknowledging messages and removing
    /// dead letters.
    fn run_if_room<T: Send + 'static>(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        let path = self.database.path.clone();
        self.run(move |sql| {
            if !path.parent().is_none_or(has_spare_room) {
                let text = "the disk is nearly full".to_owned();
                return Err(sqlite_error(ffi::SQLITE_FULL, Some(text)));
            }
            request(sql)
        })
    }

    /// Runs a transaction that doesn't wait for the disk. Only a power failure can undo it, and not
    /// once a later request has waited.
    fn run_without_sync<T: Send + 'static>(
        &self,
        request: impl FnOnce(&Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        // An error closes the connection, and the next one has the usual setting.
        self.run(move |sql| {
            sql.execute_batch("PRAGMA synchronous = NORMAL")?;
            let transaction = sql.transaction()?;
            let answer = request(&transaction)?;
            transaction.commit()?;
            sql.execute_batch("PRAGMA synchronous = FULL")?;
            Ok(answer)
        })
    }

    /// Runs a statement that returns one column.
    fn select_texts(&self, select: &'static str) -> StoreResult<'_, Vec<String>> {
        self.run(move |sql| sql.prepare(select)?.query_map([], |row| row.get(0))?.collect())
    }

    fn run<T: Send + 'static>(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        self.database.run(request)
    }
}

/// The bounds of the texts that start with `tenant/`, for `>=` and `<`. Unlike a function of the
/// column, they can use its index. `0` is the character after the slash.
fn names_of(tenant: &str) -> [String; 2] {
    [format!("{tenant}/"), format!("{tenant}0")]
}
