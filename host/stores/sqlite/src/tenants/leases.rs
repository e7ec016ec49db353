//! The leases on tenants on plans. `signups.wake_at` alone says when a host must lease a tenant, so
//! finding work never reads a tenant that is idle, suspended or blocked.

use std::time::Duration;

use pumphouse_store::backlogs::delay_micros;
use pumphouse_store::signups::Release;
use rusqlite::{Connection, Result, params};
use serde_json::json;

use crate::time::now_micros;

const SELECT_WAITING: &str = "
    SELECT name FROM signups INDEXED BY signups_by_wake_time
    WHERE state = 'active' AND wake_at <= ? AND plan IN (SELECT value FROM json_each(?))
    ORDER BY wake_at LIMIT ?";

const LEASE: &str = "UPDATE signups SET host = ?, wake_at = ? WHERE name = ?";

const RENEW: &str = "
    UPDATE signups SET wake_at = ? WHERE host = ? AND name IN (SELECT value FROM json_each(?))
    RETURNING name";

/// Releases the tenant `?1` of host `?2` at the time `?3`, unless it has the revision `?4`.
const RELEASE_CHANGED: &str = "
    UPDATE signups SET host = NULL, wake_at = iif(backlog > 0, ?3, NULL)
    WHERE name = ?1 AND host = ?2 AND revision != ?4";

/// Releases the tenant `?1` of host `?2` at the time `?3`. It wakes when a message in the open
/// queues `?4` is due, or at the time `?5` if other queues have messages.
const RELEASE: &str = "
    UPDATE signups SET host = NULL, open_queues = ?4, retry_at = ?5, configuration = ?6,
        wake_at = max(?3, (SELECT min(at) FROM (
            SELECT (
                SELECT min(due_at) FROM backlog_messages
                WHERE tenant_id = signups.id AND queue = value
            ) AS at FROM json_each(?4)
            UNION ALL
            SELECT ?5 WHERE ?5 IS NOT NULL AND EXISTS (
                SELECT 1 FROM backlog_messages
                WHERE tenant_id = signups.id AND queue NOT IN (SELECT value FROM json_each(?4))
            )
        )))
    WHERE name = ?1 AND host = ?2";

const UNBLOCK: &str = "
    UPDATE signups SET open_queues = NULL, retry_at = NULL, configuration = NULL,
        wake_at = iif(host IS NULL AND backlog > 0 AND EXISTS (
            SELECT 1 FROM backlog_messages
            WHERE tenant_id = signups.id AND queue NOT IN (SELECT value FROM json_each(open_queues))
        ), min(coalesce(wake_at, ?2), ?2), wake_at)
    WHERE configuration != ?1";

/// Returns the names of the leased tenants, longest wait first.
pub(super) fn lease(
    sql: &Connection,
    host: i64,
    plans: &[String],
    max: usize,
    duration: Duration,
) -> Result<Vec<String>> {
    let now = now_micros();
    let values = (now, json!(plans).to_string(), i64::try_from(max).unwrap_or(i64::MAX));
    let mut select = sql.prepare_cached(SELECT_WAITING)?;
    let names = select.query_map(values, |row| row.get(0))?.collect::<Result<Vec<String>>>()?;

    for name in &names {
        sql.prepare_cached(LEASE)?.execute((host, now + delay_micros(duration), name))?;
    }
    Ok(names)
}

pub(super) fn renew(
    sql: &Connection,
    host: i64,
    names: &[String],
    duration: Duration,
) -> Result<Vec<String>> {
    let values = (now_micros() + delay_micros(duration), host, json!(names).to_string());
    sql.prepare_cached(RENEW)?.query_map(values, |row| row.get(0))?.collect()
}

pub(super) fn release(sql: &Connection, host: i64, release: &Release) -> Result<()> {
    let Release { name, revision, open_queues, retry_after, configuration } = release;
    let now = now_micros();
    if sql.prepare_cached(RELEASE_CHANGED)?.execute((name, host, now, revision))? > 0 {
        return Ok(());
    }

    let retry_at = retry_after.map(|delay| now + delay_micros(delay));
    let values = params![name, host, now, json!(open_queues).to_string(), retry_at, configuration];
    sql.prepare_cached(RELEASE)?.execute(values).map(drop)
}

pub(super) fn unblock(sql: &Connection, configuration: &str) -> Result<()> {
    sql.execute(UNBLOCK, (configuration, now_micros())).map(drop)
}
