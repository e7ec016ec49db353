//! The progress and the results of the dead-letter jobs. The host that runs a job saves them
//! repeatedly, and the other hosts poll them.

use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::HOST_TIMEOUT;
use pumphouse_store::dead_letters::{JobSignals, JobStatus, Jobs, SavedJob};

use crate::database::{Database, Result, Row};
use crate::parameter::{Parameter, to_bigint};

/// Saves a job's status and its new results. The parameters are the id, the status, whether the job
/// has ended, the number of its results so far, the latest results, and `HOST_TIMEOUT` in seconds.
///
/// Changes nothing and returns no row if the job has ended, or wasn't saved for `HOST_TIMEOUT`. A
/// poll may already have reported such a job as ended, and neither a delayed save nor a host that
/// was frozen may make it look as if it still ran.
const SAVE: &str = "
    WITH job AS (
        INSERT INTO pumphouse.jobs VALUES ($1, $2, $3, now())
        ON CONFLICT (id) DO UPDATE SET status = $2, has_ended = $3, saved_at = now()
        WHERE NOT jobs.has_ended AND jobs.saved_at > clock_timestamp() - make_interval(secs => $6)
        RETURNING is_cancelled
    ), results AS (
        INSERT INTO pumphouse.job_results
        SELECT $1, $4 - cardinality($5) + number, report
        FROM job, unnest($5) WITH ORDINALITY AS new (report, number)
        ON CONFLICT (job, number) DO NOTHING
    )
    TABLE job";

/// Reads a job's status and a page of its results. If the last save is more than `$4` seconds old,
/// reports the job's host as lost. `FOR SHARE` makes a concurrent save wait, so that it can't
/// revive the job at the same moment.
const POLL: &str = "
    SELECT status,
        NOT has_ended AND saved_at < now() - make_interval(secs => $4) AS is_host_lost,
        ARRAY(
            SELECT report FROM pumphouse.job_results
            WHERE job = $1 AND number > $2 ORDER BY number LIMIT $3
        ) AS reports
    FROM pumphouse.jobs WHERE id = $1 AND saved_at > now() - interval '1 hour'
    FOR SHARE";

const RUNNING: &str = "
    SELECT status FROM pumphouse.jobs
    WHERE NOT has_ended AND saved_at > now() - make_interval(secs => $1)";

/// Makes the job look expired. [`PURGE`] later deletes its rows, in short steps.
const FORGET: &str = "UPDATE pumphouse.jobs SET saved_at = '-infinity' WHERE id = $1";

const CANCEL: &str = "
    UPDATE pumphouse.jobs SET is_cancelled = true
    WHERE id = $1 AND saved_at > now() - interval '1 hour'
    RETURNING true";

/// Deletes at most `$1` results of old jobs, and returns their number. Also deletes the old jobs
/// that had no results left.
pub(crate) const PURGE: &str = "
    WITH old AS (
        SELECT id FROM pumphouse.jobs WHERE saved_at < now() - interval '1 hour'
        FOR UPDATE SKIP LOCKED
    ), results AS (
        DELETE FROM pumphouse.job_results WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM pumphouse.job_results WHERE job = ANY (ARRAY(TABLE old)) LIMIT $1
        ))
        RETURNING 1
    ), jobs AS (
        DELETE FROM pumphouse.jobs WHERE id IN (TABLE old)
        AND NOT EXISTS (SELECT FROM pumphouse.job_results WHERE job = id)
    )
    SELECT count(*) AS deleted FROM results";

pub(crate) struct PostgresJobs {
    pub(crate) database: Database,
}

impl PostgresJobs {
    fn read_status(&self, row: &Row<'_>) -> Result<JobStatus> {
        let status: Vec<u8> = row.get("status")?;
        serde_json::from_slice(&status).map_err(|it| self.invalid(&it))
    }

    fn read_job(&self, row: &Row<'_>, skip: usize) -> Result<SavedJob> {
        let is_host_lost: bool = row.get("is_host_lost")?;
        let saved = self.read_status(row)?;

        let mut results = Vec::new();
        for report in row.get::<Vec<Vec<u8>>>("reports")? {
            results.push(serde_json::from_slice(&report).map_err(|it| self.invalid(&it))?);
        }

        let next = skip + results.len();
        let done = (saved.done || is_host_lost) && next >= saved.next;
        Ok(SavedJob { status: JobStatus { done, results, next, ..saved }, is_host_lost })
    }

    /// The error for a stored job that can't be parsed. Omits the parser's text, which may quote a
    /// result.
    fn invalid(&self, error: &serde_json::Error) -> StoreError {
        self.database.failure(format!("a job has invalid JSON at column {}", error.column()))
    }
}

impl Jobs for PostgresJobs {
    fn save<'a>(&'a self, status: &'a JobStatus) -> StoreResult<'a, JobSignals> {
        Box::pin(async move {
            let progress = JobStatus { results: Vec::new(), ..status.clone() };
            let progress = serde_json::to_vec(&progress).map_err(|it| self.invalid(&it))?;
            let mut reports = Vec::new();
            for report in &status.results {
                reports.push(serde_json::to_vec(report).map_err(|it| self.invalid(&it))?);
            }

            let (id, next) = (status.id.as_bytes(), to_bigint(status.next));
            let seconds = HOST_TIMEOUT.as_secs_f64();
            let parameters: [Parameter<'_>; _] =
                [&id, &progress, &status.done, &next, &reports, &seconds];

            let Some(row) = self.database.query(SAVE, &parameters).await?.pop() else {
                return Ok(JobSignals { has_ended: true, ..JobSignals::default() });
            };
            Ok(JobSignals { is_cancelled: row.get("is_cancelled")?, has_ended: false })
        })
    }

    fn poll<'a>(&'a self, job: &'a str, skip: usize) -> StoreResult<'a, Option<SavedJob>> {
        Box::pin(async move {
            let (id, seconds) = (job.as_bytes(), HOST_TIMEOUT.as_secs_f64());
            let (after, limit) = (to_bigint(skip), to_bigint(JobStatus::MAX_RESULTS));

            let row = self.database.query(POLL, &[&id, &after, &limit, &seconds]).await?.pop();
            row.map(|row| self.read_job(&row, skip)).transpose()
        })
    }

    fn running(&self) -> StoreResult<'_, Vec<JobStatus>> {
        Box::pin(async move {
            let seconds = HOST_TIMEOUT.as_secs_f64();
            let rows = self.database.query(RUNNING, &[&seconds]).await?;
            rows.iter().map(|row| self.read_status(row)).collect()
        })
    }

    fn forget<'a>(&'a self, job: &'a str) -> StoreResult<'a, ()> {
        Box::pin(async move {
            self.database.query(FORGET, &[&job.as_bytes()]).await?;
            Ok(())
        })
    }

    fn cancel<'a>(&'a self, job: &'a str) -> StoreResult<'a, bool> {
        Box::pin(async move {
            let rows = self.database.query(CANCEL, &[&job.as_bytes()]).await?;
            Ok(!rows.is_empty())
        })
    }
}
