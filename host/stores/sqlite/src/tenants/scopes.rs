//! The [records of scopes](pumphouse_contract::scopes) of a single host.

use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord, Scopes};
use pumphouse_contract::store::{StoreError, StoreResult};
use rusqlite::{Result, Row};

use super::TenantDatabase;

const SELECT: &str = "SELECT first_name, subscription, source FROM scopes WHERE handler = ?";
const SAVE: &str = "INSERT OR REPLACE INTO scopes VALUES (?, ?, ?, ?)";

impl Scopes for TenantDatabase {
    fn list<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Vec<ScopeRecord>> {
        let handler = handler.to_owned();
        self.run(move |sql| sql.prepare_cached(SELECT)?.query_map([handler], read)?.collect())
    }

    fn save<'a>(&'a self, handler: &'a str, record: &'a ScopeRecord) -> StoreResult<'a, ()> {
        let ScopeRecord { first_name, owner } = record.clone();
        let values = [handler.to_owned(), first_name, owner.name, owner.source];
        self.run(move |sql| sql.execute(SAVE, values).map(drop))
    }
}

impl TenantDatabase {
    /// Copies the records that `shared` lacks.
    pub(crate) async fn copy_scopes(&self, shared: &dyn Scopes) -> Result<(), StoreError> {
        let handlers = self.run(|sql| {
            let mut select = sql.prepare("SELECT DISTINCT handler FROM scopes")?;
            select.query_map([], |row| row.get(0))?.collect::<Result<Vec<String>>>()
        });
        for handler in handlers.await? {
            let known = shared.list(&handler).await?;
            for record in self.list(&handler).await? {
                if !known.iter().any(|it| it.first_name == record.first_name) {
                    shared.save(&handler, &record).await?;
                }
            }
        }
        Ok(())
    }
}

fn read(row: &Row<'_>) -> Result<ScopeRecord> {
    let (first_name, name, source) = row.try_into()?;
    Ok(ScopeRecord { first_name, owner: ScopeOwner { name, source } })
}
