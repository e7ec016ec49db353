//! The tenants' records: whether a tenant is suspended, and the id of its latest reset.
//! `pumphouse_store::tenants` explains both.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::tenants::{Suspension, TenantRecord, TenantRecords};

use crate::database::{Database, Result, Row};

const SELECT_ALL: &str = "SELECT name, suspension, reset_id, id FROM pumphouse.tenants";

const ADD: &str = "INSERT INTO pumphouse.tenants VALUES ($1, $2, $3, $4) ON CONFLICT (name) DO NOTHING RETURNING 1";

const REPLACE_SUSPENSION: &str = "
    INSERT INTO pumphouse.tenants (name, suspension) VALUES ($1, $3)
    ON CONFLICT (name) DO UPDATE SET suspension = $3
    WHERE tenants.suspension IS NOT DISTINCT FROM $2
    RETURNING 1";

const RECORD_RESET: &str = "
    INSERT INTO pumphouse.tenants (name, reset_id) VALUES ($1, $2)
    ON CONFLICT (name) DO UPDATE SET reset_id = $2";

/// `minutes` finds each minute in the timeline's primary key, so that only the tenant's series are
/// read.
const ERASE_ACTIVITY: &str = "
    WITH RECURSIVE minutes (number) AS (
        SELECT min(minute) FROM pumphouse.timeline
        UNION ALL
        SELECT (SELECT min(minute) FROM pumphouse.timeline WHERE minute > number) FROM minutes
        WHERE number IS NOT NULL
    ), series AS (
        DELETE FROM pumphouse.timeline
        WHERE minute = ANY (ARRAY(TABLE minutes)) AND series >= $1 || '/' AND series < $1 || '0'
    ), versions AS (
        DELETE FROM pumphouse.timeline_versions WHERE handler >= $1 || '/' AND handler < $1 || '0'
    ), deployments AS (
        DELETE FROM pumphouse.timeline_deployments WHERE handler >= $1 || '/' AND handler < $1 || '0'
    )
    UPDATE pumphouse.scopes SET subscription = '', source = ''
    WHERE handler >= $1 || '/' AND handler < $1 || '0'";

pub(crate) struct PostgresTenants {
    pub(crate) database: Arc<Database>,
}

impl TenantRecords for PostgresTenants {
    fn list(&self) -> StoreResult<'_, BTreeMap<String, TenantRecord>> {
        Box::pin(async { self.database.query(SELECT_ALL, &[]).await?.iter().map(read).collect() })
    }

    fn add(&self, tenant: String, record: TenantRecord) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let suspension = record.suspension.map(Suspension::label);
            let rows = self
                .database
                .query(ADD, &[&tenant, &suspension, &record.reset_id, &record.id])
                .await?;
            Ok(!rows.is_empty())
        })
    }

    fn replace_suspension(
        &self,
        tenant: String,
        expected: Option<Suspension>,
        new: Option<Suspension>,
    ) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let (expected, new) = (expected.map(Suspension::label), new.map(Suspension::label));
            let rows = self.database.query(REPLACE_SUSPENSION, &[&tenant, &expected, &new]).await?;
            Ok(!rows.is_empty())
        })
    }

    fn record_reset(&self, tenant: String) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let reset_id: i64 = rand::random();
            self.database.query(RECORD_RESET, &[&tenant, &reset_id]).await.map(drop)
        })
    }

    fn erase_activity(&self, tenant: String) -> StoreResult<'_, ()> {
        Box::pin(async move { self.database.query(ERASE_ACTIVITY, &[&tenant]).await.map(drop) })
    }
}

fn read(row: &Row<'_>) -> Result<(String, TenantRecord)> {
    let suspension = row.get::<Option<&str>>("suspension")?.map(Suspension::from_label);
    Ok((
        row.get("name")?,
        TenantRecord { suspension, reset_id: row.get("reset_id")?, id: row.get("id")? },
    ))
}
