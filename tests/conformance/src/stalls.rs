//! Notices requests to the broker that took too long. See [`crate::retry`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Shared by all sources and sinks of a trial.
#[derive(Debug)]
pub(crate) struct Stalls {
    min_stall: Duration,
    has_occurred: AtomicBool,
}

impl Stalls {
    pub(crate) fn new(min_stall: Duration) -> Self {
        Self { min_stall, has_occurred: AtomicBool::new(false) }
    }

    /// Runs a request, and records a stall if it exceeds `wait` by `min_stall`.
    pub(crate) async fn watch<T>(&self, wait: Duration, request: impl Future<Output = T>) -> T {
        let _guard = Guard { stalls: self, deadline: Instant::now() + wait + self.min_stall };
        request.await
    }

    pub(crate) fn has_occurred(&self) -> bool {
        self.has_occurred.load(Ordering::SeqCst)
    }
}

/// Also notices a request that the pump cancels.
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
