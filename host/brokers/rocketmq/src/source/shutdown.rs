//! Limits how long requests may take during a shutdown.

use std::future::Future;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::calls::CallError;

/// A receive asks the broker to wait for messages for some time. During a shutdown, its response
/// may take this much longer. A broker normally needs only milliseconds.
const RESPONSE_MARGIN: Duration = Duration::from_secs(1);

/// Shortens the timeouts of requests once the host is shutting down.
///
/// The client doesn't notice when the server closes a connection, so a request on that connection
/// waits until its timeout. The normal timeout allows for slow brokers, and is too long for a
/// shutdown.
#[derive(Debug, Default)]
pub(crate) struct ShutdownDeadline(CancellationToken);

impl ShutdownDeadline {
    pub(crate) fn begin(&self) {
        self.0.cancel();
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits for a request that should be answered by `due`. During a shutdown, gives up a second
    /// after `due`, or a second from now if `due` has passed. If a response with messages comes
    /// later, the broker delivers them again when their leases end. No message is lost, but each
    /// uses up a delivery.
    pub(crate) async fn limit<T>(
        &self,
        due: Instant,
        request: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let deadline = async {
            self.0.cancelled().await;
            sleep_until(due.max(Instant::now()) + RESPONSE_MARGIN).await;
        };
        // Prefer a response that has arrived over the timeout, because it may contain messages.
        tokio::select! {
            biased;
            response = request => response,
            () = deadline => Err(CallError::unavailable("no answer in time during shutdown")),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// How long `limit` waits for a request that is due in 3 s and is never answered. The shutdown
    /// starts after `shutdown_after`.
    async fn measure_wait(shutdown_after: Duration) -> Duration {
        let (shutdown, start) = (ShutdownDeadline::default(), Instant::now());
        let request = shutdown.limit(start + 3 * SECOND, pending::<Result<(), CallError>>());
        let begin = async {
            tokio::time::sleep(shutdown_after).await;
            shutdown.begin();
        };
        let (response, ()) = tokio::join!(request, begin);
        assert!(response.expect_err("no answer").text.contains("during shutdown"));
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn during_shutdown_a_request_gets_one_extra_second() {
        // Each case has the second in which the shutdown starts, and the one in which `limit` gives
        // up.
        for (shutdown_after, min) in [(0, 4), (1, 4), (3, 4), (5, 6)] {
            let elapsed = measure_wait(shutdown_after * SECOND).await;
            let max = min * SECOND + SECOND / 10;
            assert!(
                (min * SECOND..max).contains(&elapsed),
                "after {shutdown_after} s: {elapsed:?}"
            );
        }
    }

    /// Before a shutdown, only the request's own timeout applies.
    #[tokio::test(start_paused = true)]
    async fn there_is_no_deadline_before_shutdown() {
        let shutdown = ShutdownDeadline::default();
        let request = shutdown.limit(Instant::now(), pending::<Result<(), CallError>>());
        assert!(tokio::time::timeout(3_600 * SECOND, request).await.is_err());
        assert!(!shutdown.has_begun());
    }

    #[tokio::test(start_paused = true)]
    async fn a_response_wins_over_the_deadline() {
        let shutdown = ShutdownDeadline::default();
        shutdown.begin();
        let long_ago = Instant::now();
        tokio::time::advance(60 * SECOND).await;
        assert_eq!(shutdown.limit(long_ago, ready(Ok("message"))).await, Ok("message"));
        assert!(shutdown.has_begun());
    }
}
