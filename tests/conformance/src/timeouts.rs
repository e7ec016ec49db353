//! Notices receives that were abandoned at their deadline.
//!
//! If the machine stalls, a receive can time out after the broker has leased messages to it. They
//! come back a lease later, with a higher count. C-2 allows that, but most cases expect exact counts
//! and calls. So a trial that fails after such a timeout runs once more.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Shared by all sources of a trial.
#[derive(Debug)]
pub(crate) struct ReceiveTimeouts {
    margin: Option<Duration>,
    has_occurred: AtomicBool,
}

impl ReceiveTimeouts {
    pub(crate) fn new(margin: Option<Duration>) -> Self {
        Self { margin, has_occurred: AtomicBool::new(false) }
    }

    /// Records a receive that ended without messages.
    pub(crate) fn record_empty(&self, wait: Duration, elapsed: Duration) {
        if self.margin.is_some_and(|margin| elapsed >= wait + margin) {
            self.has_occurred.store(true, Ordering::SeqCst);
        }
    }

    pub(crate) fn has_occurred(&self) -> bool {
        self.has_occurred.load(Ordering::SeqCst)
    }
}
