//! Notices *stalls*: requests to the broker that took far too long. A test that has failed after a
//! stall may run again (see [`crate::retry`]).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Remembers whether any request has stalled. All sources and sinks of a trial share one.
#[derive(Debug)]
pub(crate) struct Stalls {
    min_stall: Duration,
    has_occurred: AtomicBool,
}

impl Stalls {
    pub(crate) fn new(min_stall: Duration) -> Self {
        Self { min_stall, has_occurred: AtomicBool::new(false) }
    }

    /// Runs a request that may take as long as `wait`. Records a stall if it takes at least
    /// `min_stall` longer.
    pub(crate) async fn watch<T>(&self, wait: Duration, request: impl Future<Output = T>) -> T {
        let _guard = Guard { stalls: self, deadline: Instant::now() + wait + self.min_stall };
        request.await
    }

    pub(crate) fn has_occurred(&self) -> bool {
        self.has_occurred.load(Ordering::SeqCst)
    }
}

/// Records the stall when it is dropped, so that a late request also counts if it is cancelled.
struct Guard<'a> {
    stalls: &'a Stalls,
    deadline: Instant,
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        if Instant::now() >= self.deadline {
            self.stalls.has_occurred.store(true, Ordering::SeqCst);
        }
    }
}
