//! A running dead-letter job: its request, its rate limit and its audit log (D-9).

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::settings::Rate;
use pumphouse_contract::{DeadLetterResult, Timestamp};
use pumphouse_pump::RateLimiter;
use pumphouse_store::dead_letters::{DeadLetterReport, Entry, JobRequest};

use crate::progress::Progress;

const AUDIT: &str = "pumphouse::audit";
const DUPLICATE: &str = "a message with the same `deduplicate.key` has been handled; \
    this one stays until you use `discard --duplicates`";
const UNKNOWN_ID: &str = "no dead letter with this id was found; it may already have been \
    redriven or discarded, or another reader may hold it";

/// One redrive, discard or scan. All its passes share this value.
pub(crate) struct Job {
    pub(crate) request: JobRequest,
    pub(crate) started_at: Timestamp,
    pub(crate) progress: Arc<Progress>,
    rate_limiter: Option<RateLimiter>,
    /// The ids in the filter that have no result yet.
    unfinished_ids: Mutex<BTreeSet<String>>,
}

/// What a job did with one dead letter.
pub(crate) struct EntryResult {
    pub(crate) result: DeadLetterResult,
    /// Where the message went, or why it stays.
    pub(crate) detail: String,
}

impl EntryResult {
    pub(crate) fn new(result: DeadLetterResult, detail: impl Into<String>) -> Self {
        Self { result, detail: detail.into() }
    }
}

/// Why a dead letter must stay in its destination. The texts are for the operator.
pub(crate) enum Unresolved {
    /// It wasn't handled, published or discarded.
    Failed(String),
    /// It may have been handled or published, but nothing confirms that.
    Unknown(String),
    /// Another message with its deduplication key was handled.
    Duplicate,
}

impl Unresolved {
    pub(crate) fn failed(why: impl ToString) -> Self {
        Self::Failed(why.to_string())
    }
}

impl From<Unresolved> for EntryResult {
    fn from(unresolved: Unresolved) -> Self {
        match unresolved {
            Unresolved::Failed(why) => Self::new(DeadLetterResult::Failed, why),
            Unresolved::Unknown(why) => Self::new(DeadLetterResult::Unknown, why),
            Unresolved::Duplicate => Self::new(DeadLetterResult::Duplicate, DUPLICATE),
        }
    }
}

impl Job {
    pub(crate) fn new(request: JobRequest, started_at: Timestamp) -> Self {
        let rate = match request.redrive() {
            Some(redrive) if !request.dry_run => redrive.rate,
            _ => None,
        };

        Self {
            progress: Arc::new(Progress::new(&request)),
            unfinished_ids: Mutex::new(request.filter.ids.clone().unwrap_or_default()),
            request,
            started_at,
            rate_limiter: rate.map(|rate| RateLimiter::new(Rate::PerSecond(rate.get()))),
        }
    }

    /// Waits until the job's rate allows more dead letters. Returns how many to process
    /// concurrently, at most `max`. Returns `None` if the job must stop.
    pub(crate) async fn wait_for_round(&self, max: usize) -> Option<usize> {
        let wait = async {
            let mut allowed = max;
            if let Some(rate_limiter) = &self.rate_limiter {
                allowed = rate_limiter.wait_to_receive().await.min(max);
                rate_limiter.add_received(allowed);
            }
            allowed
        };

        let allowed = self.progress.stopping.run_until_cancelled(wait).await;
        if self.progress.stopping.is_cancelled() { None } else { allowed }
    }

    /// Waits until the rate limit lets the next dead letter start. [`Job::wait_for_round`] admits
    /// several dead letters at a time, and slightly early. This second wait spaces their starts
    /// evenly.
    pub(crate) async fn wait_for_rate(&self) {
        if let Some(rate_limiter) = &self.rate_limiter {
            rate_limiter.wait_to_call().await.start_call();
        }
    }

    /// Ends the job, and wakes the requests that wait for it. An id in the filter that still has no
    /// result is reported as not found, unless an error may have kept the job from seeing it.
    pub(crate) fn end(&self) {
        let has_read_all = self.progress.summary().errors.is_empty();
        let unfinished_ids = std::mem::take(&mut *self.unfinished_ids.lock());
        if has_read_all && !self.request.is_scan() {
            for id in unfinished_ids {
                let (result, detail) = (DeadLetterResult::NotFound, UNKNOWN_ID.to_owned());
                self.progress.add_result(DeadLetterReport { id, result, detail });
            }
        }

        self.progress.end();
    }

    /// Records that this id has a result, in case the filter lists it.
    pub(crate) fn finish_id(&self, id: &str) {
        self.unfinished_ids.lock().remove(id);
    }

    /// Whether a dead letter that the job hasn't seen yet could still match the filter. False only
    /// if the filter lists ids, and each of them has a result.
    pub(crate) fn may_select_more(&self) -> bool {
        self.request.filter.ids.is_none() || !self.unfinished_ids.lock().is_empty()
    }

    pub(crate) fn log_start(&self) {
        let Some(operation) = self.audited_operation() else { return };
        tracing::info!(
            target: AUDIT,
            job = self.progress.id,
            operation,
            caller = self.request.started_by,
            replaces_body = self.request.redrive().is_some_and(|redrive| redrive.body.is_some()),
            is_forced = self.request.redrive().is_some_and(|redrive| redrive.force),
            "dead-letter job started"
        );
    }

    /// Writes to the audit log that the work on a dead letter has started, or its result. Omits
    /// error texts, which may quote the message.
    pub(crate) fn log_step(&self, entry: &Entry, result: &str) {
        let Some(operation) = self.audited_operation() else { return };
        tracing::info!(
            target: AUDIT,
            job = self.progress.id,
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
        self.progress.is_action().then(|| self.request.operation.kind().label())
    }
}
