//! The rules for a handler's canary.
//!
//! If the canary doesn't acknowledge a message, its answer is ignored, and the active version gets
//! the message in the same delivery. [`is_chosen`] selects the canary's messages, and [`verdict`]
//! decides whether to promote it or roll it back.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

use crate::Message;

/// A canary is rolled back when it has failed this many messages.
pub const MAX_FAILURES: u64 = 3;

/// The share of a canary, and what it needs to be promoted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CanaryPlan {
    /// Its share of the messages.
    pub percent: u8,
    /// How long it must run.
    pub min_seconds: u64,
    /// How many messages it must handle.
    pub min_messages: u64,
}

/// Whether a canary that gets `percent` percent of the messages gets this one. The answer is the
/// same on all hosts and in all releases, and for all messages with the same ordering key.
#[must_use]
pub fn is_chosen(message: &Message, percent: u8) -> bool {
    let key = message.ordering_key.as_ref().unwrap_or(&message.id);
    let [a, b, c, d, ..]: [u8; 32] = Sha256::digest(key.as_bytes()).into();

    u32::from_be_bytes([a, b, c, d]) % 100 < u32::from(percent)
}

/// What happens to a canary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It's too early to say.
    Continue,
    /// It replaces the active version.
    Promote,
    /// It is removed.
    RollBack,
}

/// Judges a canary of this age.
#[must_use]
pub fn verdict(counts: &CanaryCounts, age: Duration, plan: CanaryPlan) -> Verdict {
    if counts.failed >= MAX_FAILURES {
        Verdict::RollBack
    } else if age.as_secs() >= plan.min_seconds && counts.succeeded >= plan.min_messages {
        Verdict::Promote
    } else {
        Verdict::Continue
    }
}

/// What happened to the messages that a canary got.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CanaryCounts {
    /// The canary acknowledged them.
    pub succeeded: u64,
    /// Only the active version acknowledged them, or the canary committed and couldn't publish.
    pub failed: u64,
    /// The canary didn't acknowledge them, but may not be the cause, as in an outage.
    pub inconclusive: u64,
    /// The canary's first failure on one of the hosts.
    pub first_failure: Option<CanaryFailure>,
}

impl CanaryCounts {
    /// Adds the counts of another host.
    pub fn add(&mut self, other: &Self) {
        self.succeeded = self.succeeded.saturating_add(other.succeeded);
        self.failed = self.failed.saturating_add(other.failed);
        self.inconclusive = self.inconclusive.saturating_add(other.inconclusive);

        if self.first_failure.is_none() {
            self.first_failure.clone_from(&other.first_failure);
        }
    }
}

/// How a canary failed a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CanaryFailure {
    /// The message's id.
    pub message_id: String,
    /// The fault, rejection or deferral.
    pub error: String,
    /// The first lines of the fault's backtrace.
    pub backtrace: Vec<String>,
}

/// Counts the results of a canary on one host.
#[derive(Debug, Default)]
pub struct CanaryRecorder {
    succeeded: AtomicU64,
    failed: AtomicU64,
    inconclusive: AtomicU64,
    first_failure: OnceLock<CanaryFailure>,
    is_active_failing: AtomicBool,
}

impl CanaryRecorder {
    /// Counts a message that the canary acknowledged.
    pub fn record_success(&self) {
        self.succeeded.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a message that the canary has failed.
    pub fn record_failure(&self, failure: CanaryFailure) {
        self.first_failure.get_or_init(|| failure);
        self.failed.fetch_add(1, Ordering::Release);
    }

    /// Counts a message that the canary didn't acknowledge, even if the canary isn't to blame,
    /// as in an outage.
    pub fn record_inconclusive(&self) {
        self.inconclusive.fetch_add(1, Ordering::Relaxed);
    }

    /// Records whether the active version has acknowledged its latest message.
    pub fn record_active(&self, is_ack: bool) {
        self.is_active_failing.store(!is_ack, Ordering::Relaxed);
    }

    /// Whether the active version failed to acknowledge its latest message. While that is true, an
    /// outage may affect both versions, so the canary's failures count as inconclusive.
    #[must_use]
    pub fn is_active_failing(&self) -> bool {
        self.is_active_failing.load(Ordering::Relaxed)
    }

    pub(crate) fn has_failed_too_often(&self) -> bool {
        self.failed.load(Ordering::Relaxed) >= MAX_FAILURES
    }

    /// The counts so far.
    #[must_use]
    pub fn counts(&self) -> CanaryCounts {
        CanaryCounts {
            succeeded: self.succeeded.load(Ordering::Relaxed),
            failed: self.failed.load(Ordering::Acquire),
            inconclusive: self.inconclusive.load(Ordering::Relaxed),
            first_failure: self.first_failure.get().cloned(),
        }
    }
}
