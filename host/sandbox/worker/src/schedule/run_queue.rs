//! Limits how many of a tenant's calls compute concurrently. The others wait in the order of their
//! arrival.

use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::PollSemaphore;

/// A call needs a permit to compute, and there are at most this many permits for each thread. With
/// more than one, a thread still has work when a call starts waiting for I/O.
const MAX_CALLS_PER_THREAD: usize = 4;
/// How long a call computes before it gives way to another call of the same tenant. That is long
/// compared with the cost of a switch, and short compared with a deadline.
///
/// A call can give way only at a tick, which interrupts it every 5 ms. The quantum is a little
/// shorter, so that a call that has computed from one tick to the next always gives way.
const QUANTUM: Duration = Duration::from_millis(4);

/// Why a call waits for a processor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitedBy {
    /// Its tenant has reached `limits.max_running`.
    Tenant,
    /// The worker's threads are busy.
    Host,
}

pub(crate) struct RunQueue {
    pub(super) semaphore: Arc<Semaphore>,
    limited_by: LimitedBy,
}

impl RunQueue {
    pub(crate) fn new(threads: usize, max_running: usize) -> Self {
        let capacity = threads * MAX_CALLS_PER_THREAD;
        let limited_by = if max_running < capacity { LimitedBy::Tenant } else { LimitedBy::Host };
        Self { semaphore: Arc::new(Semaphore::new(max_running.clamp(1, capacity))), limited_by }
    }
}

/// Lets one call compute. The call acquires and releases it many times.
pub(super) struct Permit {
    semaphore: PollSemaphore,
    held: Option<OwnedSemaphorePermit>,
    /// The processor time since the call acquired it.
    used: Duration,
    pub(super) limited_by: LimitedBy,
}

impl Permit {
    pub(super) fn new(queue: &RunQueue) -> Self {
        let semaphore = PollSemaphore::new(queue.semaphore.clone());
        Self { semaphore, held: None, used: Duration::ZERO, limited_by: queue.limited_by }
    }

    pub(super) fn poll_acquire(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.held.is_none() {
            self.held = ready!(self.semaphore.poll_acquire(cx));
            self.used = Duration::ZERO;
        }
        Poll::Ready(())
    }

    pub(super) fn release(&mut self) {
        self.held = None;
    }

    /// Adds the processor time that the call has used until a tick. Releases the permit to the next
    /// call if this one has computed long enough.
    pub(super) fn on_tick(&mut self, used: Duration) {
        self.used += used;
        if self.used >= QUANTUM {
            self.release();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    #[test]
    fn calls_take_turns_after_a_whole_quantum() {
        let queue = RunQueue::new(1, 1);
        let (mut first, mut second) = (Permit::new(&queue), Permit::new(&queue));
        let cx = &mut Context::from_waker(Waker::noop());
        assert!(first.poll_acquire(cx).is_ready());

        first.on_tick(QUANTUM / 2);
        assert!(second.poll_acquire(cx).is_pending());

        first.on_tick(QUANTUM / 2);
        assert!(first.poll_acquire(cx).is_pending());
        assert!(second.poll_acquire(cx).is_ready());
    }
}
