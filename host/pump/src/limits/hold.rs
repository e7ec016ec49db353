//! Keeps the current hold of a subscription.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// When the latest hold ends. It may be over.
#[derive(Default)]
pub(crate) struct Hold(watch::Sender<Option<Instant>>);

impl Hold {
    /// Starts a hold, or makes the current one longer.
    pub(crate) fn extend(&self, time: Duration) {
        self.0.send_modify(|until| *until = (*until).max(Some(Instant::now() + time)));
    }

    pub(crate) fn end(&self) {
        self.0.send_replace(None);
    }

    pub(crate) fn is_active(&self) -> bool {
        self.active_until().is_some()
    }

    /// Waits until no hold is active. Cancel-safe.
    pub(crate) async fn wait_until_over(&self) {
        let mut latest = self.0.subscribe();
        while let Some(until) = self.active_until() {
            let _ = timeout_at(until, latest.changed()).await;
        }
    }

    fn active_until(&self) -> Option<Instant> {
        self.0.borrow().filter(|until| *until > Instant::now())
    }
}
