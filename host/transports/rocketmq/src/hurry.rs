//! Limits how long requests may take during a shutdown.

use std::future::Future;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::calls::Fault;

/// Additional time for an answer after the request's own wait. A broker normally needs only milliseconds.
const MARGIN: Duration = Duration::from_secs(1);

/// Whether the host is shutting down.
///
/// The client doesn't notice when the server closes a connection, so a request on it waits until its time limit. That
/// limit allows for slow brokers and is too long for a shutdown.
#[derive(Debug, Default)]
pub(crate) struct Hurry(CancellationToken);

impl Hurry {
    pub(crate) fn begin(&self) {
        self.0.cancel();
    }

    pub(crate) fn is_on(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits for a request that should be answered by `due`. During a shutdown, gives up a second after `due`, or a
    /// second from now if `due` has passed. If an answer with messages comes later, their leases end and they are
    /// delivered again. No message is lost, but each gets one more delivery.
    pub(crate) async fn bound<T>(
        &self,
        due: Instant,
        request: impl Future<Output = Result<T, Fault>>,
    ) -> Result<T, Fault> {
        let overdue = async {
            self.0.cancelled().await;
            sleep_until(due.max(Instant::now()) + MARGIN).await;
        };
        // Prefer an answer that has arrived over the time limit, because it may contain messages.
        tokio::select! {
            biased;
            answer = request => answer,
            () = overdue => Err(Fault::unavailable("no answer in time, and the host is about to end")),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// How long `bound` waits for a request that is never answered and is due in 3 s. The shutdown starts after
    /// `begins`.
    async fn waited(begins: Duration) -> Duration {
        let (hurry, begun) = (Hurry::default(), Instant::now());
        let request = hurry.bound(begun + 3 * SECOND, pending::<Result<(), Fault>>());
        let begin = async {
            tokio::time::sleep(begins).await;
            hurry.begin();
        };
        let (answer, ()) = tokio::join!(request, begin);
        assert!(answer.expect_err("no answer").text.contains("about to end"));
        begun.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn in_a_hurry_a_request_has_a_second_beyond_its_time() {
        for (begins, least) in [(0, 4), (1, 4), (3, 4), (5, 6)] {
            let took = waited(begins * SECOND).await;
            let most = least * SECOND + SECOND / 10;
            assert!((least * SECOND..most).contains(&took), "after {begins} s: {took:?}");
        }
    }

    /// The caller has to limit the request.
    #[tokio::test(start_paused = true)]
    async fn without_a_hurry_nothing_is_given_up() {
        let hurry = Hurry::default();
        let request = hurry.bound(Instant::now(), pending::<Result<(), Fault>>());
        assert!(tokio::time::timeout(3_600 * SECOND, request).await.is_err());
        assert!(!hurry.is_on());
    }

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_is_there_is_not_lost() {
        let hurry = Hurry::default();
        hurry.begin();
        let long_ago = Instant::now();
        tokio::time::advance(60 * SECOND).await;
        assert_eq!(hurry.bound(long_ago, ready(Ok("message"))).await, Ok("message"));
        assert!(hurry.is_on());
    }
}
