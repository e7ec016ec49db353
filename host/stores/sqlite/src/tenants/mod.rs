//! The tenants' data of a single host: versions, secrets, tokens, usage, log lines and charts. It is
//! in a separate SQLite file, so that a large upload never delays deduplication.

mod bookmarks;
mod logs;
mod migrations;
mod records;
mod scopes;
mod secrets;
mod timeline;
mod tokens;
mod usage;
mod versions;

use std::path::Path;

use pumphouse_contract::store::StoreResult;
use pumphouse_disk::Schema;
use rusqlite::{Connection, Result, ffi};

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
    ],
    tables: include_str!("schema.sql"),
};

pub(crate) struct TenantDatabase(LazyDatabase);

impl TenantDatabase {
    pub(crate) fn new(directory: &Path) -> Self {
        Self(LazyDatabase::new(directory.join(FILE), &SCHEMA))
    }

    /// Like [`run`](Self::run), but fails if the disk is nearly full. Log lines, charts and uploads
    /// use this, to leave the last space for acknowledging messages and removing dead letters.
    fn run_if_room(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<()> + Send + 'static,
    ) -> StoreResult<'_, ()> {
        let path = self.0.path.clone();
        self.run(move |sql| {
            if !path.parent().is_none_or(has_spare_room) {
                let text = "the disk is nearly full".to_owned();
                return Err(sqlite_error(ffi::SQLITE_FULL, Some(text)));
            }
            request(sql)
        })
    }

    fn run<T: Send + 'static>(
        &self,
        request: impl FnOnce(&mut Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        self.0.run(request)
    }
}
