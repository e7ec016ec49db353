//! The clocks that guests see. They have a resolution of one millisecond, because a finer clock would let a guest time
//! the processor's caches and spy on other guests.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use wasmtime_wasi::{HostMonotonicClock, HostWallClock};

const STEP: Duration = Duration::from_millis(1);

#[derive(Debug, Clone, Copy)]
pub(crate) struct CoarseClocks {
    started: Instant,
}

impl Default for CoarseClocks {
    fn default() -> Self {
        Self { started: Instant::now() }
    }
}

impl HostMonotonicClock for CoarseClocks {
    fn resolution(&self) -> u64 {
        nanos(STEP)
    }

    /// Starts at one step: Go's runtime exits if the clock reads zero.
    fn now(&self) -> u64 {
        nanos(round_down(self.started.elapsed()) + STEP)
    }
}

impl HostWallClock for CoarseClocks {
    fn resolution(&self) -> Duration {
        STEP
    }

    fn now(&self) -> Duration {
        round_down(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
    }
}

fn round_down(time: Duration) -> Duration {
    Duration::from_millis(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
