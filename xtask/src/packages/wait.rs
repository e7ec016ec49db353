//! Waits for servers and containers.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

/// Long, because a host compiles at low priority.
const TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until `condition` returns true. Fails if it returns an error, or after the timeout.
pub(super) fn wait_for(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let start = Instant::now();
    while !condition()? {
        ensure!(start.elapsed() < TIMEOUT, "timed out waiting for {what}");
        sleep(POLL_INTERVAL);
    }
    Ok(())
}
