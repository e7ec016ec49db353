//! Notices when new instances of a handler's version fail to start, so that its messages can wait
//! instead of failing.
//!
//! Python and JavaScript import a handler's modules during an instance's first call. So if that
//! call fails, the cause may be either the import or the message. To find out, the host starts
//! another instance without a message. This is called a check.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::errors::ComponentError;

/// The delay between two checks doubles up to this. A start may log in to a service, and many
/// failed logins can lock an account.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);
/// Normally, only a failed call in a new instance leads to a check. For this long after a failed
/// check, any failed call does. An instance whose import has failed tries the import again in its
/// next call, so that call may have failed for the same reason.
const SUSPICION_TIME: Duration = Duration::from_mins(5);

/// Whether the instances of one version start.
#[derive(Default)]
pub(super) struct StartMonitor {
    /// Counts the failed calls whose cause may be a failed start of their instance.
    failed_calls: AtomicU64,
    /// The value of `failed_calls` when the latest check began. Locked during a check, so that one
    /// check serves all calls that failed before it.
    checked_calls: Arc<tokio::sync::Mutex<u64>>,
    failure: Mutex<Option<Failure>>,
    last_failed_at: Mutex<Option<Instant>>,
}

/// The result of the latest check, if the instance didn't start.
struct Failure {
    detail: String,
    retry_delay: Duration,
    at: Instant,
}

impl StartMonitor {
    pub(super) fn record_failed_call(&self, is_new_instance: bool) {
        let has_failed_recently =
            || self.last_failed_at.lock().is_some_and(|at| at.elapsed() < SUSPICION_TIME);
        if is_new_instance || has_failed_recently() {
            self.failed_calls.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Why instances don't start.
    pub(super) fn problem(&self) -> Option<String> {
        let failure = self.failure.lock();
        Some(format!(
            "its messages wait, because new instances don't start: {}",
            failure.as_ref()?.detail
        ))
    }

    /// Runs `check` if [`Self::record_failed_call`] has counted a call since the latest check
    /// began. Returns whether instances fail to start. Cancel-safe.
    pub(super) async fn check_if_in_doubt(
        &self,
        handler: &str,
        check: impl Future<Output = Result<(), ComponentError>>,
    ) -> bool {
        if self.failure.lock().is_none() {
            let seen = self.failed_calls.load(Ordering::Relaxed);
            let mut checked = self.checked_calls.lock().await;
            if *checked < seen && self.failure.lock().is_none() {
                let covered = self.failed_calls.load(Ordering::Relaxed);
                self.record(handler, check.await);
                *checked = covered;
            }
        }
        self.failure.lock().is_some()
    }

    /// If instances don't start and the next check is due, returns a guard to hold during that
    /// check. Returns `None` if another check is running.
    pub(super) fn begin_retry(&self) -> Option<impl Send + use<>> {
        let failure = self.failure.lock();
        let failure = failure.as_ref()?;
        if failure.at.elapsed() < failure.retry_delay {
            return None;
        }
        self.checked_calls.clone().try_lock_owned().ok()
    }

    /// Records the result of a check. If the host itself has failed, the check proves nothing about
    /// the version. It then clears any earlier failure, so that calls try again.
    pub(super) fn record(&self, handler: &str, result: Result<(), ComponentError>) {
        let mut failure = self.failure.lock();
        let earlier_delay = failure.take().map(|earlier| earlier.retry_delay);

        if let Err(ComponentError::NotStarted(fault)) = result {
            if earlier_delay.is_none() {
                tracing::warn!(
                    handler,
                    problem = fault.detail,
                    "instances don't start: messages wait"
                );
            }
            let retry_delay =
                earlier_delay.map_or(Duration::from_secs(1), |it| MAX_RETRY_DELAY.min(it * 2));
            *self.last_failed_at.lock() = Some(Instant::now());
            *failure = Some(Failure { detail: fault.detail, retry_delay, at: Instant::now() });
        } else if earlier_delay.is_some() && result.is_ok() {
            tracing::info!(handler, "instances start again");
        }
    }
}
