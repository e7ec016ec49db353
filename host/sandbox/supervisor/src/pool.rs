//! Limits the number of instances, and reuses them if the handler's policy allows it.
//!
//! Each instance needs a slot in the pool, and belongs to one version of one handler. It may be
//! kept for another call if the handler returned an outcome or an error. Any other fault, or a
//! cancellation, drops it. An idle instance keeps its slot until another call needs the slot.
//! Moving a slot to another handler ends its instance, and starting an interpreter is expensive. So
//! while a version's own calls wait, it gives up a slot only to a tenant or version that has
//! clearly fewer. See docs/adr/0014.
//!
//! Dropping a slot gives its instance a last call. Until that ends, the instance counts towards its
//! own tenant's limit and memory. Other tenants get the slot immediately, but without workers their
//! new instance may still have to wait for room in the shared engine.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::Poll;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_protocol::Profile;
use tokio::sync::{Notify, oneshot};

use crate::budget::{IdleInstances, InstanceReservation, VersionBudget};
use crate::schedule::{ComputingCalls, FairSemaphore, LimitedBy, Permit};
use crate::settings::{InstancePolicy, SandboxSettings};
use crate::tenant::{Owner, TenantRegistry};
use crate::workers::RemoteInstance;

/// How long an idle instance stays while other work needs its memory.
pub(crate) const SHORT_IDLE_TIMEOUT: Duration = Duration::from_millis(500);

/// The slots for one kind of component (a `Profile`). Each worker process has its own engine, so
/// with workers, only a tenant's handlers share slots, and the memory budget limits all tenants
/// together. Without workers, all handlers of all tenants share the slots.
pub(crate) struct Pool {
    pub(crate) profile: Profile,
    /// Maximum number of concurrent instances in one engine.
    pub(crate) size: usize,
    /// Gives out at most `size` permits for an engine, so a call never finds its pool exhausted.
    semaphore: Arc<FairSemaphore>,
    /// The idle instances, with the most recently used last. Release the lock before dropping one,
    /// because ending an instance takes other locks.
    idle: Mutex<Vec<IdleInstance>>,
    /// The calls that wait for a slot, in the order of their arrival.
    waiting: Mutex<Vec<WaitingCall>>,
}

struct IdleInstance {
    slot: InstanceSlot,
    since: Instant,
}

struct WaitingCall {
    group: Arc<InstanceGroup>,
    /// Passes the slot of a finished call to this one. Closed if this call no longer waits.
    slot: oneshot::Sender<InstanceSlot>,
}

/// The instances of one version.
struct InstanceGroup {
    owner: Arc<Owner>,
    slots: AtomicUsize,
    /// Notified when one of the instances becomes idle. A call that waits for memory can then take
    /// that instance instead.
    became_idle: Notify,
}

impl InstanceGroup {
    fn tenant(&self) -> usize {
        self.owner.tenant.id
    }

    /// Whether this version should give a slot to `other`. It should if `other` belongs to the same
    /// tenant, and has no slot or at least two fewer.
    fn should_yield_slot_to(&self, other: &Self) -> bool {
        let theirs = other.slots.load(Relaxed);
        self.tenant() == other.tenant() && (theirs == 0 || theirs + 1 < self.slots.load(Relaxed))
    }
}

impl Pool {
    pub(crate) fn new(
        profile: Profile,
        settings: &SandboxSettings,
        tenants: &TenantRegistry,
    ) -> Arc<Self> {
        let size = settings.pool_sizes().instances(profile);
        let semaphore = tenants.add_pool(match settings.workers {
            Some(_) => FairSemaphore::for_separate_pools(size, settings.max_instances),
            None => FairSemaphore::new(size, settings.max_instances),
        });
        let (idle, waiting) = Default::default();
        let pool = Arc::new(Self { profile, size, semaphore, idle, waiting });
        tenants.budget.add_pool(Arc::<Self>::downgrade(&pool));
        pool
    }

    /// Waits until the tenant may create an instance, or another of its calls hands over a slot.
    /// Ends idle instances if that helps.
    async fn acquire(&self, group: &Arc<InstanceGroup>) -> InstanceSlot {
        let mut permit = Permit::new(self.semaphore.clone(), group.tenant());
        let (mut handed_over, mut eviction) = (None, None::<oneshot::Receiver<()>>);
        let slot = poll_fn(|cx| {
            let mut acquired = permit.poll_acquire(cx);
            // Evict idle instances one at a time, and wait until each slot is free. There is no
            // need to watch for instances that become idle later. While this call waits, `release`
            // doesn't keep a slot that the call could use, but hands it over or frees it.
            while acquired.is_pending()
                && eviction.as_mut().is_none_or(|done| Pin::new(done).poll(cx).is_ready())
            {
                eviction = self.evict_for(group.tenant());
                if eviction.is_none() {
                    break;
                }
                acquired = permit.poll_acquire(cx);
            }
            if acquired.is_pending() && handed_over.is_none() {
                handed_over = Some(self.wait_for_handover(group));
            }

            match handed_over.as_mut().map(|receiver| Pin::new(receiver).poll(cx)) {
                Some(Poll::Ready(Ok(slot))) => Poll::Ready(Some(slot)),
                _ => acquired.map(|()| None),
            }
        });

        slot.await.unwrap_or_else(|| InstanceSlot::new(permit, group.clone()))
    }

    fn wait_for_handover(&self, group: &Arc<InstanceGroup>) -> oneshot::Receiver<InstanceSlot> {
        let (slot, receiver) = oneshot::channel();
        let mut waiting = self.waiting.lock();
        waiting.retain(|call| !call.slot.is_closed());
        waiting.push(WaitingCall { group: group.clone(), slot });
        receiver
    }

    /// Takes back the slot of a finished call. Keeps its instance as idle, hands the slot to a
    /// waiting call, or ends the instance to free the slot.
    pub(crate) fn release(&self, slot: InstanceSlot) {
        let is_reusable = slot.is_reusable();
        let has_memory = slot.memory.as_ref().is_none_or(InstanceReservation::try_keep);
        if !(has_memory && (is_reusable || slot.waits_for_timer())) {
            return;
        }

        // Check for waiting calls under the lock, so that a call that starts waiting later finds
        // the instance.
        let mut idle = self.idle.lock();
        if !self.semaphore.is_contended(slot.group.tenant()) {
            slot.group.became_idle.notify_one();
            idle.push(IdleInstance { slot, since: Instant::now() });
            return;
        }

        drop(idle);
        let Some(call) = is_reusable.then(|| self.next_call(&slot.group)).flatten() else { return };
        // If the call has just stopped waiting, `send` fails and returns the slot, and dropping
        // that frees it.
        if slot.belongs_to(&call.group) {
            return drop(call.slot.send(slot));
        }
        slot.end_instance(move |mut slot| {
            slot.move_to(call.group);
            drop(call.slot.send(slot));
        });
    }

    /// Chooses the waiting call that gets a slot that this group has released. Prefers a call of
    /// another group that needs the slot more, and otherwise takes a call of this group. Returns
    /// `None` if the slot should go back to the semaphore, which chooses among the tenants.
    fn next_call(&self, group: &Arc<InstanceGroup>) -> Option<WaitingCall> {
        if self.semaphore.is_over_fair_share(group.tenant()) {
            return None;
        }

        let mut waiting = self.waiting.lock();
        waiting.retain(|call| !call.slot.is_closed());
        let owed = waiting.iter().position(|call| group.should_yield_slot_to(&call.group));
        let index = owed.or_else(|| waiting.iter().position(|it| Arc::ptr_eq(&it.group, group)))?;
        Some(waiting.remove(index))
    }

    /// Ends the instance that was idle longest, to free a slot for this tenant. If the tenant has
    /// reached its limit, only ending one of that tenant's instances helps. Returns a channel that
    /// closes when the slot is free, or `None` if there is no such instance.
    fn evict_for(&self, tenant: usize) -> Option<oneshot::Receiver<()>> {
        let any_tenant = self.semaphore.limited_by(tenant) == LimitedBy::Host;
        let mut idle = self.idle.lock();
        let index =
            idle.iter().position(|entry| any_tenant || entry.slot.group.tenant() == tenant)?;
        let slot = idle.remove(index).slot;
        drop(idle);

        let (done, eviction) = oneshot::channel();
        if any_tenant {
            drop((slot, done));
        } else {
            slot.end_instance(move |slot| drop((slot, done)));
        }
        Some(eviction)
    }

    /// Ends the instances that have been idle for this long, or that should get no more messages.
    pub(crate) fn end_expired(&self, idle_timeout: Duration) {
        drop(self.take_idle_if(|IdleInstance { slot, since }| {
            since.elapsed() >= idle_timeout
                || !(slot.is_reusable() || slot.waits_for_timer())
                || slot.instance.as_ref().is_some_and(RemoteInstance::has_surplus_connections)
        }));
    }

    pub(crate) fn end_idle_of(&self, tenant: usize) {
        drop(self.take_idle_if(|entry| entry.slot.group.tenant() == tenant));
    }

    /// Ends all idle instances without a last call.
    pub(crate) fn discard_all_idle(&self) {
        self.take_idle_if(|_| true).into_iter().for_each(|mut entry| entry.slot.instance = None);
    }

    fn take_idle_if(&self, matches: impl Fn(&IdleInstance) -> bool) -> Vec<IdleInstance> {
        self.idle.lock().extract_if(.., |entry| matches(entry)).collect()
    }
}

impl IdleInstances for Pool {
    fn evict_one(&self, tenant: usize) -> bool {
        let mut idle = self.idle.lock();
        let index = idle.iter().position(|entry| {
            entry.slot.group.tenant() == tenant || entry.since.elapsed() >= SHORT_IDLE_TIMEOUT
        });
        let Some(mut slot) = index.map(|index| idle.remove(index).slot) else { return false };
        drop(idle);

        if let Some(instance) = &mut slot.instance {
            instance.is_evicted = true;
        }
        true
    }
}

/// The right to have one instance in the pool, until the slot is dropped.
pub(crate) struct InstanceSlot {
    /// The instance between two calls. Without one, the next call must create it.
    pub(crate) instance: Option<RemoteInstance>,
    /// Whether the tenant's usage counts this slot as an instance. That begins with the slot's
    /// first call.
    is_counted: bool,
    /// The memory that is reserved for the instance. `None` while a call still waits for it.
    pub(crate) memory: Option<InstanceReservation>,
    /// Shared with the instance's last call, which may outlive the slot.
    permit: Arc<Permit>,
    group: Arc<InstanceGroup>,
}

impl InstanceSlot {
    fn new(permit: Permit, group: Arc<InstanceGroup>) -> Self {
        group.slots.fetch_add(1, Relaxed);
        Self { instance: None, is_counted: false, memory: None, permit: Arc::new(permit), group }
    }

    /// Begins a call. Returns the instance if there is one.
    pub(crate) fn begin_call(&mut self) -> Option<RemoteInstance> {
        if !std::mem::replace(&mut self.is_counted, true) {
            self.group.owner.record(|usage| usage.add_instance());
        }
        self.instance.take()
    }

    fn has_room_for(&self, size: u64) -> bool {
        self.memory.as_ref().is_none_or(|memory| memory.allowance >= size)
    }

    fn belongs_to(&self, group: &Arc<InstanceGroup>) -> bool {
        Arc::ptr_eq(&self.group, group)
    }

    fn is_reusable(&self) -> bool {
        self.instance.as_ref().is_some_and(RemoteInstance::is_reusable)
    }

    /// Whether the instance stays idle although it gets no more messages.
    fn waits_for_timer(&self) -> bool {
        self.instance.as_ref().is_some_and(RemoteInstance::waits_for_timer)
    }

    /// Passes the empty slot to `then`, after its instance's last call.
    fn end_instance(mut self, then: impl FnOnce(Self) + Send + 'static) {
        let (instance, memory) = (self.instance.take(), self.memory.take());
        match instance {
            Some(instance) => instance.end(memory, move || then(self)),
            None => then(self),
        }
    }

    /// Gives an empty slot to another group of the same tenant.
    fn move_to(&mut self, group: Arc<InstanceGroup>) {
        self.leave_group();
        group.slots.fetch_add(1, Relaxed);
        self.group = group;
    }

    fn leave_group(&mut self) {
        self.memory = None;
        self.group.slots.fetch_sub(1, Relaxed);
        if std::mem::take(&mut self.is_counted) {
            self.group.owner.record(|usage| usage.remove_instance());
        }
    }
}

impl Drop for InstanceSlot {
    fn drop(&mut self) {
        if let Some(instance) = self.instance.take() {
            let permit = self.permit.clone();
            permit.leave();
            instance.end(self.memory.take(), move || drop(permit));
        }
        self.leave_group();
    }
}

/// Keeps the idle instances of one version. Dropping this ends them.
pub(crate) struct WarmPool {
    pool: Arc<Pool>,
    group: Arc<InstanceGroup>,
    pub(crate) budget: Arc<VersionBudget>,
    pub(crate) policy: InstancePolicy,
}

impl WarmPool {
    pub(crate) fn new(
        pool: Arc<Pool>,
        owner: Arc<Owner>,
        policy: InstancePolicy,
        budget: Arc<VersionBudget>,
    ) -> Self {
        let group = Arc::new(InstanceGroup {
            owner,
            slots: AtomicUsize::new(0),
            became_idle: Notify::new(),
        });
        Self { pool, group, budget, policy }
    }

    /// Returns a slot with an idle instance, or else waits for a slot and for memory. Reserves at
    /// least `min_size` bytes for the instance, if the tenant can get that much. Also returns how
    /// long the call has waited for memory. Cancel-safe.
    pub(crate) async fn acquire(&self, min_size: u64) -> (InstanceSlot, Duration) {
        if let Some(slot) = self.take_idle(min_size) {
            return (slot, Duration::ZERO);
        }
        self.acquire_new(min_size).await
    }

    /// Like [`Self::acquire`], but leaves the idle instances alone unless slots or memory are
    /// short.
    pub(crate) async fn acquire_new(&self, min_size: u64) -> (InstanceSlot, Duration) {
        let mut slot = self.pool.acquire(&self.group).await;
        if slot.instance.is_none() || !slot.has_room_for(min_size) {
            if let (Some(too_small), memory) = (slot.instance.take(), slot.memory.take()) {
                too_small.end(memory, || ());
            }
            slot.memory = self.budget.try_reserve(min_size);
        }
        if slot.memory.is_some() {
            return (slot, Duration::ZERO);
        }

        let began = Instant::now();
        // Boxed, so that this rare path doesn't enlarge every call's future.
        (Box::pin(self.wait_for_memory(slot, min_size)).await, began.elapsed())
    }

    /// Waits for the memory of an empty slot. If an instance becomes idle meanwhile, returns that
    /// instance's slot instead, because it has its memory already.
    async fn wait_for_memory(&self, mut slot: InstanceSlot, min_size: u64) -> InstanceSlot {
        let _blocked = self.group.owner.tenant.count_as_blocked();
        let mut reserve = pin!(self.budget.reserve(min_size));
        loop {
            tokio::select! {
                biased;
                memory = &mut reserve => {
                    slot.memory = Some(memory);
                    return slot;
                }
                () = self.group.became_idle.notified() => {}
            }
            if let Some(idle) = self.take_idle(min_size) {
                return idle;
            }
        }
    }

    /// Returns the slot that a call should run in. If `slot` is empty and the version's calls keep
    /// the tenant's processors busy, a new instance would only wait for a processor. So this waits
    /// for an instance to become idle, and returns that instance's slot instead.
    pub(crate) async fn prefer_reuse(
        &self,
        slot: InstanceSlot,
        computing: &ComputingCalls,
    ) -> InstanceSlot {
        if slot.instance.is_some() {
            computing.add_starting();
            return slot;
        }

        let tenant = &self.group.owner.tenant;
        let _waiting = tenant.count_as_waiting();
        // In a full pool, no instance becomes idle, because each released slot goes straight to a
        // call that waits for one. `find` then returns `Some(None)`, which ends the wait without an
        // instance.
        let is_pool_full = || self.pool.semaphore.is_contended(tenant.id);
        let find = || match self.take_idle(0) {
            Some(idle) => Some(Some(idle)),
            None if is_pool_full() => Some(None),
            None => None,
        };
        let idle = computing.wait_while_busy(tenant.limits().max_running, find).await;
        idle.flatten().unwrap_or(slot)
    }

    /// Takes an idle instance that has reserved at least `min_size` bytes. Prefers the most
    /// recently used one, so that the others can expire.
    fn take_idle(&self, min_size: u64) -> Option<InstanceSlot> {
        if self.policy == InstancePolicy::Fresh {
            return None;
        }
        let fits = |slot: &InstanceSlot| {
            slot.belongs_to(&self.group) && slot.has_room_for(min_size) && !slot.waits_for_timer()
        };
        loop {
            let mut idle = self.pool.idle.lock();
            let index = idle.iter().rposition(|entry| fits(&entry.slot))?;
            let slot = idle.remove(index).slot;
            drop(idle);
            if slot.is_reusable() {
                return Some(slot);
            }
        }
    }
}

impl Drop for WarmPool {
    fn drop(&mut self) {
        drop(self.pool.take_idle_if(|entry| entry.slot.belongs_to(&self.group)));
    }
}
