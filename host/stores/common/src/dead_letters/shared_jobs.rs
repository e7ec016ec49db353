//! The progress of dead-letter jobs in a shared store. It lets any host answer API requests about a
//! job that runs on another host.

use pumphouse_contract::store::StoreResult;

use super::JobStatus;

/// The jobs of all hosts. A job runs on the host that started it, which saves its progress here.
/// The store forgets a job an hour after its last save.
pub trait Jobs: Send + Sync {
    /// Adds or updates a job of this host. `status` needs only the results that aren't saved yet,
    /// but must not skip any. It may repeat saved results, so it is safe to repeat a save after an
    /// error.
    ///
    /// Stores nothing if the job [has ended](JobSignals::has_ended).
    fn save<'a>(&'a self, status: &'a JobStatus) -> StoreResult<'a, JobSignals>;

    /// Returns a job without its first `skip` results.
    fn poll<'a>(&'a self, job: &'a str, skip: usize) -> StoreResult<'a, Option<SavedJob>>;

    /// Returns the jobs that haven't ended and whose hosts are alive, without their results.
    fn running(&self) -> StoreResult<'_, Vec<JobStatus>>;

    /// Removes a job and its results now. Otherwise they expire after an hour.
    fn forget<'a>(&'a self, job: &'a str) -> StoreResult<'a, ()>;

    /// Asks a job to stop. Returns whether it exists.
    fn cancel<'a>(&'a self, job: &'a str) -> StoreResult<'a, bool>;
}

/// The store's answer to a save, which tells the job's host whether to stop the job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JobSignals {
    /// Whether a request to any host has cancelled the job.
    pub is_cancelled: bool,
    /// Whether the store refused the save, because it regards the job as ended. Either it already
    /// has the job's final status, or no save has arrived for
    /// [`HOST_TIMEOUT`](crate::cluster::HOST_TIMEOUT).
    pub has_ended: bool,
}

/// The answer to [`Jobs::poll`].
#[derive(Debug, Clone)]
pub struct SavedJob {
    /// The job's progress at its last save.
    pub status: JobStatus,
    /// Whether its host hasn't saved the unfinished job for
    /// [`HOST_TIMEOUT`](crate::cluster::HOST_TIMEOUT). It then counts as ended, even if the host
    /// returns.
    pub is_host_lost: bool,
}
