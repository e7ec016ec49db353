//! The outcomes and queue lengths of the last hour, for charts. There is a row for each minute and
//! series. The host gets a new id at each start, so even a single host can have several rows for
//! one minute, which are added up.

use std::collections::BTreeMap;

use pumphouse_contract::Timestamp;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::timeline::{
    DeploymentRow, Figures, MAX_DEPLOYMENTS, MINUTES, MinuteRow, SumQuery, Timeline, minute_of,
};
use rusqlite::{Connection, Result, Row, params};
use serde_json::json;

use super::{TenantDatabase, names_of};
use crate::time::now;

const INSERT: &str = "INSERT OR IGNORE INTO timeline VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
const DELETE_OLD: [&str; 2] =
    ["DELETE FROM timeline WHERE minute < ?", "DELETE FROM timeline_deployments WHERE minute < ?"];

/// Adds up the rows of each minute and series. The minutes are a list instead of a range, because
/// SQLite can then look up each pair in the primary key, and doesn't read the other series.
const SUM: &str = "
    SELECT minute, series, sum(handled), sum(deferred), sum(failed), sum(rejected),
        max(shared_depth), sum(embedded_depth), sum(in_flight)
    FROM timeline
    WHERE minute IN (SELECT value FROM json_each(?)) AND series IN (SELECT value FROM json_each(?))
        AND NOT (host = ? AND minute >= ?)
    GROUP BY minute, series";

const SET_VERSION: &str = "
    INSERT INTO timeline_versions VALUES (?, ?)
    ON CONFLICT (handler) DO UPDATE SET digest = excluded.digest WHERE digest != excluded.digest";
const INSERT_DEPLOYMENT: &str = "INSERT INTO timeline_deployments VALUES (NULL, ?, ?, ?)";
const SELECT_DEPLOYMENTS: &str =
    "SELECT minute, handler, digest FROM timeline_deployments ORDER BY id DESC LIMIT ?";
const SELECT_DEPLOYMENTS_OF: &str = "
    SELECT minute, handler, digest FROM timeline_deployments INDEXED BY timeline_deployments_by_handler
    WHERE handler >= ? AND handler < ? ORDER BY id DESC LIMIT ?";

impl Timeline for TenantDatabase {
    fn add(&self, host: i64, rows: Vec<MinuteRow>) -> StoreResult<'_, Timestamp> {
        Box::pin(async move {
            // Skip an empty write, so that the caller gets the time even if the disk is full.
            if !rows.is_empty() {
                self.run_if_room(move |sql| add(sql, host, &rows)).await?;
            }
            Ok(now())
        })
    }

    fn sum(&self, query: SumQuery) -> StoreResult<'_, Vec<MinuteRow>> {
        let SumQuery { series, minutes, host, unconfirmed_from } = query;
        let (minutes, series) = (json!(Vec::from_iter(minutes)), json!(series));

        self.run(move |sql| {
            let values = params![minutes.to_string(), series.to_string(), host, unconfirmed_from];
            sql.prepare_cached(SUM)?.query_map(values, read_sum)?.collect()
        })
    }

    fn report_versions(&self, digests: BTreeMap<String, String>) -> StoreResult<'_, ()> {
        self.run_if_room(move |sql| {
            let (transaction, minute) = (sql.transaction()?, minute_of(now()));
            for (handler, digest) in &digests {
                if transaction.prepare_cached(SET_VERSION)?.execute([handler, digest])? > 0 {
                    let mut insert = transaction.prepare_cached(INSERT_DEPLOYMENT)?;
                    insert.execute(params![minute, handler, digest])?;
                }
            }
            transaction.commit()
        })
    }

    fn deployments(&self, tenant: Option<String>) -> StoreResult<'_, Vec<DeploymentRow>> {
        self.run(move |sql| {
            let Some([from, to]) = tenant.as_deref().map(names_of) else {
                let mut select = sql.prepare_cached(SELECT_DEPLOYMENTS)?;
                return select.query_map([MAX_DEPLOYMENTS], read_deployment)?.collect();
            };
            let mut select = sql.prepare_cached(SELECT_DEPLOYMENTS_OF)?;
            select.query_map((from, to, MAX_DEPLOYMENTS), read_deployment)?.collect()
        })
    }
}

fn add(sql: &mut Connection, host: i64, rows: &[MinuteRow]) -> Result<()> {
    let transaction = sql.transaction()?;
    for delete in DELETE_OLD {
        transaction.execute(delete, [minute_of(now()) - MINUTES])?;
    }

    for MinuteRow { minute, series, figures } in rows {
        transaction.prepare_cached(INSERT)?.execute(params![
            minute,
            series,
            host,
            figures.counts.handled.cast_signed(),
            figures.counts.deferred.cast_signed(),
            figures.counts.failed.cast_signed(),
            figures.counts.rejected.cast_signed(),
            figures.shared_depth.map(u64::cast_signed),
            figures.embedded_depth.map(u64::cast_signed),
            figures.in_flight.cast_signed(),
        ])?;
    }
    transaction.commit()
}

fn read_sum(row: &Row<'_>) -> Result<MinuteRow> {
    let count = |column: usize| row.get(column).map(i64::unsigned_abs);
    let depth = |column: usize| row.get(column).map(|it: Option<i64>| it.map(i64::unsigned_abs));

    let counts =
        Counts { handled: count(2)?, deferred: count(3)?, failed: count(4)?, rejected: count(5)? };
    let figures = Figures {
        counts,
        shared_depth: depth(6)?,
        embedded_depth: depth(7)?,
        in_flight: count(8)?,
    };
    Ok(MinuteRow { minute: row.get(0)?, series: row.get(1)?, figures })
}

fn read_deployment(row: &Row<'_>) -> Result<DeploymentRow> {
    let (minute, handler, digest) = row.try_into()?;
    Ok(DeploymentRow { minute, handler, digest })
}
