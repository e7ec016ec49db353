//! What subscriptions do with their messages, for `pumphouse status` and `pumphouse tail`.

use std::sync::Arc;
use std::time::Duration;

use crate::outcome::Counts;
use crate::{Count, FaultKind, Outcome, Timestamp};

/// The maximum number of a handler's [`FailedRequest`]s that are kept.
pub const MAX_FAILED_REQUESTS: usize = 16;

/// The outcomes and errors of a subscription, or of one of its bindings, since the host started it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Activity {
    /// How many messages had each outcome.
    pub counts: Counts,
    /// The last fault of the handler's current version.
    pub last_error: Option<RecentError>,
    /// The failed requests of the handler's current version, from all of the handler's
    /// subscriptions. Empty in the activity of a whole subscription.
    pub failed_requests: Vec<FailedRequest>,
}

/// A group of a handler's recent outgoing requests, such as HTTP requests, that have failed in the
/// same way. Failures of its background tasks are grouped like that too. Both are recorded even if
/// the handler acknowledged its message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedRequest {
    /// True if the host denied the requests, because the handler lacks a grant. False if a server
    /// or a background task has failed.
    pub is_denied: bool,
    /// Names the server or the grant, and says what to change. Has no secrets.
    pub detail: String,
    /// How many requests failed this way.
    pub times: u64,
    /// The time of the last occurrence.
    pub at: Timestamp,
}

/// A fault, and how often it occurred.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecentError {
    /// The kind of fault.
    pub kind: FaultKind,
    /// The text of the last occurrence.
    pub detail: String,
    /// How many calls failed this way.
    pub times: u64,
    /// The time of the last occurrence.
    pub at: Timestamp,
}

/// The record of how one binding handled one delivery, as `pumphouse tail` shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryRecord {
    /// The time of the decision.
    pub at: Timestamp,
    /// The subscription's name.
    pub subscription: Arc<str>,
    /// The handler's full name, or [`all_handlers`](crate::routing::all_handlers) if no handler got
    /// the message.
    pub handler: Arc<str>,
    /// The message's id.
    pub message_id: String,
    /// The digest of the handler's version for this delivery. Empty if no handler got it.
    pub version: String,
    /// The delivery count that the handler saw.
    pub count: Count,
    /// What the host did with the message. It may differ from the handler's answer, for example at
    /// `max_deliveries`.
    pub outcome: Outcome,
    /// `None` if the handler wasn't called, or its call was aborted.
    pub call: Option<CallRecord>,
    /// The messages that the handler has published and their destinations have confirmed, in the
    /// handler's order. A long list is cut off.
    pub published: Vec<PublishedMessage>,
    /// How many messages were confirmed, including those that `published` omits.
    pub published_count: usize,
}

/// A message that a handler has published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedMessage {
    /// The destination's name in `grants.publish`.
    pub destination: Arc<str>,
    /// The message's [`idempotency-key` header](crate::copy::names::IDEMPOTENCY_KEY).
    pub idempotency_key: String,
    /// The size of the body in bytes.
    pub body_bytes: usize,
}

/// A handler's call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallRecord {
    /// Its duration.
    pub took: Duration,
    /// The number of its messages.
    pub batch_size: usize,
    /// The kind and text of its fault, if it failed.
    pub fault: Option<(FaultKind, String)>,
    /// The last lines that the handler logged or printed. In a batch, only the first message's
    /// record has these lines.
    pub output: Vec<String>,
}

/// The result of [`Deliveries::read`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeliveryPage {
    /// The deliveries, oldest first.
    pub deliveries: Vec<Arc<DeliveryRecord>>,
    /// How many records were dropped from the buffer before this read could return them.
    pub skipped: u64,
    /// The cursor for the next read.
    pub next: u64,
}

/// The latest deliveries of a running host, for the admin API.
pub trait Deliveries: Send + Sync {
    /// Returns the deliveries of one subscription, or of all, since the read that returned
    /// `cursor`. The host records deliveries only for a short time after each read. So the first
    /// read, which has no cursor, returns none and only starts the recording.
    fn read(&self, subscription: Option<&str>, cursor: Option<u64>) -> DeliveryPage;
}

/// A queue of the embedded broker that has messages but is no subscription's source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadQueue {
    /// Its name.
    pub name: String,
    /// The number of messages.
    pub messages: u64,
    /// Whether a subscription sends rejected messages there. If not, the configuration doesn't
    /// mention the queue.
    pub is_destination: bool,
}
