//! The secrets that the tenants of a single host have set.

use std::collections::BTreeMap;

use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::secrets::{Secrets, StoredSecrets};
use rusqlite::{OptionalExtension, Result, Row, params};

use super::{TenantDatabase, names_of};

const SELECT_REVISIONS: &str =
    "SELECT handler, revision FROM secrets INDEXED BY secrets_without_plan WHERE NOT is_on_plan";

const SELECT_REVISIONS_OF: &str =
    "SELECT handler, revision FROM secrets WHERE handler >= ? AND handler < ?";

const SELECT_DOCUMENT: &str = "SELECT handler, revision, document FROM secrets WHERE handler = ?";

/// Adds a handler's document, or replaces it if it has the expected revision `?3`. If `?3` is null,
/// the comparison is never true, so an existing row stays.
const WRITE: &str = "
    INSERT INTO secrets VALUES (?1, random(), ?2,
        EXISTS (SELECT 1 FROM signups WHERE name = substr(?1, 1, instr(?1, '/') - 1)))
    ON CONFLICT (handler) DO UPDATE SET revision = random(), document = ?2 WHERE revision = ?3";

impl Secrets for TenantDatabase {
    fn revisions(&self) -> StoreResult<'_, BTreeMap<String, i64>> {
        self.run(|sql| {
            let mut select = sql.prepare_cached(SELECT_REVISIONS)?;
            select.query_map([], |row| row.try_into())?.collect()
        })
    }

    fn revisions_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, i64>> {
        self.run(move |sql| {
            let mut select = sql.prepare_cached(SELECT_REVISIONS_OF)?;
            select.query_map(names_of(&tenant), |row| row.try_into())?.collect()
        })
    }

    fn read(&self, handlers: Vec<String>) -> StoreResult<'_, Vec<StoredSecrets>> {
        self.run(move |sql| {
            let mut select = sql.prepare_cached(SELECT_DOCUMENT)?;
            let mut found = Vec::new();
            for handler in handlers {
                found.extend(select.query_row([handler], read).optional()?);
            }
            Ok(found)
        })
    }

    fn write(
        &self,
        handler: String,
        revision: Option<i64>,
        document: String,
    ) -> StoreResult<'_, bool> {
        self.run(move |sql| Ok(sql.execute(WRITE, params![handler, document, revision])? > 0))
    }
}

impl TenantDatabase {
    /// Copies the secrets to a shared store. Skips the handlers that already have secrets there.
    pub(crate) async fn copy_secrets(&self, to: &dyn Secrets) -> Result<(), StoreError> {
        for handler in self.select_texts("SELECT handler FROM secrets").await? {
            for stored in Secrets::read(self, vec![handler]).await? {
                to.write(stored.handler, None, stored.document).await?;
            }
        }
        Ok(())
    }
}

fn read(row: &Row<'_>) -> Result<StoredSecrets> {
    let (handler, revision, document) = row.try_into()?;
    Ok(StoredSecrets { handler, revision, document })
}
