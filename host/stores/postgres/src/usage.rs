//! The [daily usage](pumphouse_store::usage) that all hosts add to.

use std::sync::Arc;

use pumphouse_contract::metering::Metered;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::usage::{DailyUsage, MAX_PER_DAY, UsageBatch, UsageQuery};

use crate::database::{Database, Result, Row};
use crate::parameter::{Parameter, to_bigint};

/// `new_batch` is empty if the batch was added before. All hosts lock the rows in the same order,
/// which prevents deadlocks.
const ADD: &str = "
    WITH new_batch AS (
        INSERT INTO pumphouse.usage_writers AS known VALUES ($1, $2)
        ON CONFLICT (writer) DO UPDATE SET last_batch = $2 WHERE known.last_batch < $2
        RETURNING 1
    )
    INSERT INTO pumphouse.usage AS known
    SELECT * FROM unnest($4, $5, $6, $7, $8, $9, $10, $11) AS new (tenant, tenant_id)
    WHERE EXISTS (TABLE new_batch)
        AND tenant_id = coalesce(
            (SELECT id FROM pumphouse.signups WHERE name = tenant),
            (SELECT id FROM pumphouse.tenants WHERE name = tenant), 0)
    ORDER BY 1, 2, 3
    ON CONFLICT (tenant, tenant_id, day) DO UPDATE SET
        calls = least(known.calls + excluded.calls, $3),
        cpu_micros = least(known.cpu_micros + excluded.cpu_micros, $3),
        requests = least(known.requests + excluded.requests, $3),
        sent_bytes = least(known.sent_bytes + excluded.sent_bytes, $3),
        published_bytes = least(known.published_bytes + excluded.published_bytes, $3)";

/// Checks the id again, because an addition that runs during an erasure can leave a row behind.
const SUM: &str = "
    SELECT tenant, sum(calls)::bigint AS calls, sum(cpu_micros)::bigint AS cpu_micros,
        sum(requests)::bigint AS requests, sum(sent_bytes)::bigint AS sent_bytes,
        sum(published_bytes)::bigint AS published_bytes
    FROM pumphouse.usage
    WHERE ($1 IS NULL OR tenant = ANY ($1)) AND day >= $2 AND day < $3 AND tenant > $4
        AND tenant_id = coalesce(
            (SELECT id FROM pumphouse.signups WHERE name = tenant),
            (SELECT id FROM pumphouse.tenants WHERE name = tenant COLLATE \"default\"), 0)
    GROUP BY tenant ORDER BY tenant LIMIT $5";

const ERASE: &str = "
    WITH renewed AS (
        INSERT INTO pumphouse.tenants (name, id) VALUES ($1, $2)
        ON CONFLICT (name) DO UPDATE SET id = $2
    )
    DELETE FROM pumphouse.usage WHERE tenant = $1 RETURNING 1";

/// Has two pools, so that a slow sum doesn't delay the writes.
pub(crate) struct PostgresUsage {
    pub(crate) writer: Arc<Database>,
    pub(crate) reader: Arc<Database>,
}

impl DailyUsage for PostgresUsage {
    fn add(&self, batch: UsageBatch) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let UsageBatch { writer, number, rows } = &batch;
            let tenants = Vec::from_iter(rows.iter().map(|row| &row.tenant));
            let ids = Vec::from_iter(rows.iter().map(|row| row.tenant_id));
            let days = Vec::from_iter(rows.iter().map(|row| row.day.to_string()));
            let mut figures: [Vec<i64>; 5] = Default::default();
            for row in rows {
                figures.iter_mut().zip(row.figures()).for_each(|(column, it)| column.push(it));
            }

            let mut parameters: Vec<Parameter<'_>> =
                vec![writer, number, &MAX_PER_DAY, &tenants, &ids, &days];
            parameters.extend(figures.iter().map(|column| column as Parameter<'_>));
            self.writer.query(ADD, &parameters).await.map(drop)
        })
    }

    fn sum(&self, query: UsageQuery) -> StoreResult<'_, Vec<(String, Metered)>> {
        Box::pin(async move {
            let UsageQuery { tenants, days, after, limit } = query;
            let (since, until) = (days.start.to_string(), days.end.to_string());
            let parameters: [Parameter<'_>; _] =
                [&tenants, &since, &until, &after, &to_bigint(limit)];
            self.reader.query(SUM, &parameters).await?.iter().map(read_sum).collect()
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let id: i64 = rand::random();
            Ok(!self.writer.query(ERASE, &[&tenant, &id]).await?.is_empty())
        })
    }
}

fn read_sum(row: &Row<'_>) -> Result<(String, Metered)> {
    let used = Metered {
        calls: row.unsigned("calls")?,
        cpu_micros: row.unsigned("cpu_micros")?,
        requests: row.unsigned("requests")?,
        sent_bytes: row.unsigned("sent_bytes")?,
        published_bytes: row.unsigned("published_bytes")?,
    };
    Ok((row.get("tenant")?, used))
}
