//! The signals that tell the tasks of a pump to pause or to stop.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// How long a received message may still wait for its call after a pause began. Releasing it
/// immediately would use up one of its `max_deliveries`.
const GRACE: Duration = Duration::from_secs(2);

/// The pause, and the three stages of stopping in the order in which they happen. A pause can end,
/// but a stop is final.
#[derive(Clone)]
pub(crate) struct Signals {
    pub(crate) pause: Pause,
    /// Cancelled to start no more receives.
    pub(crate) stop_receiving: CancellationToken,
    /// Cancelled to release the messages whose calls haven't started. Calls in progress continue.
    pub(crate) drain: CancellationToken,
    /// Cancelled to abort calls in progress.
    pub(crate) abort: CancellationToken,
}

impl Signals {
    /// Starts paused, so that a subscription that must stay paused receives nothing at its start.
    pub(crate) fn new() -> Self {
        let (pause, drain) = (Pause(watch::Sender::new(true)), CancellationToken::new());
        Self { pause, stop_receiving: drain.child_token(), drain, abort: CancellationToken::new() }
    }

    /// Whether the pump is paused or drains, so that messages without a call must return to their
    /// source.
    pub(crate) fn is_releasing(&self) -> bool {
        self.pause.is_paused() || self.drain.is_cancelled()
    }
}

/// Whether an operator has paused the subscription.
#[derive(Clone)]
pub(crate) struct Pause(watch::Sender<bool>);

impl Pause {
    pub(crate) fn is_paused(&self) -> bool {
        *self.0.borrow()
    }

    pub(crate) fn pause(&self) {
        self.0.send_replace(true);
    }

    pub(crate) fn resume(&self) {
        self.0.send_replace(false);
    }

    /// Cancel-safe.
    pub(crate) async fn wait_until_resumed(&self) {
        let _ = self.0.subscribe().wait_for(|is_paused| !is_paused).await;
    }

    /// Cancel-safe.
    pub(crate) async fn wait_until_paused(&self) {
        let _ = self.0.subscribe().wait_for(|is_paused| *is_paused).await;
    }

    /// Waits until a pause has lasted for [`GRACE`]. Cancel-safe.
    pub(crate) async fn wait_until_lasting(&self) {
        loop {
            self.wait_until_paused().await;
            if timeout(GRACE, self.wait_until_resumed()).await.is_err() {
                return;
            }
        }
    }
}
