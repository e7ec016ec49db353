//! The outcomes and queue lengths of the last hour, for charts. Each host adds one row for each
//! minute and series.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_contract::Timestamp;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::timeline::{
    DeploymentRow, Figures, MAX_DEPLOYMENTS, MINUTES, MinuteRow, SumQuery, Timeline,
};

use crate::database::{Database, Result, Row};
use crate::parameter::Parameter;

/// Adds a host's rows, deletes all hosts' rows that are older than `$1` minutes, and returns the
/// database's time. `LIMIT` keeps the statement fast after a long downtime, when all rows have
/// expired.
const ADD: &str = "
    WITH oldest AS (
        SELECT floor(date_part('epoch', now()) / 60)::bigint - $1 AS minute
    ), added AS (
        INSERT INTO pumphouse.timeline (host, minute, series, handled, deferred, failed, rejected,
            shared_depth, embedded_depth, in_flight)
        SELECT $2, * FROM unnest($3, $4, $5, $6, $7, $8, $9, $10, $11)
        ON CONFLICT (minute, series, host) DO NOTHING
    ), old_rows AS (
        DELETE FROM pumphouse.timeline WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM pumphouse.timeline WHERE minute < (SELECT minute FROM oldest)
            ORDER BY minute LIMIT 10000 + cardinality($3) FOR UPDATE SKIP LOCKED
        ))
    ), old_deployments AS (
        DELETE FROM pumphouse.timeline_deployments WHERE id IN (
            SELECT id FROM pumphouse.timeline_deployments
            WHERE minute < (SELECT minute FROM oldest) FOR UPDATE SKIP LOCKED
        )
    )
    SELECT floor(date_part('epoch', clock_timestamp()) * 1000)::bigint AS now";

/// Adds up the hosts' rows for the series `$1` and the minutes `$2` to `$3`. Omits the rows of host
/// `$4` from minute `$5` on. The lateral join looks up each minute of each wanted series, so the
/// rows of other series aren't read.
const SUM: &str = "
    SELECT series.name AS series, minutes.number AS minute, sums.*
    FROM generate_series($2, $3) AS minutes (number), unnest($1) AS series (name), LATERAL (
        SELECT sum(handled)::bigint AS handled, sum(deferred)::bigint AS deferred,
            sum(failed)::bigint AS failed, sum(rejected)::bigint AS rejected,
            max(shared_depth) AS shared_depth, sum(embedded_depth)::bigint AS embedded_depth,
            sum(in_flight)::bigint AS in_flight
        FROM pumphouse.timeline
        WHERE minute = minutes.number AND timeline.series = series.name
            AND NOT (host = $4 AND minute >= $5)
        HAVING count(*) > 0
    ) AS sums";

/// Records a deployment for each handler whose version has changed. If several hosts report the
/// same version, only the first changes the row. All hosts lock the rows in the same order, which
/// prevents deadlocks.
const REPORT_VERSIONS: &str = "
    WITH changed AS (
        INSERT INTO pumphouse.timeline_versions AS known
        SELECT * FROM unnest($1, $2) ORDER BY 1
        ON CONFLICT (handler) DO UPDATE SET digest = excluded.digest
        WHERE known.digest != excluded.digest
        RETURNING handler, digest
    )
    INSERT INTO pumphouse.timeline_deployments (minute, handler, digest)
    SELECT floor(date_part('epoch', now()) / 60), handler, digest FROM changed";

const SELECT_DEPLOYMENTS: &str = "
    SELECT minute, handler, digest FROM pumphouse.timeline_deployments
    WHERE $1 IS NULL OR (handler >= $1 || '/' AND handler < $1 || '0') ORDER BY id DESC LIMIT $2";

/// Has two pools, so that slow reads can't delay writes until the host drops rows.
pub(crate) struct PostgresTimeline {
    pub(crate) writer: Arc<Database>,
    pub(crate) reader: Arc<Database>,
}

impl Timeline for PostgresTimeline {
    fn add(&self, host: i64, rows: Vec<MinuteRow>) -> StoreResult<'_, Timestamp> {
        Box::pin(async move {
            let minutes = Vec::from_iter(rows.iter().map(|row| row.minute));
            let series = Vec::from_iter(rows.iter().map(|row| &row.series));
            let column = |value: fn(&Figures) -> Option<u64>| {
                Vec::from_iter(rows.iter().map(|row| value(&row.figures).map(u64::cast_signed)))
            };
            let figures = [
                column(|it| Some(it.counts.handled)),
                column(|it| Some(it.counts.deferred)),
                column(|it| Some(it.counts.failed)),
                column(|it| Some(it.counts.rejected)),
                column(|it| it.shared_depth),
                column(|it| it.embedded_depth),
                column(|it| Some(it.in_flight)),
            ];

            let mut parameters: Vec<Parameter<'_>> = vec![&MINUTES, &host, &minutes, &series];
            parameters.extend(figures.iter().map(|column| column as Parameter<'_>));

            let row = self.writer.query_one(ADD, &parameters).await?;
            row.time("now")
        })
    }

    fn sum(&self, query: SumQuery) -> StoreResult<'_, Vec<MinuteRow>> {
        Box::pin(async move {
            let parameters: [Parameter<'_>; _] = [
                &query.series,
                query.minutes.start(),
                query.minutes.end(),
                &query.host,
                &query.unconfirmed_from,
            ];
            let rows = self.reader.query(SUM, &parameters).await?;
            rows.iter().map(read_sum).collect()
        })
    }

    fn report_versions(&self, digests: BTreeMap<String, String>) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let (handlers, digests): (Vec<_>, Vec<_>) = digests.into_iter().unzip();
            self.writer.query(REPORT_VERSIONS, &[&handlers, &digests]).await.map(drop)
        })
    }

    fn deployments(&self, tenant: Option<String>) -> StoreResult<'_, Vec<DeploymentRow>> {
        Box::pin(async move {
            let rows = self.reader.query(SELECT_DEPLOYMENTS, &[&tenant, &MAX_DEPLOYMENTS]).await?;
            rows.iter().map(read_deployment).collect()
        })
    }
}

fn read_sum(row: &Row<'_>) -> Result<MinuteRow> {
    let figures = Figures {
        counts: Counts {
            handled: row.unsigned("handled")?,
            deferred: row.unsigned("deferred")?,
            failed: row.unsigned("failed")?,
            rejected: row.unsigned("rejected")?,
        },
        shared_depth: row.get::<Option<i64>>("shared_depth")?.map(i64::unsigned_abs),
        embedded_depth: row.get::<Option<i64>>("embedded_depth")?.map(i64::unsigned_abs),
        in_flight: row.unsigned("in_flight")?,
    };
    Ok(MinuteRow { minute: row.get("minute")?, series: row.get("series")?, figures })
}

fn read_deployment(row: &Row<'_>) -> Result<DeploymentRow> {
    Ok(DeploymentRow {
        minute: row.get("minute")?,
        handler: row.get("handler")?,
        digest: row.get("digest")?,
    })
}
