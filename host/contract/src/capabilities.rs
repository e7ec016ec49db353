//! What a source can do.

use std::time::Duration;

/// How precise a source's delivery counter is (C-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counter {
    /// The n-th delivery says n.
    Exact,
    /// The n-th delivery says n or more.
    Approximate,
}

/// The order that a source keeps (S-6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ordering {
    /// None.
    None,
    /// Messages with the same ordering key stay in order, also when they are delivered again.
    Key,
}

/// What a source can do. The conformance suite tests each of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capabilities {
    /// OpenTelemetry's `messaging.system`.
    pub system: &'static str,
    /// The maximum number of messages in one receive.
    pub receive_batch: usize,
    /// The maximum number of settlements in one request.
    pub settle_batch: usize,
    /// The maximum wait of one receive.
    pub max_wait: Duration,
    /// The maximum delay of a release.
    pub max_delay: Duration,
    /// Whether the maximum delay counts from the receive, so that the handler's time reduces it
    /// (SQS).
    pub delay_counts_from_receive: bool,
    /// The maximum lease.
    pub max_lease: Duration,
    /// Whether `Source::extend` can extend a lease without raising the delivery count. If not, a
    /// pump receives only what its handler can start immediately, and messages wait only briefly.
    pub extends_lease: bool,
    /// How precise the delivery counter is.
    pub counter: Counter,
    /// Whether the count increases at all (C-8).
    pub count_advances: bool,
    /// The order that the source keeps.
    pub ordering: Ordering,
    /// Whether one receive may return several messages with the same key. A pump then receives one
    /// message at a time: if the first were deferred, the others would lose a delivery without
    /// having been handled (C-18).
    pub batch_may_share_key: bool,
}
