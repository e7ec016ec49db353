use std::time::SystemTime;

use pumphouse_contract::{Clock, Mono, Timestamp};
use tokio::time::Instant;

/// The system's clocks. The monotonic one is Tokio's, so that tests can pause it.
#[derive(Debug, Clone, Copy)]
pub struct SystemClock {
    origin: Instant,
}

impl SystemClock {
    /// The monotonic time starts at 0.
    #[must_use]
    pub fn new() -> Self {
        Self { origin: Instant::now() }
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    fn wall(&self) -> Timestamp {
        SystemTime::now().into()
    }

    fn mono(&self) -> Mono {
        Mono(self.origin.elapsed())
    }
}
