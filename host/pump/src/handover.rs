//! Replaces a pump when its subscription's settings change.
//!
//! The old pump finishes its calls, however long that takes. The new one starts
//! immediately, with the slots that the old one doesn't use.
//!
//! There are three ways to end a pump. Each does more than the one before:
//!
//! - [`Pump::retire`] starts no more receives, but handles the messages that it has received.
//! - [`Pump::drain`] also releases the messages that wait for a call. Running calls continue.
//! - [`Pump::stop`] also aborts the calls that exceed its timeout, and closes the source.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Condition;
use tokio::time::{sleep, timeout};

use crate::activity::ActivityRecorder;
use crate::deduplicate::LockedKeys;
use crate::pause::SharedHold;
use crate::pump::Pump;
use crate::settings::Subscription;
use crate::shared_limit::SharedLimit;
use crate::stall::StallDetector;

/// How long a retired pump may start calls, with its old settings and secrets. Longer than an open
/// receive waits.
const RETIREMENT_GRACE: Duration = Duration::from_secs(30);
/// How often the new pump takes over the slots that the old one has freed.
const TAKEOVER_INTERVAL: Duration = Duration::from_millis(50);

/// State that the old and the new pump share while they overlap.
#[derive(Clone)]
pub(crate) struct SharedState {
    /// The subscription's `concurrency`.
    pub(crate) calls: Arc<SharedLimit>,
    pub(crate) locked_keys: Arc<LockedKeys>,
    pub(crate) activity: Arc<ActivityRecorder>,
    pub(crate) stalls: Arc<StallDetector>,
    pub(crate) hold: SharedHold,
}

impl Default for SharedState {
    fn default() -> Self {
        Self {
            // `Capacity::new` sets the real limit.
            calls: Arc::new(SharedLimit::new(1)),
            locked_keys: Arc::default(),
            activity: Arc::default(),
            stalls: Arc::default(),
            hold: SharedHold::default(),
        }
    }
}

impl Pump {
    /// Starts no more receives. Still handles the messages that wait or that an open receive
    /// returns, because releasing them would cost each a delivery.
    pub fn retire(&self) {
        self.inner.health.set_condition(Condition::Draining);
        self.inner.stop_receiving.cancel();
        self.inner.subscription.source.interrupt();
    }

    /// Waits until a retired or draining pump has settled all its messages. Aborts no call, but
    /// releases the messages that still wait after 30 seconds. Call [`Pump::stop`] afterwards, to
    /// close the source.
    pub async fn wait_until_finished(&self) {
        self.inner.tasks.close();
        if timeout(RETIREMENT_GRACE, self.inner.tasks.wait()).await.is_err() {
            self.drain();
            self.inner.tasks.wait().await;
        }
    }

    /// Starts the pump that replaces this retired one.
    ///
    /// Together, the two stay within the new `concurrency`, and never handle two messages with
    /// the same deduplication key at once. A hold continues, and so do the counts and the
    /// problems in the status.
    #[must_use]
    pub fn start_replacement(&self, subscription: Subscription, is_paused: bool) -> Self {
        let new = Self::start_with(subscription, self.inner.shared_state.clone());
        let old = self.inner.clone();
        let mut withheld = new.inner.capacity.withhold(old.progress.in_flight());
        tokio::spawn(async move {
            while !withheld.is_empty() {
                sleep(TAKEOVER_INTERVAL).await;
                // Dropping a withheld permit gives its slot to the new pump.
                withheld.truncate(old.progress.in_flight());
            }
        });

        if !is_paused {
            new.inner.pause.unpause();
        }
        new
    }
}
