//! A limit on concurrent calls that several tasks share, and that can change.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// A limit such as the `concurrency` of a tenant or a handler, which several subscriptions share.
#[derive(Debug)]
pub struct SharedLimit {
    permits: Arc<Semaphore>,
    max: AtomicUsize,
    /// The permits above a lowered limit, until all of them have come back.
    surplus: Arc<AtomicUsize>,
    /// The number of callers in [`SharedLimit::acquire`].
    waiting: AtomicUsize,
    wanted: Notify,
}

impl SharedLimit {
    /// Allows at most `max` calls at the same time, and at least one.
    #[must_use]
    pub fn new(max: usize) -> Self {
        let max = max.clamp(1, Semaphore::MAX_PERMITS);
        Self {
            permits: Arc::new(Semaphore::new(max)),
            max: AtomicUsize::new(max),
            surplus: Arc::default(),
            waiting: AtomicUsize::new(0),
            wanted: Notify::new(),
        }
    }

    /// The maximum number of calls at the same time.
    #[must_use]
    pub fn max(&self) -> usize {
        self.max.load(Ordering::SeqCst)
    }

    /// Changes the limit. Running calls continue if the new limit is lower.
    ///
    /// # Panics
    /// If called outside of a Tokio runtime.
    pub fn set_max(&self, max: usize) {
        let max = max.clamp(1, Semaphore::MAX_PERMITS);
        let before = self.max.swap(max, Ordering::SeqCst);
        if max > before {
            self.permits.add_permits(max - before);
        }

        let surplus = u32::try_from(before.saturating_sub(max)).unwrap_or(u32::MAX);
        // To lower the limit, take permits out of circulation as running calls return them.
        if surplus > 0 {
            let (permits, total) = (self.permits.clone(), self.surplus.clone());
            total.fetch_add(before - max, Ordering::SeqCst);
            tokio::spawn(async move {
                if let Ok(surplus) = permits.acquire_many(surplus).await {
                    surplus.forget();
                }
                total.fetch_sub(before - max, Ordering::SeqCst);
            });
        }
    }

    /// At most this many permits above the limit are still in use.
    pub(crate) fn surplus(&self) -> usize {
        self.surplus.load(Ordering::SeqCst)
    }

    /// Waits for a permit. Callers get permits in the order in which they came.
    pub(crate) async fn acquire(&self) -> OwnedSemaphorePermit {
        if let Some(permit) = self.try_acquire() {
            return permit;
        }
        let _waiting = Waiting::new(self);
        acquire(&self.permits).await
    }

    pub(crate) fn try_acquire(&self) -> Option<OwnedSemaphorePermit> {
        self.permits.clone().try_acquire_owned().ok()
    }

    /// The number of permits that nobody has.
    pub(crate) fn available(&self) -> usize {
        self.permits.available_permits()
    }

    /// Whether someone waits for a permit.
    pub(crate) fn is_wanted(&self) -> bool {
        self.waiting.load(Ordering::SeqCst) > 0
    }

    /// Waits until someone waits for a permit.
    pub(crate) async fn wanted(&self) {
        loop {
            let wanted = self.wanted.notified(); // before the check, so that none is missed
            if self.is_wanted() {
                return;
            }
            wanted.await;
        }
    }
}

/// Counts a waiting caller until it's dropped.
struct Waiting<'a>(&'a SharedLimit);

impl<'a> Waiting<'a> {
    fn new(limit: &'a SharedLimit) -> Self {
        limit.waiting.fetch_add(1, Ordering::SeqCst);
        limit.wanted.notify_waiters();
        Self(limit)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Waits for a permit of a semaphore that is never closed.
async fn acquire(semaphore: &Arc<Semaphore>) -> OwnedSemaphorePermit {
    match semaphore.clone().acquire_owned().await {
        Ok(permit) => permit,
        Err(_) => pending().await,
    }
}
