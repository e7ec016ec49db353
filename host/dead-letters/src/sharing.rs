//! Lets any host answer requests about a dead-letter job that runs on another host.
//!
//! The job's host saves its progress to the shared store several times a second, and the other
//! hosts poll it there. The store's answer to each save says whether another host has cancelled the
//! job.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::StoreError;
use pumphouse_store::cluster::{Cluster, HOST_TIMEOUT};
use pumphouse_store::dead_letters::{JobStatus, Jobs, SavedJob};
use tokio::time::{Instant, sleep};
use tokio_util::task::TaskTracker;

use crate::progress::Progress;

/// The delay between two saves of a job, and between two polls.
const INTERVAL: Duration = Duration::from_millis(250);

const NOT_SAVED: &str = "its host was frozen or couldn't reach the store";
const HOST_LOST: &str = "stopped early, because its host died or can't reach the store; its last \
    results may be missing; repeat it for the rest";

/// Saves a job's progress repeatedly, until the store has its last result. If the store has given
/// the job up, because no save arrived for too long, this stops the job.
///
/// `tasks` is closed when the host stops. The last save is then not retried.
pub(crate) async fn keep_saving(cluster: Arc<dyn Cluster>, job: Arc<Progress>, tasks: TaskTracker) {
    let (mut saved_results, mut saved_at) = (0, Instant::now());

    loop {
        let status = job.status(saved_results);
        match cluster.jobs().save(&status).await {
            Ok(_) if status.done => return,
            Ok(answer) if answer.has_ended => return job.stop(NOT_SAVED),
            Ok(answer) => {
                (saved_results, saved_at) = (status.next, Instant::now());
                if answer.is_cancelled {
                    job.cancel();
                }
            }
            Err(error)
                if job.has_ended() && (tasks.is_closed() || saved_at.elapsed() > HOST_TIMEOUT) =>
            {
                tracing::warn!(job = job.id, %error, "end of dead-letter job not saved");
                return;
            }
            Err(error) => tracing::debug!(job = job.id, %error, "dead-letter job not saved"),
        }

        let is_catching_up =
            saved_results == status.next && status.results.len() == JobStatus::MAX_RESULTS;
        if !is_catching_up {
            sleep(INTERVAL).await;
        }
    }
}

/// Removes jobs from the shared store, if there is one. If that fails, they expire within an hour.
pub(crate) async fn forget(cluster: Option<&dyn Cluster>, jobs: &[String]) {
    let Some(cluster) = cluster else { return };
    for job in jobs {
        if let Err(error) = cluster.jobs().forget(job).await {
            return tracing::debug!(job, %error, "dead-letter job not removed");
        }
    }
}

/// Like [`Progress::wait`], for a job of another host. Returns `None` if the job doesn't exist.
pub(crate) async fn wait(
    jobs: &dyn Jobs,
    job: &str,
    skip: usize,
    wait: Duration,
) -> Result<Option<JobStatus>, StoreError> {
    let started_at = Instant::now();
    loop {
        let Some(SavedJob { mut status, is_host_lost }) = jobs.poll(job, skip).await? else {
            return Ok(None);
        };
        if is_host_lost {
            status.errors.push(HOST_LOST.to_owned());
        }
        if status.done || status.results.len() == JobStatus::MAX_RESULTS {
            return Ok(Some(status));
        }

        sleep(wait.saturating_sub(started_at.elapsed()).min(INTERVAL)).await;
        if started_at.elapsed() >= wait {
            return Ok(Some(status));
        }
    }
}
