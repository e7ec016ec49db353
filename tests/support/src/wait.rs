//! Functions that wait for something in a test, with a time limit. They use Tokio's clock, so they
//! also work while that clock is paused.

use std::time::Duration;

use tokio::time::{sleep, timeout};

/// Enough on a busy machine for something that takes a few seconds on an idle one.
const MINUTE: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Something didn't happen in time.
#[derive(Debug, thiserror::Error)]
#[error("timed out after {limit:?} waiting for: {what}")]
pub struct TimedOut {
    limit: Duration,
    what: String,
}

/// Returns the future's result, or panics after a minute. Use it where a bug would make the test
/// hang.
pub async fn within_a_minute<T>(future: impl Future<Output = T>) -> T {
    timeout(MINUTE, future).await.expect("a result within a minute")
}

/// Waits until the condition is true. Panics after a minute.
pub async fn eventually(what: &str, condition: impl FnMut() -> bool) {
    wait_until(MINUTE, what, condition).await.unwrap_or_else(|error| panic!("{error}"));
}

/// Repeats the attempt until it returns a value. Panics after a minute.
pub async fn eventually_some<T>(what: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    let attempts = async {
        loop {
            match attempt().await {
                Some(value) => return value,
                None => sleep(POLL_INTERVAL).await,
            }
        }
    };
    within(MINUTE, what, attempts).await.unwrap_or_else(|error| panic!("{error}"))
}

/// Waits until the condition is true.
///
/// # Errors
/// It is still false after `limit`.
pub async fn wait_until(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> bool,
) -> Result<(), TimedOut> {
    let checks = async {
        while !condition() {
            sleep(POLL_INTERVAL).await;
        }
    };
    within(limit, what, checks).await
}

async fn within<T>(
    limit: Duration,
    what: &str,
    future: impl Future<Output = T>,
) -> Result<T, TimedOut> {
    timeout(limit, future).await.map_err(|_| TimedOut { limit, what: what.to_owned() })
}
