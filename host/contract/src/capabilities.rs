//! What a source can do.

use std::time::Duration;

/// How precise a source's delivery counter is (C-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counter {
    /// The counter is exactly the number of deliveries.
    Exact,
    /// The counter is the number of deliveries, or higher.
    Approximate,
}

/// The order that a source keeps (S-6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ordering {
    /// Messages may arrive in any order.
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
    /// The maximum number of messages that one request can settle.
    pub settle_batch: usize,
    /// The maximum wait of one receive.
    pub max_wait: Duration,
    /// The maximum delay of a release.
    pub max_delay: Duration,
    /// Whether `max_delay` is measured from the receive instead of from the release, as on SQS.
    /// After a call of 5 s, the longest possible delay is then 5 s shorter.
    pub delay_counts_from_receive: bool,
    /// The maximum lease.
    pub max_lease: Duration,
    /// Whether `Source::extend` can extend a lease without raising the delivery count. If not, a
    /// received message can wait only briefly before its lease is too short for a call. The host
    /// then receives only what the handler can start immediately.
    pub extends_lease: bool,
    /// How precise the delivery counter is.
    pub counter: Counter,
    /// Whether the delivery count increases with each delivery. False if the broker doesn't count
    /// (C-8).
    pub count_advances: bool,
    /// The order that the source keeps.
    pub ordering: Ordering,
    /// Whether one receive may return several messages with the same ordering key. If so, the host
    /// receives one message at a time. If it received several and the handler deferred the first,
    /// the host would have to release the others too, to keep their order. Each of them would then
    /// use up one of its `max_deliveries` without a call (C-18).
    pub batch_may_share_key: bool,
}
