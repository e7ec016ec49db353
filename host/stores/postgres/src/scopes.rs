//! The [records of scopes](pumphouse_contract::scopes) that hosts share.

use std::sync::Arc;

use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord, Scopes};
use pumphouse_contract::store::StoreResult;

use crate::database::{Database, Result, Row};

const SELECT: &str =
    "SELECT first_name, subscription, source FROM pumphouse.scopes WHERE handler = $1";

const SAVE: &str = "
    INSERT INTO pumphouse.scopes VALUES ($1, $2, $3, $4)
    ON CONFLICT (handler, first_name) DO UPDATE SET subscription = $3, source = $4";

pub(crate) struct PostgresScopes(pub(crate) Arc<Database>);

impl Scopes for PostgresScopes {
    fn list<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Vec<ScopeRecord>> {
        Box::pin(async move { self.0.query(SELECT, &[&handler]).await?.iter().map(read).collect() })
    }

    fn save<'a>(&'a self, handler: &'a str, record: &'a ScopeRecord) -> StoreResult<'a, ()> {
        let ScopeRecord { first_name, owner: ScopeOwner { name, source } } = record;
        Box::pin(async move {
            self.0.query(SAVE, &[&handler, first_name, name, source]).await.map(drop)
        })
    }
}

fn read(row: &Row<'_>) -> Result<ScopeRecord> {
    let owner = ScopeOwner { name: row.get("subscription")?, source: row.get("source")? };
    Ok(ScopeRecord { first_name: row.get("first_name")?, owner })
}
