use std::time::Duration;

use pumphouse_contract::ports::{Capabilities, Counter, Ordering};

use crate::Mode;
use crate::settle::{BATCH, LONGEST_DELAY};

/// The maximum number of messages per receive.
const RECEIVE: usize = 100;

/// The maximum wait of a pull. The service itself ends one after about 90 s.
const LONGEST_WAIT: Duration = Duration::from_secs(20);

/// How long settlements and small receives wait for others to share a request.
const LINGER: Duration = Duration::from_millis(5);

/// The capabilities of a subscription. `count_advances` depends on its dead-letter policy, so the source sets it.
#[must_use]
pub const fn capabilities(mode: Mode, ordered: bool) -> Capabilities {
    Capabilities {
        system: "gcp_pubsub",
        receive_batch: RECEIVE,
        settle_batch: BATCH,
        settle_linger: LINGER,
        receive_linger: LINGER,
        max_wait: LONGEST_WAIT,
        max_delay: LONGEST_DELAY,
        delay_counts_from_receive: false,
        max_lease: LONGEST_DELAY,
        extends_lease: true,
        counter: Counter::Approximate,
        count_advances: true,
        ordering: if ordered { Ordering::Key } else { Ordering::None },
        // A stream delivers only one message per key at a time.
        batch_may_share_key: ordered && matches!(mode, Mode::Pull),
    }
}
