//! Detects batches that fail although each of their messages succeeds alone.
//!
//! If every message succeeds alone afterwards, none of them was to blame. Nothing is lost then, but a
//! handler whose batches always fail is called twice for each message. So that counts against a
//! canary, and shows in the status.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::canary::CanaryFailure;
use tokio::time::Instant;

use super::canary::Role;

/// The status shows a problem after this many batches in a row. A single one may be a short outage.
const MIN_FAILED_BATCHES: u32 = 3;
/// It shows the problem for this long after the last of them, unless a batch succeeds.
const PROBLEM_LIFETIME: Duration = Duration::from_mins(15);

/// A batch whose messages now run alone.
pub(super) struct FailedBatch {
    /// How many of them haven't succeeded yet.
    pub(super) remaining: AtomicUsize,
    pub(super) failure: CanaryFailure,
    pub(super) role: Role,
    /// Whether the failure says nothing about a canary.
    pub(super) is_excused: bool,
    /// The digest of the version that failed.
    pub(super) digest: String,
    pub(super) health: Arc<BatchHealth>,
}

impl FailedBatch {
    /// Records that the same version has acknowledged one of the messages.
    pub(super) fn record_message_ack(&self) {
        if self.remaining.fetch_sub(1, Ordering::Relaxed) > 1 {
            return;
        }
        match &self.role {
            Role::Canary(canary) if self.is_excused => canary.recorder.record_inconclusive(),
            Role::Canary(canary) => canary.recorder.record_failure(self.failure.clone()),
            Role::Baseline(_) | Role::Ordinary => {
                self.health.record_failure(&self.digest, &self.failure.error);
            }
        }
    }
}

/// Counts the consecutive batches of a binding's active version that have failed in this way.
#[derive(Default)]
pub(super) struct BatchHealth(Mutex<Option<Failures>>);

struct Failures {
    batches: u32,
    digest: String,
    last_error: String,
    last_at: Instant,
}

impl BatchHealth {
    pub(super) fn record_batch_success(&self) {
        *self.0.lock() = None;
    }

    fn record_failure(&self, digest: &str, error: &str) {
        let mut failures = self.0.lock();
        let earlier = failures.take().filter(|it| it.digest == digest).map_or(0, |it| it.batches);
        *failures = Some(Failures {
            batches: earlier.saturating_add(1),
            digest: digest.to_owned(),
            last_error: error.to_owned(),
            last_at: Instant::now(),
        });
    }

    /// A text for the status, while the batches of the version with this digest keep failing.
    pub(super) fn problem(&self, current_digest: &str) -> Option<String> {
        let failures = self.0.lock();
        let Failures { batches, digest, last_error, last_at } = failures.as_ref()?;
        let is_recent = digest == current_digest && last_at.elapsed() < PROBLEM_LIFETIME;
        (is_recent && *batches >= MIN_FAILED_BATCHES).then(|| {
            format!("{batches} batches in a row failed, although their messages succeeded alone: {last_error}")
        })
    }
}
