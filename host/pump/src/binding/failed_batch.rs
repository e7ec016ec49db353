//! Detects batches that fail although each of their messages succeeds alone.
//!
//! After a batch fails, each of its messages runs alone. If they all succeed, the fault is in how
//! the handler treats batches. Nothing is lost, but such a handler is called twice for each
//! message. So the failure counts against a canary. For the active version, the status shows it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::canary::CanaryFailure;
use tokio::time::Instant;

use super::role::Role;

/// The status shows a problem after this many failed batches in a row. A single failure may be due
/// to a short outage.
const MIN_FAILED_BATCHES: u32 = 3;
/// The status shows the problem for this long after the last failed batch, unless a batch succeeds.
const PROBLEM_LIFETIME: Duration = Duration::from_mins(15);

/// A batch whose messages now run alone.
pub(super) struct FailedBatch {
    /// How many of the batch's messages haven't succeeded alone yet.
    pub(super) remaining: AtomicUsize,
    pub(super) failure: CanaryFailure,
    pub(super) role: Role,
    /// True if the failure must not count against a canary, because the host caused it or the
    /// active version fails too.
    pub(super) is_excused: bool,
    /// The digest of the version that failed.
    pub(super) digest: String,
    pub(super) health: Arc<BatchHealth>,
}

impl FailedBatch {
    /// Records that the version that failed the batch has acknowledged one of its messages. After
    /// the last message, counts the batch's failure against that version.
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

/// Counts the active version's consecutive batches that have failed although all their messages
/// succeeded alone.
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
