//! Extends leases. Each lease is extended when half of it is over. That leaves time for further
//! tries if the broker is briefly unavailable.
//!
//! Nearly all messages are settled long before their first extension, and must not pay for a timer
//! or a task. So new leases wait in one queue, and get their own task only when their first
//! extension is due.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{SettleFailure, Source};
use pumphouse_contract::{Clock, Delivery, Mono};
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

/// The delay between two tries to extend a lease.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Safety margin below the broker's maximum delay, for rounding and latency.
const DELAY_MARGIN: Duration = Duration::from_secs(2);

/// How a [`LeaseTable`](crate::LeaseTable) extends leases and settles.
#[derive(Debug, Clone, Copy)]
pub struct LeaseSettings {
    /// How long a lease lasts after each extension.
    pub length: Duration,
    /// The last part of a lease, which is kept for settling. Other work must end before it.
    pub reserve: Duration,
    /// The timeout of a request to extend or to settle.
    pub request_timeout: Duration,
    /// The delay before retrying a refused extension. The retry comes sooner if only `reserve` is
    /// left of the lease.
    pub delay_after_refusal: Duration,
    /// How many times a settlement is tried.
    pub settle_tries: u32,
    /// The maximum number of concurrent requests to extend.
    pub max_concurrent_extensions: usize,
}

/// The state that a `LeasedDelivery` shares with the task that extends its lease.
pub(super) struct Entry {
    pub(super) delivery: Delivery,
    /// Keeps an extension from overlapping a settlement. SQS and Pub/Sub extend and release with
    /// the same request, so an extension that arrived after a release would replace its delay.
    pub(super) request_lock: tokio::sync::Mutex<()>,
    lease_end: Mutex<Mono>,
    /// Whether the lease gets no more extensions, because they fail or are no longer needed.
    is_extending_stopped: AtomicBool,
    /// Signals a change of `lease_end` or `is_extending_stopped`.
    changed: Notify,
}

impl Entry {
    pub(super) fn new(delivery: Delivery) -> Self {
        Self {
            lease_end: Mutex::new(delivery.lease.until),
            delivery,
            request_lock: tokio::sync::Mutex::new(()),
            is_extending_stopped: AtomicBool::new(false),
            changed: Notify::new(),
        }
    }

    pub(super) fn lease_end(&self) -> Mono {
        *self.lease_end.lock()
    }

    pub(super) fn is_extending_stopped(&self) -> bool {
        self.is_extending_stopped.load(Ordering::SeqCst)
    }

    pub(super) fn stop_extending(&self) {
        if !self.is_extending_stopped.swap(true, Ordering::SeqCst) {
            self.changed.notify_waiters();
        }
    }

    /// Tests the condition after each change of this entry, until it is true. Cancel-safe.
    pub(super) async fn wait_until(&self, condition: impl Fn() -> bool) {
        loop {
            let changed = self.changed.notified(); // before the test, so that none is missed
            if condition() {
                return;
            }
            changed.await;
        }
    }
}

/// When a lease needs its first extension, and a serial number that makes the key unique.
pub(super) type QueueKey = (Mono, u64);

/// The leases that wait for their first extension.
#[derive(Default)]
struct Queue {
    entries: BTreeMap<QueueKey, Arc<Entry>>,
    last_serial: u64,
    /// When [`Keeper::run`] looks at the queue again. `None` if it waits for a new entry.
    next_check: Option<Mono>,
}

pub(super) struct Keeper {
    pub(super) source: Arc<dyn Source>,
    clock: Arc<dyn Clock>,
    settings: LeaseSettings,
    queue: Mutex<Queue>,
    next_check_changed: Notify,
    requests: Semaphore,
}

impl Keeper {
    pub(super) fn new(
        source: Arc<dyn Source>,
        clock: Arc<dyn Clock>,
        settings: LeaseSettings,
    ) -> Self {
        let max_requests = settings.max_concurrent_extensions.clamp(1, Semaphore::MAX_PERMITS);
        Self {
            source,
            clock,
            settings,
            queue: Mutex::default(),
            next_check_changed: Notify::new(),
            requests: Semaphore::new(max_requests),
        }
    }

    /// Queues a lease for its first extension. Returns `None` if the source can't extend it.
    pub(super) fn add(&self, entry: &Arc<Entry>) -> Option<QueueKey> {
        if !self.source.capabilities().extends_lease {
            return None;
        }
        let lease = entry.delivery.lease;
        let due = lease.received.plus(self.time_until_extension(lease.left(lease.received)));

        let mut queue = self.queue.lock();
        queue.last_serial += 1;
        let key = (due, queue.last_serial);
        queue.entries.insert(key, entry.clone());

        if queue.next_check.is_none_or(|next_check| due < next_check) {
            queue.next_check = Some(due);
            self.next_check_changed.notify_one();
        }
        Some(key)
    }

    pub(super) fn remove(&self, key: QueueKey) {
        self.queue.lock().entries.remove(&key);
    }

    pub(super) async fn run(self: Arc<Self>) {
        loop {
            let changed = self.next_check_changed.notified();
            let next_check = self.queue.lock().next_check;
            match next_check.map(|time| time.since(self.clock.mono())) {
                Some(Duration::ZERO) => self.start_due_tasks(),
                Some(wait) => _ = timeout(wait, changed).await,
                None => changed.await,
            }
        }
    }

    fn start_due_tasks(self: &Arc<Self>) {
        let mut queue = self.queue.lock();
        let due = ..(self.clock.mono(), u64::MAX);
        for (_, entry) in queue.entries.extract_if(due, |_, _| true) {
            tokio::spawn(self.clone().keep(entry));
        }
        queue.next_check = queue.entries.keys().next().map(|(due, _)| *due);
    }

    /// Extends one lease repeatedly, until that is no longer needed or possible.
    async fn keep(self: Arc<Self>, entry: Arc<Entry>) {
        while !entry.is_extending_stopped() {
            let result = self.extend(&entry).await;

            let usable_time = self.usable_time(&entry);
            let wait = match result {
                Ok(()) => self.time_until_extension(self.time_left(&entry)),
                Err(SettleFailure::Retry) => RETRY_DELAY,
                Err(_) if usable_time.is_zero() => return entry.stop_extending(),
                // The broker has refused, but the lease hasn't ended, so let the work continue. Ask
                // again after the delay, or when only the reserve is left.
                Err(SettleFailure::Gone | SettleFailure::Refused) => {
                    usable_time.min(self.settings.delay_after_refusal)
                }
            };
            let _ = timeout(wait, entry.wait_until(|| entry.is_extending_stopped())).await;
        }
    }

    async fn extend(&self, entry: &Entry) -> Result<(), SettleFailure> {
        let _permit = self.requests.acquire().await;
        let _no_settlement = entry.request_lock.lock().await;

        let time_left = self.time_left(entry);
        if entry.is_extending_stopped() || time_left.is_zero() {
            return Err(SettleFailure::Gone);
        }

        // SQS hides a message for at most 12 hours after its receive, whether by extensions or by
        // the delay of a release. Near that limit, an extension gains nothing.
        let mut length = self.settings.length;
        if self.source.capabilities().delay_counts_from_receive {
            length = length.min(self.max_delay(entry));
        }
        if length <= time_left.max(self.settings.reserve) {
            return Err(SettleFailure::Refused);
        }

        let new_end = self.clock.mono().plus(length);
        let request = self.source.extend(entry.delivery.receipt.clone(), length);
        let answer = timeout(self.settings.request_timeout, request).await;
        answer.or(Err(SettleFailure::Retry))?.map_err(|error| error.failure)?;

        *entry.lease_end.lock() = new_end;
        entry.changed.notify_waiters();
        Ok(())
    }

    /// The time until the next extension, which is due when half of `settings.length` is left. The
    /// result is at least a second, unless only the reserve would be left by then.
    fn time_until_extension(&self, time_left: Duration) -> Duration {
        let until_half = time_left.saturating_sub(self.settings.length / 2);
        let until_reserve = time_left.saturating_sub(self.settings.reserve);
        until_half.max(RETRY_DELAY).min(until_reserve)
    }

    pub(super) fn time_left(&self, entry: &Entry) -> Duration {
        entry.lease_end().since(self.clock.mono())
    }

    pub(super) fn reserve(&self) -> Duration {
        self.settings.reserve
    }

    /// What is left of the lease, without the reserve for settling.
    pub(super) fn usable_time(&self, entry: &Entry) -> Duration {
        self.time_left(entry).saturating_sub(self.settings.reserve)
    }

    /// The longest delay that the broker still accepts in a release of this delivery.
    pub(super) fn max_delay(&self, entry: &Entry) -> Duration {
        let capabilities = self.source.capabilities();
        if !capabilities.delay_counts_from_receive {
            return capabilities.max_delay;
        }

        let used = self.clock.mono().since(entry.delivery.lease.received);
        capabilities.max_delay.saturating_sub(used.saturating_add(DELAY_MARGIN))
    }
}
