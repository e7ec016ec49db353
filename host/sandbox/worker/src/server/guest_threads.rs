//! The threads and the instance pools in which guests run.

use std::sync::Arc;

use pumphouse_protocol::Setup;
use pumphouse_protocol::common::ThreadError;
use tokio::runtime::{Builder, Runtime};

use crate::executor::Executor;

/// Number of tasks that a thread polls before it checks timers, I/O and the guests that yielded
/// when they were interrupted. With Tokio's default of 61, such a guest would wait behind about two
/// hundred short calls, because Tokio may run up to three newly spawned tasks after each task that
/// it counts.
const EVENT_INTERVAL: u32 = 4;

const THREAD_NAME: &str = "pumphouse-guest";

pub(crate) struct GuestThreads {
    pub(super) runtime: Runtime,
    pub(super) executor: Arc<Executor>,
}

impl GuestThreads {
    pub(crate) fn start(setup: &Setup) -> Result<Self, ThreadError> {
        let executor = Executor::new(setup.pools)?;
        Ok(Self { runtime: build_runtime(setup.threads)?, executor })
    }

    /// Stops the threads without waiting for them, so async code may call this.
    pub(crate) fn stop(self) {
        self.runtime.shutdown_background();
    }
}

fn build_runtime(threads: usize) -> Result<Runtime, ThreadError> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .event_interval(EVENT_INTERVAL)
        .thread_name(THREAD_NAME)
        .enable_all()
        .build()
        .map_err(|error| ThreadError(THREAD_NAME, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
    use tokio::task::yield_now;

    #[derive(Default)]
    struct ShortCalls {
        count: AtomicUsize,
        stopped: AtomicBool,
    }

    /// Spawns an endless chain of short calls: each counts itself and spawns the next, until
    /// `stopped` is set.
    fn call(short_calls: Arc<ShortCalls>) {
        tokio::spawn(async move {
            short_calls.count.fetch_add(1, SeqCst);
            if !short_calls.stopped.load(SeqCst) {
                call(short_calls);
            }
        });
    }

    #[test]
    fn a_guest_that_yields_does_not_wait_behind_many_short_calls() {
        const YIELDS: usize = 100;
        let (runtime, short_calls) = (build_runtime(1).unwrap(), Arc::new(ShortCalls::default()));
        let calls = short_calls.clone();
        let guest = runtime.spawn(async move {
            (0..4).for_each(|_| call(calls.clone()));
            for _ in 0..YIELDS {
                yield_now().await;
            }
            calls.stopped.store(true, SeqCst);
            calls.count.load(SeqCst)
        });
        let between = runtime.block_on(guest).unwrap() / YIELDS;
        // In each turn, Tokio may run up to three more tasks, the most recently spawned ones. That
        // explains the factor of four.
        assert!(
            between <= EVENT_INTERVAL as usize * 4,
            "{between} other tasks ran between two yields"
        );
    }
}
