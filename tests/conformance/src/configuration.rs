//! Describes a broker's features to the cases of the conformance suite.

use std::time::Duration;

/// One way to use a broker, such as SQS with FIFO queues. It's one column of the conformance table.
///
/// The fields are the differences between brokers that a source's capabilities don't show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Configuration {
    /// The name in the table and in the names of trials.
    pub name: &'static str,
    /// The suffix that each queue's name must have, such as `.fifo`.
    pub queue_suffix: &'static str,
    /// Whether a queue drops a second message with the same deduplication id.
    pub deduplicates: bool,
    /// Whether a queue can delay a message that is published to it.
    pub delays_messages: bool,
    /// Whether every message can be decoded, because the broker has no body encoding that could be
    /// invalid.
    pub decodes_everything: bool,
    /// Whether a host can't publish to the source, because its messages need an envelope.
    pub needs_envelope: bool,
    /// Whether headers can be numbers or bytes as well as text.
    pub has_typed_headers: bool,
    /// Whether the broker removes trailing zeros from a header that is a number.
    pub trims_numbers: bool,
    /// The number of headers to test: the broker's maximum, if it has one.
    pub max_headers: usize,
    /// The maximum size of a message in bytes, for a broker that takes even such a message's dead
    /// letter without shortening the description. `None` for other brokers.
    pub max_unshortened_bytes: Option<usize>,
    /// What the broker does with a delivery limit on a queue.
    pub delivery_limit: DeliveryLimit,
    /// The lowest delivery limit that the broker accepts.
    pub min_delivery_limit: u32,
    /// Whether a queue can be created without a delivery counter.
    pub has_optional_counter: bool,
    /// Whether the time of the first receive is reported only from the second delivery on.
    pub reports_first_receive_late: bool,
    /// Whether a lease ends after a time. If it lasts as long as a connection instead, the backend
    /// must implement `end_leases`.
    pub leases_expire: bool,
    /// Whether a deferral publishes the message again, because the queue can't count.
    pub republishes: bool,
    /// The shortest possible lease.
    pub min_lease: Duration,
    /// The lateness at which a request to the broker counts as a stall. Such a request may time
    /// out, or outlast a short lease. If a delivery count is too high after a stall, the trial runs
    /// once more.
    pub min_stall: Duration,
    /// Whether an ordered source withholds a message after its lease expired. Cases about expired
    /// leases then send a message without an ordering key.
    pub withholds_expired: bool,
    /// Whether a deferred message also blocks the other ordering keys in its part of the source.
    pub keys_share_queues: bool,
    /// How many streams or waiting requests the service allows on one connection.
    pub max_calls_per_connection: Option<usize>,
    /// Whether a destination reports the number of its messages.
    pub reports_depth: bool,
    /// Whether a destination reports the age of its oldest message.
    pub reports_age: bool,
}

impl Configuration {
    /// A broker with text headers and no optional features.
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self {
            name,
            queue_suffix: "",
            deduplicates: false,
            delays_messages: false,
            decodes_everything: true,
            needs_envelope: false,
            has_typed_headers: false,
            trims_numbers: false,
            max_headers: 10,
            max_unshortened_bytes: None,
            delivery_limit: DeliveryLimit::None,
            min_delivery_limit: 1,
            has_optional_counter: false,
            reports_first_receive_late: false,
            leases_expire: true,
            republishes: false,
            min_lease: Duration::from_secs(2),
            min_stall: Duration::from_secs(2),
            withholds_expired: false,
            keys_share_queues: false,
            max_calls_per_connection: None,
            reports_depth: false,
            reports_age: false,
        }
    }

    /// Returns the closest delivery limit to `requested` that the broker's queues accept.
    pub(crate) fn native_limit(self, requested: u32) -> u32 {
        requested.max(self.min_delivery_limit)
    }

    pub(crate) fn has_native_limit(self) -> bool {
        matches!(self.delivery_limit, DeliveryLimit::Moves | DeliveryLimit::Stops)
    }

    pub(crate) fn moves_at_native_limit(self) -> bool {
        self.delivery_limit == DeliveryLimit::Moves
    }
}

/// What a broker does with a message that exceeds the delivery limit of its queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryLimit {
    /// Its queues have no limit.
    None,
    /// The broker does nothing. It stores the limit, but only other clients apply it.
    Advisory,
    /// It moves the message to another queue.
    Moves,
    /// It stops delivering the message, which stays in its queue.
    Stops,
}

/// Whether a host handles one message at a time or several.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Dispatch {
    /// `concurrency = 1`.
    Sequential,
    /// `concurrency = 4`.
    Concurrent,
}

impl Dispatch {
    /// Both modes, in the order of the table.
    pub const BOTH: [Self; 2] = [Self::Sequential, Self::Concurrent];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Sequential => "sequential",
            Self::Concurrent => "concurrent",
        }
    }

    pub(crate) fn concurrency(self) -> usize {
        match self {
            Self::Sequential => 1,
            Self::Concurrent => 4,
        }
    }
}
