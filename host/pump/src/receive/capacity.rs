//! Reserves capacity before each receive, so that a subscription receives only what its handler can
//! start now (C-18).
//!
//! A receive needs one slot for each message. It lingers for more free slots, so that one request
//! fetches more messages.

use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::{Mutex, OwnedMutexGuard, OwnedSemaphorePermit};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout_at};

use crate::context::Context;
use crate::limits::memory::ExpectedMessages;
use crate::limits::shared::SharedLimit;
use crate::limits::{Limits, Slot};
use crate::settings::BindingSettings;

/// After this time without messages, a receive frees its shared permits for other subscriptions.
const FREE_SHARED_AFTER: Duration = Duration::from_millis(50);
/// Maximum wait of a receive that must keep its shared permits.
const SHORT_POLL: Duration = Duration::from_secs(1);
/// If a receive has kept its shared permits and returned no messages, the next receive waits this
/// long. Other subscriptions can use the permits meanwhile.
const EMPTY_PAUSE: Duration = Duration::from_millis(200);
/// A short delay before we ask the sandbox how many more calls it can run. It lets the calls of the
/// previous receive start, so that the answer takes them into account.
const DISPATCH_DELAY: Duration = Duration::from_millis(5);
/// With `batch`, a receive lingers until it has at least this many slots, even if `batch.size` is
/// smaller. SQS charges the same for a request with one message as for one with ten.
const MIN_SLOTS_WITH_BATCHES: usize = 10;

/// The slots for one receive.
pub(crate) struct Reservation {
    pub(crate) slots: Vec<Slot>,
    /// Held until the messages are dispatched, if the sandbox has limited room for the tenant's
    /// calls. See [`Capacity::wait_for_room`].
    _room_lock: Option<OwnedMutexGuard<()>>,
    _memory: ExpectedMessages,
}

/// Reserves slots for receives, within the subscription's limits.
pub(crate) struct Capacity {
    context: Arc<Context>,
    max_batch: usize,
    /// Whether received messages can wait for a slot, because their leases can be extended.
    extends_lease: bool,
    room_lock: Arc<Mutex<()>>,
    /// Held by the receive that collects slots. If several did, each would get only a few, and
    /// the broker would see a request for nearly every message.
    collect_lock: Mutex<()>,
}

impl Capacity {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        let capabilities = *context.capabilities();
        Self {
            context,
            // Receive one message at a time if a receive can return several with the same ordering
            // key. If we received several and the first was deferred, the others would have to go
            // back to the source too, to keep their order. Each would use up one of its
            // `max_deliveries` (C-18).
            max_batch: if capabilities.batch_may_share_key {
                1
            } else {
                capabilities.receive_batch.max(1)
            },
            extends_lease: capabilities.extends_lease,
            room_lock: Arc::default(),
            collect_lock: Mutex::default(),
        }
    }

    /// Takes up to this many free slots away from receives, until the permits are dropped.
    pub(crate) fn withhold(&self, slots: usize) -> Vec<OwnedSemaphorePermit> {
        (0..slots).map_while(|_| self.own().try_acquire()).collect()
    }

    /// Whether at most a quarter of the subscription's own slots is free.
    pub(crate) fn has_few_free_slots(&self) -> bool {
        self.own().available() * 4 <= self.own().max()
    }

    /// The maximum number of messages of one receive.
    pub(crate) fn max_batch(&self) -> usize {
        self.max_batch
    }

    /// Waits until the handler can start a message. Reserves a slot for it, and for each further
    /// message that one receive can return and the handler can start. Cancel-safe.
    pub(crate) async fn reserve(&self) -> Reservation {
        let _collecting =
            if self.is_connecting() { None } else { Some(self.collect_lock.lock().await) };

        let own = self.own().acquire().await;
        let fitting = self.limits().memory.wait_for_room().await;
        let (room, room_lock) = self.wait_for_room().await;
        let allowed = self.limits().wait_for_rate().await;

        let shared = if self.is_connecting() && self.extends_lease {
            self.limits().try_reserve_shared().unwrap_or_default()
        } else {
            self.limits().reserve_shared().await
        };

        let mut slots = vec![Slot::new(own, shared)];
        self.fill(&mut slots, self.max_batch.min(room).min(allowed).min(fitting)).await;
        let memory = self.limits().memory.expect(slots.len());
        Reservation { slots, _room_lock: room_lock, _memory: memory }
    }

    /// Whether the next receive is the first one, or the first after a failure. The host doesn't
    /// report itself as ready until that receive has succeeded. So the receive must not be delayed
    /// by other subscriptions, and doesn't wait for room in the sandbox. If its source can extend
    /// leases, it doesn't wait for shared permits either.
    fn is_connecting(&self) -> bool {
        !self.context.health.is_connected()
    }

    /// Waits for *room*: the number of further messages whose calls the sandbox can run for this
    /// tenant without making them queue. Unlike a slot, room can't be reserved. So if it is
    /// limited, this function also returns a lock that keeps other receives from counting on the
    /// same room.
    async fn wait_for_room(&self) -> (usize, Option<OwnedMutexGuard<()>>) {
        let is_limited = self.handler_room().await.is_some() && self.limits().messages_need_calls();
        self.limits().is_room_limited.store(is_limited, Relaxed);
        if !is_limited {
            return (usize::MAX, None);
        }

        let lock = self.room_lock.clone().lock_owned().await;
        sleep(DISPATCH_DELAY).await;
        let room = self.handler_room().await;
        (room.map_or(usize::MAX, |calls| self.limits().messages_in(calls.get())), Some(lock))
    }

    /// The smallest room that any of the handlers reports. `None` means that there is no limit.
    async fn handler_room(&self) -> Option<NonZeroUsize> {
        let mut least = None;
        for BindingSettings { handler, .. } in &self.context.subscription.bindings {
            let room = match handler.wait_for_room().now_or_never() {
                Some(room) => room,
                None if self.is_connecting() => Some(NonZeroUsize::MIN),
                None => handler.wait_for_room().await,
            };
            least = least.into_iter().chain(room).min();
        }
        least
    }

    /// Adds free slots, up to `max`, and lingers for more.
    async fn fill(&self, slots: &mut Vec<Slot>, max: usize) {
        self.add_free(slots, max);
        if slots.len() < max {
            // Yield, so that calls that have just finished can free their slots first.
            yield_now().await;
            self.add_free(slots, max);
        }

        let linger = &self.context.linger;
        let max_linger = linger.max_linger();
        if max_linger.is_zero() {
            return;
        }

        // Stop lingering when there are as many free slots as running messages. If more messages
        // finished first, too few would be left to keep the processors busy until the broker
        // answers this receive.
        let until = Instant::now() + max_linger;
        let enough = self.max_slots_to_collect().min(max);
        while slots.len() < enough && slots.len() < linger.expected_settlements() {
            let Ok(slot) = timeout_at(until, self.wait_for_slot()).await else { break };
            slots.push(slot);
            self.add_free(slots, max);
        }
    }

    /// A receive stops lingering at this many slots. With `batch`, all messages of a call free
    /// their slots together. Further slots would come only when another call ends, and waiting for
    /// that would delay the next batch.
    fn max_slots_to_collect(&self) -> usize {
        let batch = self.context.subscription.settings.batch;
        batch.map_or(usize::MAX, |batch| batch.size.max(MIN_SLOTS_WITH_BATCHES))
    }

    async fn wait_for_slot(&self) -> Slot {
        let own = self.own().acquire().await;
        Slot::new(own, self.limits().reserve_shared().await)
    }

    fn add_free(&self, slots: &mut Vec<Slot>, max: usize) {
        while slots.len() < max
            && let Some(own) = self.own().try_acquire()
            && let Some(shared) = self.limits().try_reserve_shared()
        {
            slots.push(Slot::new(own, shared));
        }
    }

    /// Runs a receive. If no message arrives soon and other subscriptions need the shared permits,
    /// frees them. Messages that arrive later must then wait for new permits. They can't afford
    /// that wait if the source can't extend leases, so in that case the receive keeps its permits.
    pub(crate) async fn run_receive<T>(
        &self,
        slots: &mut [Slot],
        receive: impl Future<Output = T>,
    ) -> T {
        if !self.limits().are_shared() || !self.extends_lease {
            return receive.await;
        }

        let mut receive = pin!(receive);
        tokio::select! {
            biased;
            received = &mut receive => return received,
            () = self.wanted_by_others() => {}
        }

        slots.iter_mut().for_each(Slot::free_shared);
        receive.await
    }

    async fn wanted_by_others(&self) {
        sleep(FREE_SHARED_AFTER).await;
        self.limits().wait_until_wanted().await;
    }

    /// The maximum wait of a receive that must keep its shared permits, because its source can't
    /// extend leases. It is short, so that other subscriptions aren't blocked for a whole long
    /// poll. `None` for other receives.
    pub(crate) fn max_wait(&self) -> Option<Duration> {
        let keeps_slots = self.limits().are_shared() && !self.extends_lease;
        keeps_slots.then(|| if self.limits().are_wanted() { Duration::ZERO } else { SHORT_POLL })
    }

    /// Leaves the shared permits to other subscriptions for a while, after an empty receive has
    /// kept them.
    pub(crate) async fn yield_to_others(&self) {
        if !self.extends_lease && self.limits().are_wanted() {
            sleep(EMPTY_PAUSE).await;
        }
    }

    fn own(&self) -> &SharedLimit {
        &self.limits().concurrency.slots
    }

    fn limits(&self) -> &Limits {
        &self.context.limits
    }
}
