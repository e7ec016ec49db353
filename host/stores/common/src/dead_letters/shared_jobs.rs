//! What a shared store knows about jobs, so that any host can answer for them.

use pumphouse_contract::store::StoreResult;

use super::JobStatus;

/// The jobs of all hosts. A job runs on the host that started it, which saves its progress here.
/// The store forgets a job an hour after its last save.
pub trait Jobs: Send + Sync {
    /// Adds or updates a job of this host. Its results must continue those that are saved, and may
    /// overlap them, so it is safe to repeat after an error.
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

/// What the other hosts want from a job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JobSignals {
    /// Whether it must stop.
    pub is_cancelled: bool,
    /// Whether the store refused the save, because it has the job's last one, or because it had
    /// none for [`HOST_TIMEOUT`](crate::cluster::HOST_TIMEOUT).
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
