//! The progress of a job, its connection to the operator (D-6) and its audit log (D-9).

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Timestamp;
use pumphouse_contract::dead_letters::{
    DeadLetterReport, DeadLetterResult, Entry, JobRequest, JobStatus, Operation,
};
use pumphouse_contract::settings::Rate;
use pumphouse_pump::RateLimiter;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// A job stops if nobody has waited for it for this long.
const ABANDON_AFTER: Duration = Duration::from_secs(30);
const AUDIT: &str = "pumphouse::audit";
const UNKNOWN_ID: &str = "no dead letter with this id was found; it may already have been \
    redriven or discarded, or another reader may hold it";

/// A reason for [`Job::stop`].
pub(crate) const CANCELLED: &str = "it was cancelled";

/// One scan, redrive or discard. Its passes and the operator's requests share it.
pub(crate) struct Job {
    pub(crate) id: String,
    pub(crate) request: JobRequest,
    pub(crate) started_at: Timestamp,
    /// Cancelled if no further dead letter may begin.
    pub(crate) stopping: CancellationToken,
    ended: CancellationToken,
    rate_limiter: Option<RateLimiter>,
    /// The number of requests that wait for the job.
    waiters: watch::Sender<usize>,
    /// Without the results.
    status: Mutex<JobStatus>,
    results: Mutex<Vec<DeadLetterReport>>,
    /// The ids in the filter that have no result yet.
    open_ids: Mutex<BTreeSet<String>>,
}

/// What a job did with one dead letter.
pub(crate) struct Resolution {
    pub(crate) result: DeadLetterResult,
    /// Where the message went, or why it stays.
    pub(crate) detail: String,
}

impl Resolution {
    pub(crate) fn new(result: DeadLetterResult, detail: impl Into<String>) -> Self {
        Self { result, detail: detail.into() }
    }
}

/// Counts a request as waiting until it's dropped.
pub(crate) struct Waiter<'a>(&'a watch::Sender<usize>);

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|waiters| *waiters -= 1);
    }
}

impl Job {
    pub(crate) fn new(request: JobRequest, started_at: Timestamp) -> Self {
        let rate = match request.redrive() {
            Some(redrive) if !request.dry_run => redrive.rate,
            _ => None,
        };

        Self {
            id: request.job_id(rand::random()),
            open_ids: Mutex::new(request.filter.ids.clone().unwrap_or_default()),
            request,
            started_at,
            stopping: CancellationToken::new(),
            ended: CancellationToken::new(),
            rate_limiter: rate.map(|rate| RateLimiter::new(Rate::PerSecond(rate.get()))),
            waiters: watch::Sender::new(0),
            status: Mutex::default(),
            results: Mutex::default(),
        }
    }

    /// Waits until the job ends, for at most `wait`. Returns its status without the first `skip`
    /// results.
    pub(crate) async fn wait(&self, skip: usize, wait: Duration) -> JobStatus {
        let _waiter = self.add_waiter();
        let _ = timeout(wait, self.ended.cancelled()).await;
        self.status(skip)
    }

    /// Lets the job begin dead letters until the result is dropped.
    pub(crate) fn add_waiter(&self) -> Waiter<'_> {
        self.waiters.send_modify(|waiters| *waiters += 1);
        Waiter(&self.waiters)
    }

    /// The status without the first `skip` results.
    pub(crate) fn status(&self, skip: usize) -> JobStatus {
        // Read first, so that no result can follow a status that is done.
        let has_ended = self.has_ended();

        let status = self.status.lock().clone();
        let all = self.results.lock();
        let results: Vec<_> = all.iter().skip(skip).take(JobStatus::MAX_RESULTS).cloned().collect();
        let next = skip + results.len();
        let done = has_ended && next >= all.len();
        JobStatus { id: self.id.clone(), done, results, next, ..status }
    }

    /// Waits until dead letters may begin, and returns how many, at most `max`. Returns `None` if
    /// the job must stop.
    pub(crate) async fn wait_to_begin(&self, max: usize) -> Option<usize> {
        let wait = async {
            let mut allowed = max;
            if let Some(rate_limiter) = &self.rate_limiter {
                allowed = rate_limiter.wait_to_receive().await.min(max);
                rate_limiter.add_received(allowed);
            }

            let mut waiters = self.waiters.subscribe();
            if timeout(ABANDON_AFTER, waiters.wait_for(|waiters| *waiters > 0)).await.is_err() {
                self.stop("nobody asked for its results for 30 s");
            }
            allowed
        };

        let allowed = self.stopping.run_until_cancelled(wait).await;
        if self.stopping.is_cancelled() { None } else { allowed }
    }

    /// Spaces dead letters evenly. [`Job::wait_to_begin`] allows several at a time, slightly before
    /// they are due.
    pub(crate) async fn wait_for_rate(&self) {
        if let Some(rate_limiter) = &self.rate_limiter {
            rate_limiter.wait_to_call().await.start_call();
        }
    }

    /// Lets the dead letters in progress finish, and begins no others.
    pub(crate) fn stop(&self, why: &str) {
        if !self.stopping.is_cancelled() && !self.has_ended() {
            self.add_error(format!("stopped early, because {why}; repeat it for the rest"));
            self.stopping.cancel();
        }
    }

    /// Reports the ids that matched nothing, and wakes the waiting requests.
    pub(crate) fn end(&self) {
        let has_read_all = self.status.lock().errors.is_empty();
        let open_ids = std::mem::take(&mut *self.open_ids.lock());
        if has_read_all && !self.request.is_scan() {
            for id in open_ids {
                let (result, detail) = (DeadLetterResult::NotFound, UNKNOWN_ID.to_owned());
                self.add_result(DeadLetterReport { id, result, detail });
            }
        }

        self.ended.cancel();
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    pub(crate) fn add_read(&self, count: usize) {
        self.status.lock().read += count as u64;
    }

    pub(crate) fn add_selected(&self, count: usize) {
        self.status.lock().selected += count as u64;
    }

    pub(crate) fn add_result(&self, report: DeadLetterReport) {
        self.status.lock().failures += u64::from(!report.result.is_success());
        self.results.lock().push(report);
    }

    /// Reports a problem that isn't about one dead letter.
    pub(crate) fn add_error(&self, error: String) {
        self.status.lock().errors.push(error);
    }

    pub(crate) fn set_waiting_for(&self, what: Option<String>) {
        self.status.lock().waiting_for = what;
    }

    /// Records that this id has a result, in case the filter lists it.
    pub(crate) fn close_id(&self, id: &str) {
        self.open_ids.lock().remove(id);
    }

    /// Whether the filter lists ids, and each of them has a result.
    pub(crate) fn has_closed_all_ids(&self) -> bool {
        self.request.filter.ids.is_some() && self.open_ids.lock().is_empty()
    }

    pub(crate) fn log_start(&self) {
        let Some(operation) = self.audited_operation() else { return };
        tracing::info!(
            target: AUDIT,
            job = self.id,
            operation,
            caller = self.request.started_by,
            replaces_body = self.request.redrive().is_some_and(|redrive| redrive.body.is_some()),
            "dead-letter job started"
        );
    }

    /// Records a step of a dead letter. Omits error texts, which may quote the message.
    pub(crate) fn log_step(&self, entry: &Entry, result: &str) {
        let Some(operation) = self.audited_operation() else { return };
        tracing::info!(
            target: AUDIT,
            job = self.id,
            operation,
            caller = self.request.started_by,
            subscription = entry.subscription,
            entry = entry.id,
            message_id = entry.message_id,
            result,
            "dead letter"
        );
    }

    /// The name of the operation, if the job changes anything.
    fn audited_operation(&self) -> Option<&'static str> {
        match self.request.operation {
            _ if self.request.dry_run => None,
            Operation::Scan => None,
            Operation::Redrive(_) => Some("redrive"),
            Operation::Discard => Some("discard"),
        }
    }
}
