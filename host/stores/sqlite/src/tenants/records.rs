//! The tenants' records of a single host: whether a tenant is suspended, and the id of its latest
//! reset. `pumphouse_store::tenants` explains both.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tenants::{Suspension, TenantRecord, TenantRecords};
use rusqlite::{Result, Row, params};

use super::{TenantDatabase, names_of};
use crate::connection::truncate_log;

const ADD: &str = "INSERT OR IGNORE INTO tenants VALUES (?, ?, ?, ?)";

const REPLACE_SUSPENSION: &str = "
    INSERT INTO tenants (name, suspension) VALUES (?1, ?3)
    ON CONFLICT (name) DO UPDATE SET suspension = ?3 WHERE suspension IS ?2";

const RECORD_RESET: &str = "
    INSERT INTO tenants (name, reset_id) VALUES (?, random())
    ON CONFLICT (name) DO UPDATE SET reset_id = random()";

/// The first statement finds each minute in the primary key, and then only the tenant's series.
const ERASE_ACTIVITY: [&str; 4] = [
    "WITH RECURSIVE minutes (number) AS (
        SELECT min(minute) FROM timeline
        UNION ALL
        SELECT (SELECT min(minute) FROM timeline WHERE minute > number) FROM minutes
        WHERE number IS NOT NULL
    )
    DELETE FROM timeline WHERE minute IN minutes AND series >= ? AND series < ?",
    "DELETE FROM timeline_versions WHERE handler >= ? AND handler < ?",
    "DELETE FROM timeline_deployments WHERE handler >= ? AND handler < ?",
    "UPDATE scopes SET subscription = '', source = '' WHERE handler >= ? AND handler < ?",
];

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

    fn erase_activity(&self, tenant: String) -> StoreResult<'_, ()> {
        self.run(move |sql| {
            let transaction = sql.transaction()?;
            for statement in ERASE_ACTIVITY {
                transaction.execute(statement, names_of(&tenant))?;
            }
            transaction.commit()?;
            // Fails while a backup reads the file. The next erasure then empties the log.
            let _ = truncate_log(sql);
            Ok(())
        })
    }
}

fn read(row: &Row<'_>) -> Result<(String, TenantRecord)> {
    let (tenant, suspension, reset_id, id): (_, Option<String>, _, _) = row.try_into()?;
    let suspension = suspension.as_deref().map(Suspension::from_label);
    Ok((tenant, TenantRecord { suspension, reset_id, id }))
}
