//! The [daily usage](pumphouse_store::usage) of a single host's tenants.

use pumphouse_contract::metering::Metered;
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::Store;
use pumphouse_store::usage::{DailyUsage, MAX_PER_DAY, UsageBatch, UsageQuery, UsageRow};
use rusqlite::types::Type;
use rusqlite::{Error, Result, Row, params};
use serde_json::json;

use super::TenantDatabase;

/// Changes no row if the batch was added before.
const RECORD_BATCH: &str = "
    INSERT INTO usage_writers VALUES (?1, ?2)
    ON CONFLICT (writer) DO UPDATE SET last_batch = ?2 WHERE last_batch < ?2";

const ADD: &str = "
    INSERT INTO usage SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8
    WHERE ?2 = coalesce(
        (SELECT id FROM signups WHERE name = ?1), (SELECT id FROM tenants WHERE name = ?1), 0)
    ON CONFLICT (tenant, tenant_id, day) DO UPDATE SET
        calls = min(calls + ?4, ?9), cpu_micros = min(cpu_micros + ?5, ?9),
        requests = min(requests + ?6, ?9), sent_bytes = min(sent_bytes + ?7, ?9),
        published_bytes = min(published_bytes + ?8, ?9)";

const RENEW_ID: &str = "
    INSERT INTO tenants (name, id) VALUES (?, random()) ON CONFLICT (name) DO UPDATE SET id = random()";

/// Hides the rows of a tenant of the configuration whose name has signed up since.
const HAS_CURRENT_ID: &str = "tenant_id = coalesce(
    (SELECT id FROM signups WHERE name = tenant), (SELECT id FROM tenants WHERE name = tenant), 0)";

const ROWS_PER_BATCH: usize = 1_000;

impl DailyUsage for TenantDatabase {
    fn add(&self, batch: UsageBatch) -> StoreResult<'_, ()> {
        self.run(move |sql| {
            let transaction = sql.transaction()?;
            if transaction.prepare_cached(RECORD_BATCH)?.execute([batch.writer, batch.number])? == 0
            {
                return Ok(());
            }

            for row @ UsageRow { tenant, tenant_id, day, .. } in &batch.rows {
                let ([calls, cpu, requests, sent, published], day) =
                    (row.figures(), day.to_string());
                let values = params![
                    tenant,
                    tenant_id,
                    day,
                    calls,
                    cpu,
                    requests,
                    sent,
                    published,
                    MAX_PER_DAY
                ];
                transaction.prepare_cached(ADD)?.execute(values)?;
            }
            transaction.commit()
        })
    }

    fn sum(&self, query: UsageQuery) -> StoreResult<'_, Vec<(String, Metered)>> {
        let UsageQuery { tenants, days, after, limit } = query;
        // Two statements, because SQLite would use no index for a condition with `OR`.
        let is_wanted = match tenants {
            Some(_) => "tenant IN (SELECT value FROM json_each(?1))",
            None => "?1 IS NULL",
        };
        let select = format!(
            "SELECT sum(calls), sum(cpu_micros), sum(requests), sum(sent_bytes), sum(published_bytes), tenant
            FROM usage WHERE {is_wanted} AND day >= ?2 AND day < ?3 AND tenant > ?4
                AND {HAS_CURRENT_ID}
            GROUP BY tenant ORDER BY tenant LIMIT ?5"
        );

        let tenants = tenants.map(|names| json!(names).to_string());
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        let values = (tenants, days.start.to_string(), days.end.to_string(), after, limit);
        self.run(move |sql| {
            let read = |row: &Row<'_>| Ok((row.get("tenant")?, read_figures(row)?));
            sql.prepare_cached(&select)?.query_map(values, read)?.collect()
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        self.run(move |sql| {
            let transaction = sql.transaction()?;
            transaction.execute(RENEW_ID, [&tenant])?;
            let removed = transaction.execute("DELETE FROM usage WHERE tenant = ?", [&tenant])?;
            transaction.commit().map(|()| removed > 0)
        })
    }
}

impl TenantDatabase {
    /// Adds all usage to `shared`. The batches are the same each time, so a repeat adds nothing.
    pub(crate) async fn copy_usage(&self, shared: &Store) -> Result<(), StoreError> {
        let own = self.run(move |sql| {
            // None of this file's writers has written to the shared store.
            let any_writer = "SELECT coalesce(min(writer), 0) FROM usage_writers";
            let writer = sql.query_row(any_writer, [], |row| row.get(0))?;
            let select = format!(
                "SELECT calls, cpu_micros, requests, sent_bytes, published_bytes, tenant, day,
                    coalesce((SELECT id FROM signups WHERE name = tenant), 0) AS signup_id
                FROM usage WHERE {HAS_CURRENT_ID} ORDER BY day, tenant"
            );
            let rows = sql.prepare(&select)?.query_map([], read_row)?.collect::<Result<Vec<_>>>();
            Ok((writer, rows?))
        });
        let ((writer, mut rows), records) = (own.await?, shared.tenants.list().await?);

        for row in rows.iter_mut().filter(|row| row.tenant_id == 0) {
            row.tenant_id = records.get(&row.tenant).map_or(0, |record| record.id);
        }
        for (number, rows) in (1..).zip(rows.chunks(ROWS_PER_BATCH)) {
            shared.usage.add(UsageBatch { writer, number, rows: rows.to_vec() }).await?;
        }
        Ok(())
    }
}

/// Leaves the tenant's id at 0, unless it is on a plan.
fn read_row(row: &Row<'_>) -> Result<UsageRow> {
    let day = row.get::<_, String>("day")?.parse();
    let day =
        day.map_err(|text: &str| Error::FromSqlConversionFailure(6, Type::Text, text.into()))?;
    Ok(UsageRow {
        tenant: row.get("tenant")?,
        tenant_id: row.get("signup_id")?,
        day,
        used: read_figures(row)?,
    })
}

/// Reads the first five columns.
fn read_figures(row: &Row<'_>) -> Result<Metered> {
    let figure = |column: usize| row.get(column).map(i64::unsigned_abs);
    Ok(Metered::from_array([figure(0)?, figure(1)?, figure(2)?, figure(3)?, figure(4)?]))
}
