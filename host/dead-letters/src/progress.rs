//! The part of a dead-letter job that API requests can reach: its status, its results, and the way
//! to stop it.

use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_store::dead_letters::{DeadLetterReport, JobRequest, JobStatus};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// A job's status and results. They are kept after the job has ended, so they don't include the
/// job's request, which can be large.
pub(crate) struct Progress {
    pub(crate) id: String,
    /// Cancelled when the job must start no more dead letters.
    pub(crate) stopping: CancellationToken,
    ended: CancellationToken,
    reported: Mutex<Reported>,
}

struct Reported {
    /// Its field `results` stays empty. The method `status` fills in one page.
    status: JobStatus,
    results: Vec<DeadLetterReport>,
    result_bytes: usize,
}

impl Progress {
    pub(crate) fn new(request: &JobRequest) -> Self {
        let status = JobStatus {
            id: request.job_id(rand::random()),
            operation: request.operation.kind(),
            dry_run: request.dry_run,
            started_by: request.started_by.clone(),
            ..JobStatus::default()
        };

        Self {
            id: status.id.clone(),
            stopping: CancellationToken::new(),
            ended: CancellationToken::new(),
            reported: Mutex::new(Reported { status, results: Vec::new(), result_bytes: 0 }),
        }
    }

    /// Waits until the job ends, for at most `wait`. Returns its status with the page of results
    /// after the first `skip`. Doesn't wait if that page is already full.
    pub(crate) async fn wait(&self, skip: usize, wait: Duration) -> JobStatus {
        let unread = self.reported.lock().results.len().saturating_sub(skip);
        if unread < JobStatus::MAX_RESULTS {
            let _ = timeout(wait, self.ended.cancelled()).await;
        }
        self.status(skip)
    }

    /// The status without the first `skip` results.
    pub(crate) fn status(&self, skip: usize) -> JobStatus {
        // Check for the end before reading the results. In the other order, the job could add a
        // result and end in between, and a status that says `done` would lack that result.
        let has_ended = self.has_ended();

        let reported = self.reported.lock();
        let page = reported.results.iter().skip(skip).take(JobStatus::MAX_RESULTS);
        let results: Vec<_> = page.cloned().collect();
        let next = skip + results.len();
        let done = has_ended && next >= reported.results.len();
        JobStatus { done, results, next, ..reported.status.clone() }
    }

    /// The status without any results.
    pub(crate) fn summary(&self) -> JobStatus {
        self.reported.lock().status.clone()
    }

    /// Whether the job redrives or discards, and isn't a dry run.
    pub(crate) fn is_action(&self) -> bool {
        self.reported.lock().status.is_action()
    }

    /// The memory that the results use, roughly.
    pub(crate) fn result_bytes(&self) -> usize {
        self.reported.lock().result_bytes
    }

    /// Like [`stop`](Self::stop), on a client's request.
    pub(crate) fn cancel(&self) {
        self.stop_with("it was cancelled", true);
    }

    /// Lets the dead letters in progress finish, and begins no others.
    pub(crate) fn stop(&self, why: &str) {
        self.stop_with(why, false);
    }

    fn stop_with(&self, why: &str, is_cancelled: bool) {
        let status = &mut self.reported.lock().status;
        if !self.stopping.is_cancelled() && !self.has_ended() {
            status.errors.push(format!("stopped early, because {why}; repeat it for the rest"));
            status.cancelled = is_cancelled;
            self.stopping.cancel();
        }
    }

    /// Records that the job has ended, and wakes the requests that wait for it.
    pub(crate) fn end(&self) {
        self.ended.cancel();
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    pub(crate) fn add_read(&self, count: usize) {
        self.reported.lock().status.read += count as u64;
    }

    pub(crate) fn add_selected(&self, count: usize) {
        self.reported.lock().status.selected += count as u64;
    }

    pub(crate) fn remove_selected(&self, count: usize) {
        let status = &mut self.reported.lock().status;
        status.selected = status.selected.saturating_sub(count as u64);
    }

    pub(crate) fn add_result(&self, report: DeadLetterReport) {
        let mut reported = self.reported.lock();
        reported.status.finished += 1;
        reported.status.failures += u64::from(!report.result.is_success());

        reported.result_bytes += size_of_val(&report) + report.id.len() + report.detail.len();
        reported.results.push(report);
    }

    /// Reports a problem that isn't about one dead letter.
    pub(crate) fn add_error(&self, error: String) {
        let errors = &mut self.reported.lock().status.errors;
        if !errors.contains(&error) {
            errors.push(error);
        }
    }

    pub(crate) fn set_waiting_for(&self, what: Option<String>) {
        self.reported.lock().status.waiting_for = what;
    }
}
