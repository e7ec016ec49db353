//! The heartbeats of the hosts that share the store, and the pauses and holds of their
//! subscriptions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::cluster::{Cluster, HOST_TIMEOUT, Heartbeat, SILENT_HOST_RETENTION};
use pumphouse_store::dead_letters::Jobs;
use pumphouse_store::pauses::{PauseState, Pauses};
use pumphouse_store::tokens::SignInCodes;

use crate::database::{Database, Result, Row};
use crate::jobs::PostgresJobs;
use crate::parameter::Parameter;
use crate::sign_in_codes::PostgresSignInCodes;

/// Records the heartbeat of host `$1` with the report `$2`, and counts the other living hosts. The
/// `CASE` reuses the stored value of an unchanged report, so that PostgreSQL doesn't write a large
/// report again every second.
const HEARTBEAT: &str = "
    WITH own AS (
        INSERT INTO pumphouse.hosts VALUES ($1, $2, now())
        ON CONFLICT (id) DO UPDATE
        SET seen_at = now(), report = CASE WHEN hosts.report = $2 THEN hosts.report ELSE $2 END
    )
    SELECT count(*) AS others, (SELECT max(version) FROM pumphouse.migrations) AS schema_version
    FROM pumphouse.hosts WHERE id != $1 AND seen_at > now() - make_interval(secs => $3)";

const SELECT_OTHER_HOSTS: &str = "
    SELECT report, date_part('epoch', now() - seen_at) AS age FROM pumphouse.hosts
    WHERE id != $1 AND seen_at > now() - make_interval(secs => $2)";

/// Removes the other hosts that have this host's name. The name is the first field of a report, and
/// `$2` is this host's report. Those hosts are normally earlier runs of this host. If one is in
/// fact alive, its next heartbeat adds its row again.
const REMOVE_EARLIER_RUNS: &str = r#"
    DELETE FROM pumphouse.hosts
    WHERE id != $1 AND starts_with(report, substring($2 FROM '^[{]"name":"[^"]*"'))"#;

const LEAVE: &str = "DELETE FROM pumphouse.hosts WHERE id = $1";

const HOLD: &str = "
    INSERT INTO pumphouse.pauses (subscription, held_until)
    VALUES ($1, now() + make_interval(secs => $2))
    ON CONFLICT (subscription) DO UPDATE
    SET held_until = greatest(pauses.held_until, excluded.held_until)";

const SELECT_PAUSES: &str = "
    SELECT subscription, is_paused, revision, is_by_operator,
        coalesce(date_part('epoch', held_until - now()), 0) AS held_for
    FROM pumphouse.pauses";

/// Pauses (`$2`) or resumes the subscription `$1`. `$3` says whether the operator asks. Returns no
/// row if a tenant tries to change the operator's pause. The revision is the time in microseconds,
/// so it still increases after a backup was restored.
const SET_PAUSED: &str = "
    INSERT INTO pumphouse.pauses VALUES ($1, $2, date_part('epoch', now()) * 1000000, $3)
    ON CONFLICT (subscription) DO UPDATE
    SET is_paused = $2,
        is_by_operator = $3,
        revision = greatest(pauses.revision + 1, excluded.revision),
        held_until = CASE WHEN $2 THEN pauses.held_until END
    WHERE $3 OR NOT (pauses.is_paused AND pauses.is_by_operator)
    RETURNING revision";

const RESTORE_PAUSE: &str = "
    INSERT INTO pumphouse.pauses VALUES ($1, true, $2, $3)
    ON CONFLICT (subscription) DO UPDATE SET is_paused = true, revision = $2, is_by_operator = $3
    WHERE pauses.revision < $2
    RETURNING 1";

pub(crate) struct PostgresCluster {
    database: Arc<Database>,
    host_id: i64,
    has_joined: AtomicBool,
    jobs: PostgresJobs,
    sign_in_codes: Arc<PostgresSignInCodes>,
}

impl PostgresCluster {
    pub(crate) fn new(
        database: Arc<Database>,
        jobs: PostgresJobs,
        codes: PostgresSignInCodes,
    ) -> Self {
        Self {
            database,
            host_id: rand::random(),
            has_joined: AtomicBool::new(false),
            jobs,
            sign_in_codes: Arc::new(codes),
        }
    }
}

impl Cluster for PostgresCluster {
    /// Also notices if a newer host has migrated the database. All later requests then fail.
    fn heartbeat(&self, report: String) -> StoreResult<'_, u32> {
        Box::pin(async move {
            let Self { database, host_id, .. } = self;
            let seconds = HOST_TIMEOUT.as_secs_f64();

            let row = database.query_one(HEARTBEAT, &[host_id, &report, &seconds]).await?;
            database.connector().set_schema_version(row.get("schema_version")?);
            if !self.has_joined.load(Ordering::Relaxed) {
                database.query(REMOVE_EARLIER_RUNS, &[host_id, &report]).await?;
                self.has_joined.store(true, Ordering::Relaxed);
            }
            Ok(u32::try_from(row.get::<i64>("others")? + 1).unwrap_or(u32::MAX))
        })
    }

    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>> {
        Box::pin(async {
            let seconds = SILENT_HOST_RETENTION.as_secs_f64();
            let rows = self.database.query(SELECT_OTHER_HOSTS, &[&self.host_id, &seconds]).await?;
            rows.iter().map(read_heartbeat).collect()
        })
    }

    fn hold<'a>(&'a self, subscription: &'a str, duration: Duration) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let seconds = duration.as_secs_f64();
            self.database.query(HOLD, &[&subscription, &seconds]).await.map(drop)
        })
    }

    fn restore_pause<'a>(
        &'a self,
        subscription: &'a str,
        revision: u64,
        by: Actor,
    ) -> StoreResult<'a, bool> {
        Box::pin(async move {
            let (revision, is_by_operator) = (revision.cast_signed(), by == Actor::Operator);
            let parameters: [Parameter<'_>; _] = [&subscription, &revision, &is_by_operator];
            Ok(!self.database.query(RESTORE_PAUSE, &parameters).await?.is_empty())
        })
    }

    fn jobs(&self) -> &dyn Jobs {
        &self.jobs
    }

    fn sign_in_codes(&self) -> Arc<dyn SignInCodes> {
        self.sign_in_codes.clone()
    }

    fn leave(&self) -> StoreResult<'_, ()> {
        Box::pin(async { self.database.query(LEAVE, &[&self.host_id]).await.map(drop) })
    }
}

impl Pauses for PostgresCluster {
    fn list(&self) -> StoreResult<'_, Vec<PauseState>> {
        Box::pin(async {
            let rows = self.database.query(SELECT_PAUSES, &[]).await?;
            rows.iter().map(read_pause).collect()
        })
    }

    fn set<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, Option<u64>> {
        Box::pin(async move {
            let is_by_operator = by == Actor::Operator;
            let parameters: [Parameter<'_>; _] = [&subscription, &is_paused, &is_by_operator];
            let row = self.database.query(SET_PAUSED, &parameters).await?.pop();
            row.map(|row| row.unsigned("revision")).transpose()
        })
    }
}

fn read_pause(row: &Row<'_>) -> Result<PauseState> {
    Ok(PauseState {
        subscription: row.get("subscription")?,
        is_paused: row.get("is_paused")?,
        by: if row.get("is_by_operator")? { Actor::Operator } else { Actor::Tenant },
        revision: row.unsigned("revision")?,
        held_for: read_seconds(row, "held_for")?,
    })
}

fn read_heartbeat(row: &Row<'_>) -> Result<Heartbeat> {
    Ok(Heartbeat { report: row.get("report")?, age: read_seconds(row, "age")? })
}

/// Reads a column of seconds. A negative number becomes zero.
fn read_seconds(row: &Row<'_>, column: &str) -> Result<Duration> {
    Ok(Duration::try_from_secs_f64(row.get(column)?).unwrap_or_default())
}
