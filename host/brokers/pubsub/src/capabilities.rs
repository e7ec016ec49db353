//! What a subscription can do.

use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Counter, Ordering};

use crate::Mode;
use crate::settle::{MAX_BATCH, MAX_DELAY};

/// The maximum number of messages per receive.
const MAX_RECEIVE_BATCH: usize = 100;

/// The maximum wait of a pull. The service itself ends one after about 90 s.
const MAX_WAIT: Duration = Duration::from_secs(20);

/// OpenTelemetry's `messaging.system`.
pub(crate) const SYSTEM: &str = "gcp_pubsub";

/// The capabilities of a subscription that has a dead-letter policy. Without a policy, Pub/Sub
/// doesn't count deliveries, and the caller must set `count_advances` to false.
#[must_use]
pub const fn capabilities(mode: Mode, ordered: bool) -> Capabilities {
    Capabilities {
        system: SYSTEM,
        receive_batch: MAX_RECEIVE_BATCH,
        settle_batch: MAX_BATCH,
        max_wait: MAX_WAIT,
        max_delay: MAX_DELAY,
        delay_counts_from_receive: false,
        max_lease: MAX_DELAY,
        extends_lease: true,
        counter: Counter::Approximate,
        count_advances: true,
        ordering: if ordered { Ordering::Key } else { Ordering::None },
        // A stream delivers only one message per key at a time.
        batch_may_share_key: ordered && matches!(mode, Mode::Pull),
    }
}
