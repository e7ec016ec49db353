//! The tenants' records of a single host: whether a tenant is suspended, and the id of its latest
//! reset. `pumphouse_store::tenants` explains both.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tenants::{Suspension, TenantRecord, TenantRecords};
use rusqlite::{Result, Row, params};

use super::TenantDatabase;

const ADD: &str = "INSERT OR IGNORE INTO tenants VALUES (?, ?, ?, ?)";

const REPLACE_SUSPENSION: &str = "
    INSERT INTO tenants (name, suspension) VALUES (?1, ?3)
    ON CONFLICT (name) DO UPDATE SET suspension = ?3 WHERE suspension IS ?2";

const RECORD_RESET: &str = "
    INSERT INTO tenants (name, reset_id) VALUES (?, random())
    ON CONFLICT (name) DO UPDATE SET reset_id = random()";

impl TenantRecords for TenantDatabase {
    fn list(&self) -> StoreResult<'_, BTreeMap<String, TenantRecord>> {
        self.run(|sql| {
            let mut select =
                sql.prepare_cached("SELECT name, suspension, reset_id, id FROM tenants")?;
            select.query_map([], read)?.collect()
        })
    }

    fn add(&self, tenant: String, record: TenantRecord) -> StoreResult<'_, bool> {
        let suspension = record.suspension.map(Suspension::label);
        self.run(move |sql| {
            Ok(sql.execute(ADD, params![tenant, suspension, record.reset_id, record.id])? > 0)
        })
    }

    fn replace_suspension(
        &self,
        tenant: String,
        expected: Option<Suspension>,
        new: Option<Suspension>,
    ) -> StoreResult<'_, bool> {
        let (expected, new) = (expected.map(Suspension::label), new.map(Suspension::label));
        self.run(
            move |sql| Ok(sql.execute(REPLACE_SUSPENSION, params![tenant, expected, new])? > 0),
        )
    }

    fn record_reset(&self, tenant: String) -> StoreResult<'_, ()> {
        self.run(move |sql| sql.execute(RECORD_RESET, [tenant]).map(drop))
    }
}

fn read(row: &Row<'_>) -> Result<(String, TenantRecord)> {
    let (tenant, suspension, reset_id, id): (_, Option<String>, _, _) = row.try_into()?;
    let suspension = suspension.as_deref().map(Suspension::from_label);
    Ok((tenant, TenantRecord { suspension, reset_id, id }))
}
