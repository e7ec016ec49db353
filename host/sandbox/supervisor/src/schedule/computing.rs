//! Keeps a handler's version from starting instances that would only wait for a processor. While
//! the running calls keep the tenant's processors busy, a new call waits to reuse one of their
//! instances. See docs/adr/0076.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

/// After this time, a call starts its own instance anyway.
const MAX_WAIT: Duration = Duration::from_secs(2);

/// Counts the calls of one version that have a processor or wait for one. The number comes from the
/// reports of the tenant's worker process.
#[derive(Debug, Default)]
pub(crate) struct ComputingCalls {
    count: Mutex<CallCount>,
    /// Has one listener: the first waiting call.
    changed: Notify,
    /// The first waiting call holds this. The others queue for it, in the order of their arrival.
    first_in_line: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct CallCount {
    computing: usize,
    /// Calls that the host has let start, but that aren't in `computing` yet. Without this number,
    /// a whole burst would start before the worker's first report.
    starting: usize,
}

impl ComputingCalls {
    /// Counts a call that is about to run.
    pub(crate) fn add_starting(&self) {
        self.count.lock().starting += 1;
    }

    /// Records the number of computing calls that the worker has reported.
    pub(crate) fn set(&self, computing: usize) {
        *self.count.lock() = CallCount { computing, starting: 0 };
        self.notify();
    }

    /// Waits until fewer than `max_running` calls compute, or until `find` returns something, such
    /// as an idle instance. Calls `find` again after each [`Self::notify`]. Cancel-safe.
    ///
    /// Returns the result of `find`, or `None` if the call should start a new instance. In both
    /// cases, the call is counted as starting.
    pub(crate) async fn wait_while_busy<T>(
        &self,
        max_running: usize,
        mut find: impl FnMut() -> Option<T>,
    ) -> Option<T> {
        let wait = async {
            let _first = self.first_in_line.lock().await;
            loop {
                let found = find();
                if found.is_some() || self.total() < max_running {
                    self.add_starting();
                    return found;
                }
                self.changed.notified().await;
            }
        };

        timeout(MAX_WAIT, wait).await.inspect_err(|_| self.add_starting()).ok().flatten()
    }

    pub(crate) fn notify(&self) {
        self.changed.notify_one();
    }

    fn total(&self) -> usize {
        let count = self.count.lock();
        // A compromised worker can report any number.
        count.computing.saturating_add(count.starting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::task::JoinHandle;
    use tokio::time::{Instant, sleep};

    const MAX_RUNNING: usize = 2;
    const MOMENT: Duration = Duration::from_millis(1);

    /// Calls that wait for an idle instance, which is a letter.
    #[derive(Default)]
    struct Burst {
        computing: Arc<ComputingCalls>,
        idle: Arc<Mutex<Option<char>>>,
        calls: Vec<JoinHandle<Option<char>>>,
    }

    impl Burst {
        fn new(calls: usize) -> Self {
            let mut burst = Self::default();
            for _ in 0..calls {
                let (computing, idle) = (burst.computing.clone(), burst.idle.clone());
                burst.calls.push(tokio::spawn(async move {
                    computing.wait_while_busy(MAX_RUNNING, || idle.lock().take()).await
                }));
            }
            burst
        }

        async fn started(&self) -> usize {
            sleep(MOMENT).await;
            self.calls.iter().take_while(|call| call.is_finished()).count()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_report_starts_as_many_calls_as_processors_are_free() {
        let burst = Burst::new(10);
        assert_eq!(burst.started().await, 2);

        for (reported, started) in [(2, 2), (1, 3), (0, 5), (usize::MAX, 5), (0, 7)] {
            burst.computing.set(reported);
            assert_eq!(burst.started().await, started, "after a report of {reported}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_call_that_still_waits_gets_an_idle_instance() {
        let mut burst = Burst::new(5);
        assert_eq!(burst.started().await, 2);
        burst.calls.remove(2).abort();
        assert_eq!(burst.started().await, 2);

        *burst.idle.lock() = Some('a');
        burst.computing.notify();
        assert_eq!(burst.started().await, 3);
        assert_eq!(burst.calls.remove(2).await.unwrap(), Some('a'));
    }

    #[tokio::test(start_paused = true)]
    async fn no_call_waits_longer_than_the_limit() {
        let began = Instant::now();
        for call in Burst::new(10).calls {
            assert_eq!(call.await.unwrap(), None);
        }
        assert_eq!(began.elapsed(), MAX_WAIT);
    }
}
