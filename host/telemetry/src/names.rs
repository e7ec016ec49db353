//! The names of all metrics, as Prometheus shows them.
//!
//! Names with `messaging_` follow OpenTelemetry's messaging conventions, which are still in development. Labels
//! contain only names from the configuration or fixed words, never a message's id, key or text.

use prometheus_client::registry::Unit;

/// The name and description of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Name {
    /// The full name, including the unit and `_total`.
    pub full: &'static str,
    /// The help text.
    pub help: &'static str,
}

impl Name {
    const fn new(full: &'static str, help: &'static str) -> Self {
        Self { full, help }
    }

    /// The name without the suffixes for its type and unit.
    pub(crate) fn base(&self) -> &'static str {
        ["_total", "_seconds", "_bytes", "_info"]
            .iter()
            .fold(self.full, |name, suffix| name.strip_suffix(suffix).unwrap_or(name))
    }

    /// The unit in the name, if any.
    pub(crate) fn unit(&self) -> Option<Unit> {
        let name = self.full.strip_suffix("_total").unwrap_or(self.full);
        if name.ends_with("_seconds") {
            Some(Unit::Seconds)
        } else if name.ends_with("_bytes") {
            Some(Unit::Bytes)
        } else {
            None
        }
    }
}

/// The names of all labels.
pub mod labels {
    /// The subscription, as configured.
    pub const SUBSCRIPTION: &str = "subscription";
    /// The tenant, as configured.
    pub const TENANT: &str = "tenant";
    /// The handler: `tenant/name`.
    pub const HANDLER: &str = "handler";
    /// The version of a handler: the SHA-256 of its component.
    pub const VERSION: &str = "version";
    /// `dead_letter` or `invalid_message`.
    pub const DESTINATION: &str = "destination";
    /// The outcome of a delivery.
    pub const OUTCOME: &str = "outcome";
    /// Why a message was rejected.
    pub const REASON: &str = "reason";
    /// `true` if the message was delivered before; missing if the handler wasn't called.
    pub const REDELIVERED: &str = "redelivered";
    /// The kind of fault or error.
    pub const KIND: &str = "kind";
    /// The kind of settlement: `ack` or `release`.
    pub const ACTION: &str = "action";
    /// OpenTelemetry's name for the broker.
    pub const SYSTEM: &str = "messaging_system";
    /// The source, as configured.
    pub const SOURCE: &str = "messaging_destination_name";
    /// `receive`, `process`, `settle` or `send`.
    pub const OPERATION: &str = "messaging_operation_name";
    /// How an operation failed; missing if it succeeded.
    pub const ERROR: &str = "error_type";
    /// The limit's key in the `limits` section.
    pub const LIMIT: &str = "limit";
}

/// Duration of handler calls.
pub const PROCESS_DURATION: Name =
    Name::new("messaging_process_duration_seconds", "Duration of handler calls");
/// Duration of requests to the broker, including the time spent waiting for messages.
pub const OPERATION_DURATION: Name = Name::new(
    "messaging_client_operation_duration_seconds",
    "Duration of requests to the broker, including the time spent waiting for messages",
);
/// Messages received, including redeliveries.
pub const CONSUMED_MESSAGES: Name = Name::new(
    "messaging_client_consumed_messages_total",
    "Messages received, including redeliveries",
);
/// Messages published and confirmed.
pub const SENT_MESSAGES: Name =
    Name::new("messaging_client_sent_messages_total", "Messages published and confirmed");

/// Deliveries by outcome.
pub const DELIVERIES: Name = Name::new("pumphouse_deliveries_total", "Deliveries by outcome");
/// Number of earlier deliveries of each handled message, 0 for the first.
pub const DELIVERY_COUNT: Name = Name::new(
    "pumphouse_delivery_count",
    "Number of earlier deliveries of each handled message, 0 for the first",
);
/// Handler calls that failed, by kind of fault.
pub const FAULTS: Name =
    Name::new("pumphouse_faults_total", "Handler calls that failed, by kind of fault");
/// Deliveries in progress.
pub const INFLIGHT: Name = Name::new("pumphouse_inflight", "Deliveries in progress");
/// Age of the oldest delivery in progress, 0 if there is none.
pub const OLDEST_IN_PROGRESS: Name = Name::new(
    "pumphouse_oldest_in_progress_age_seconds",
    "Age of the oldest delivery in progress, 0 if there is none",
);
/// Messages that the broker has pushed and that wait for a handler.
pub const BUFFERED_MESSAGES: Name = Name::new(
    "pumphouse_buffered_messages",
    "Messages that the broker has pushed and that wait for a handler",
);
/// Messages that the broker pushed again while a handler was still working on them.
pub const DELIVERED_AGAIN: Name = Name::new(
    "pumphouse_early_redeliveries_total",
    "Messages that the broker pushed again while a handler was still working on them",
);
/// Deliveries whose lease ended before they were settled. The message may be handled twice.
pub const LEASE_LOST: Name = Name::new(
    "pumphouse_lease_lost_total",
    "Deliveries whose lease ended before they were settled. The message may be handled twice.",
);
/// Duplicates acknowledged without calling the handler.
pub const DEDUP_HITS: Name =
    Name::new("pumphouse_dedup_hits_total", "Duplicates acknowledged without calling the handler");
/// Deliveries released without calling the handler. The broker still counts them.
pub const GIVEN_BACK: Name = Name::new(
    "pumphouse_released_total",
    "Deliveries released without calling the handler. The broker still counts them.",
);
/// Deferrals whose delay was longer than the broker allows.
pub const DELAYS_SHORTENED: Name = Name::new(
    "pumphouse_delays_shortened_total",
    "Deferrals whose delay was longer than the broker allows",
);
/// Rejected messages discarded because no destination is configured.
pub const DISCARDED: Name = Name::new(
    "pumphouse_discarded_messages_total",
    "Rejected messages discarded because no destination is configured",
);
/// Failed receive requests, by kind.
pub const RECEIVE_ERRORS: Name =
    Name::new("pumphouse_receive_errors_total", "Failed receive requests, by kind");
/// Receive requests without an answer in time.
pub const RECEIVE_STALLS: Name =
    Name::new("pumphouse_receive_timeouts_total", "Receive requests without an answer in time");
/// Failed acknowledgements and releases, by kind.
pub const SETTLE_FAILURES: Name =
    Name::new("pumphouse_settle_failures_total", "Failed acknowledgements and releases, by kind");
/// 1 if the last receive request of the subscription succeeded, else 0.
pub const READY: Name = Name::new(
    "pumphouse_subscription_ready",
    "1 if the last receive request of the subscription succeeded, else 0",
);

/// Messages published to a dead-letter or invalid-message destination.
pub const DEAD_LETTER_MESSAGES: Name = Name::new(
    "pumphouse_dead_letter_messages_total",
    "Messages published to a dead-letter or invalid-message destination",
);
/// Rejected messages that could not be published. They were released.
pub const DEAD_LETTER_PUBLISH_FAILURES: Name = Name::new(
    "pumphouse_dead_letter_publish_failures_total",
    "Rejected messages that could not be published. They were released.",
);
/// Messages in a dead-letter or invalid-message destination; missing if the broker can't tell.
pub const DEAD_LETTER_DEPTH: Name = Name::new(
    "pumphouse_dead_letter_depth",
    "Messages in a dead-letter or invalid-message destination; missing if the broker can't tell",
);
/// Age of the oldest message in such a destination; missing if the broker can't tell.
pub const DEAD_LETTER_OLDEST_AGE: Name = Name::new(
    "pumphouse_dead_letter_oldest_age_seconds",
    "Age of the oldest message in such a destination; missing if the broker can't tell",
);

/// Processor time of handler calls.
pub const GUEST_CPU_TIME: Name =
    Name::new("pumphouse_guest_cpu_time_seconds", "Processor time of handler calls");
/// Peak memory of handler calls.
pub const GUEST_MEMORY_PEAK: Name =
    Name::new("pumphouse_guest_memory_peak_bytes", "Peak memory of handler calls");
/// Time to create a handler instance.
pub const GUEST_INSTANTIATION: Name = Name::new(
    "pumphouse_guest_instantiation_duration_seconds",
    "Time to create a handler instance",
);
/// Handler calls by outcome. Handlers without their own series are counted as _other.
pub const GUEST_CALLS: Name = Name::new(
    "pumphouse_guest_calls_total",
    "Handler calls by outcome. Handlers without their own series are counted as _other.",
);
/// Handler calls that failed, by kind of fault.
pub const GUEST_FAULTS: Name =
    Name::new("pumphouse_guest_faults_total", "Handler calls that failed, by kind of fault");
/// Handler calls that exceeded a limit.
pub const GUEST_LIMIT_TRIPS: Name =
    Name::new("pumphouse_guest_limit_trips_total", "Handler calls that exceeded a limit");
/// Processor time of handler calls.
pub const GUEST_CPU: Name =
    Name::new("pumphouse_guest_cpu_seconds_total", "Processor time of handler calls");
/// Time that handler calls waited for an instance or a processor.
pub const GUEST_WAITED: Name = Name::new(
    "pumphouse_guest_wait_seconds_total",
    "Time that handler calls waited for an instance or a processor",
);
/// Peak memory of a handler call in the last one to two minutes.
pub const GUEST_MEMORY_RECENT_PEAK: Name = Name::new(
    "pumphouse_guest_memory_recent_peak_bytes",
    "Peak memory of a handler call in the last one to two minutes",
);
/// Calls from handlers to the host.
pub const GUEST_HOST_CALLS: Name =
    Name::new("pumphouse_guest_host_calls_total", "Calls from handlers to the host");
/// Data passed to handlers: messages and responses.
pub const GUEST_RECEIVED: Name = Name::new(
    "pumphouse_guest_received_bytes_total",
    "Data passed to handlers: messages and responses",
);
/// Data passed by handlers: answers, log lines and requests.
pub const GUEST_SENT: Name = Name::new(
    "pumphouse_guest_sent_bytes_total",
    "Data passed by handlers: answers, log lines and requests",
);
/// Log lines dropped because a tenant exceeded its log_rate.
pub const GUEST_LOG_DROPPED: Name = Name::new(
    "pumphouse_guest_log_dropped_total",
    "Log lines dropped because a tenant exceeded its log_rate",
);
/// Handler instances of the tenant.
pub const TENANT_INSTANCES: Name =
    Name::new("pumphouse_tenant_instances", "Handler instances of the tenant");
/// Calls of the tenant that can use a processor.
pub const TENANT_COMPUTING: Name =
    Name::new("pumphouse_tenant_running_calls", "Calls of the tenant that can use a processor");
/// Calls of the tenant that wait for an instance or a processor.
pub const TENANT_WAITING: Name = Name::new(
    "pumphouse_tenant_waiting_calls",
    "Calls of the tenant that wait for an instance or a processor",
);
/// 1 if the tenant receives fewer messages because its calls wait too long, else 0.
pub const TENANT_THROTTLED: Name = Name::new(
    "pumphouse_tenant_throttled",
    "1 if the tenant receives fewer messages because its calls wait too long, else 0",
);
/// 1 for the version of each handler in use, with its digest as a label.
pub const HANDLER_VERSION: Name = Name::new(
    "pumphouse_handler_version_info",
    "1 for the version of each handler in use, with its digest as a label",
);
/// 1 if the handler's file can't be used and an earlier version runs, else 0.
pub const HANDLER_UPDATE_REJECTED: Name = Name::new(
    "pumphouse_handler_update_rejected",
    "1 if the handler's file can't be used and an earlier version runs, else 0",
);
/// 1 if the configuration file has errors and an earlier one is in use, else 0.
pub const CONFIG_REJECTED: Name = Name::new(
    "pumphouse_config_rejected",
    "1 if the configuration file has errors and an earlier one is in use, else 0",
);

/// All metrics.
pub const ALL: [Name; 44] = [
    PROCESS_DURATION,
    OPERATION_DURATION,
    CONSUMED_MESSAGES,
    SENT_MESSAGES,
    DELIVERIES,
    DELIVERY_COUNT,
    FAULTS,
    INFLIGHT,
    OLDEST_IN_PROGRESS,
    BUFFERED_MESSAGES,
    DELIVERED_AGAIN,
    LEASE_LOST,
    DEDUP_HITS,
    GIVEN_BACK,
    DELAYS_SHORTENED,
    DISCARDED,
    RECEIVE_ERRORS,
    RECEIVE_STALLS,
    SETTLE_FAILURES,
    READY,
    DEAD_LETTER_MESSAGES,
    DEAD_LETTER_PUBLISH_FAILURES,
    DEAD_LETTER_DEPTH,
    DEAD_LETTER_OLDEST_AGE,
    GUEST_CPU_TIME,
    GUEST_MEMORY_PEAK,
    GUEST_INSTANTIATION,
    GUEST_CALLS,
    GUEST_FAULTS,
    GUEST_LIMIT_TRIPS,
    GUEST_CPU,
    GUEST_WAITED,
    GUEST_MEMORY_RECENT_PEAK,
    GUEST_HOST_CALLS,
    GUEST_RECEIVED,
    GUEST_SENT,
    GUEST_LOG_DROPPED,
    TENANT_INSTANCES,
    TENANT_COMPUTING,
    TENANT_WAITING,
    TENANT_THROTTLED,
    HANDLER_VERSION,
    HANDLER_UPDATE_REJECTED,
    CONFIG_REJECTED,
];
