use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Counter, Ordering};

use crate::Kind;

/// Maximum number of messages in one pop.
pub(crate) const MAX_RECEIVE_BATCH: usize = 32;

/// Maximum number of concurrent acks and releases. The host sends each as a separate request, to
/// get a separate result for each message.
pub(crate) const MAX_SETTLE_BATCH: usize = 32;

/// How long a pop may wait for messages. This is short, because a pop can't be cancelled and a
/// shutdown waits for it.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(3);

/// The maximum delay of the broker's timer: three days (`timerMaxDelaySec`).
pub(crate) const MAX_DELAY: Duration = Duration::from_secs(3 * 24 * 60 * 60);

/// OpenTelemetry's `messaging.system`.
pub(crate) const SYSTEM: &str = "rocketmq";

/// The capabilities of a topic of this kind.
#[must_use]
pub const fn capabilities(kind: Kind) -> Capabilities {
    Capabilities {
        system: SYSTEM,
        receive_batch: MAX_RECEIVE_BATCH,
        settle_batch: match kind {
            Kind::Normal => MAX_SETTLE_BATCH,
            // Acknowledge or release each message immediately. A batch would save no request, and a
            // FIFO queue stays blocked while its message waits for the batch to fill.
            Kind::Fifo => 1,
        },
        max_wait: MAX_WAIT,
        max_delay: MAX_DELAY,
        delay_counts_from_receive: false,
        max_lease: MAX_DELAY,
        // RocketMQ would count each extension of a lease as another delivery.
        extends_lease: false,
        counter: Counter::Approximate,
        count_advances: true,
        ordering: match kind {
            Kind::Normal => Ordering::None,
            Kind::Fifo => Ordering::Key,
        },
        batch_may_share_key: matches!(kind, Kind::Fifo),
    }
}
