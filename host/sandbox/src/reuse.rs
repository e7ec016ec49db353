//! Reuses instances for several messages if the handler's policy allows it.
//!
//! An instance belongs to one version of one handler. It is kept only after a successful call: faults, deadlines and
//! cancellations drop it. An idle instance keeps its slot in the pool until another call needs the slot. See
//! docs/adr/0014.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::Invocation;
use wasmtime::Store;

use crate::engine::Profile;
use crate::entry::{Entry, Instance};
use crate::guest::Guest;
use crate::journal::Speaker;
use crate::pool::{Pool, Slot};
use crate::settings::Instances;
use crate::tenant::Owner;

/// An instance with its store. Dropping it releases its slot.
pub(crate) struct Live {
    pub(crate) store: Store<Guest>,
    /// `None` before the first call.
    instance: Option<Instance>,
    made: Instant,
    served: u32,
    /// Declared after the store, so the slot is released after the instance is dropped.
    slot: Slot,
}

impl Live {
    /// Prepares the store. The instance is created later, by [`Live::prepare`].
    pub(crate) fn new(store: Store<Guest>, slot: Slot) -> Self {
        Self { store, instance: None, made: Instant::now(), served: 0, slot }
    }

    /// The ID of the tenant.
    pub(crate) fn tenant(&self) -> usize {
        self.slot.tenant()
    }

    /// Creates the instance if there is none yet.
    pub(crate) async fn prepare(&mut self, entry: &Entry) -> wasmtime::Result<()> {
        if self.instance.is_none() {
            self.instance = Some(entry.instantiate(&mut self.store).await?);
        }
        Ok(())
    }

    /// Prepares it for the next message: resets its time, log and usage. The guest keeps its memory and handles.
    pub(crate) fn renew(&mut self, speaker: Speaker, deadline: Instant) {
        self.store.data_mut().renew(speaker, deadline);
        self.store.set_epoch_deadline(1);
    }

    /// Passes one message to the guest and returns its answer.
    pub(crate) async fn call(&mut self, invocation: &Invocation) -> wasmtime::Result<Outcome> {
        let Some(instance) = &self.instance else {
            return Err(wasmtime::Error::msg("the instance was not made"));
        };
        let outcome = instance.call(&mut self.store, invocation).await?;
        self.served = self.served.saturating_add(1);
        Ok(outcome)
    }
}

pub(crate) enum Seat {
    /// A slot for a new instance.
    Free(Slot),
    /// An idle instance with its slot.
    Rested(Live),
}

/// Keeps the idle instances of one version. Dropping this drops them.
#[derive(Debug)]
pub(crate) struct Shelf {
    pub(crate) pool: Arc<Pool>,
    owner: Arc<Owner>,
    id: u64,
    policy: Instances,
}

impl Shelf {
    /// Uses the handler's policy, or the profile's default.
    pub(crate) fn new(pool: Arc<Pool>, owner: Arc<Owner>, policy: Option<Instances>) -> Self {
        static IDS: AtomicU64 = AtomicU64::new(0);
        let default = match pool.profile {
            Profile::Lean => Instances::Fresh,
            Profile::Heavy => Instances::REUSED,
        };
        Self { pool, owner, id: IDS.fetch_add(1, Relaxed), policy: policy.unwrap_or(default) }
    }

    /// Returns an idle instance or a free slot without waiting.
    pub(crate) fn try_seat(&self) -> Option<Seat> {
        self.wake().map(Seat::Rested).or_else(|| self.pool.try_slot(&self.owner).map(Seat::Free))
    }

    /// Returns an idle instance, or waits for a slot.
    pub(crate) async fn seat(&self) -> Seat {
        match self.wake() {
            Some(live) => Seat::Rested(live),
            None => Seat::Free(self.pool.slot(&self.owner).await),
        }
    }

    fn wake(&self) -> Option<Live> {
        match self.policy {
            Instances::Fresh => None,
            Instances::Reused { .. } => self.pool.wake(self.id),
        }
    }

    /// Keeps an instance after a successful call if the policy allows it.
    pub(crate) fn rest(&self, live: Live) {
        let Instances::Reused { messages, age, idle } = self.policy else { return };
        if live.served < messages && live.made.elapsed() < age {
            let until = live.made.checked_add(age);
            self.pool.rest(live, self.id, idle, until);
        }
    }
}

impl Drop for Shelf {
    fn drop(&mut self) {
        self.pool.clear(self.id);
    }
}

/// The idle instances of a pool, the most recently used last. There are never more than the pool has slots.
#[derive(Default)]
pub(crate) struct Resting(Mutex<Vec<Rested>>);

struct Rested {
    shelf: u64,
    /// `None` if the time is too far away for the clock.
    until: Option<Instant>,
    live: Live,
}

impl Rested {
    fn is_over(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| until <= now)
    }
}

// These functions drop instances only after releasing the lock, because clearing an instance's memory takes the kernel
// some microseconds.
impl Resting {
    /// Takes the most recently used instance, so that the others can expire.
    pub(crate) fn take(&self, shelf: u64, now: Instant) -> Option<Live> {
        let mut rested = self.rested();
        let at = rested.iter().rposition(|one| one.shelf == shelf && !one.is_over(now))?;
        let taken = rested.remove(at);
        drop(rested);
        Some(taken.live)
    }

    /// Adds an instance, unless its version has enough or another call needs the slot. Checks `wanted` under the lock,
    /// so that a call that starts waiting later finds the instance.
    pub(crate) fn put(
        &self,
        live: Live,
        shelf: u64,
        most: usize,
        until: Option<Instant>,
        wanted: impl Fn() -> bool,
    ) {
        let mut rested = self.rested();
        let there = rested.iter().filter(|one| one.shelf == shelf).count();
        if there < most && !wanted() {
            rested.push(Rested { shelf, until, live });
            return;
        }
        drop(rested);
        drop(live);
    }

    /// Drops the instance that was idle longest, among the tenants that `of` selects. Returns false if there is none.
    pub(crate) fn drop_oldest(&self, of: impl Fn(usize) -> bool) -> bool {
        let mut rested = self.rested();
        let oldest = rested.iter().position(|one| of(one.live.tenant()));
        let oldest = oldest.map(|at| rested.remove(at));
        drop(rested);
        oldest.is_some()
    }

    /// Drops expired instances.
    pub(crate) fn sweep(&self, now: Instant) {
        self.drop_where(|one| one.is_over(now));
    }

    pub(crate) fn clear(&self, shelf: impl Fn(u64) -> bool) {
        self.drop_where(|one| shelf(one.shelf));
    }

    fn drop_where(&self, over: impl Fn(&Rested) -> bool) {
        let mut rested = self.rested();
        let (gone, kept) = std::mem::take(&mut *rested).into_iter().partition::<Vec<_>, _>(over);
        *rested = kept;
        drop(rested);
        drop(gone);
    }

    fn rested(&self) -> MutexGuard<'_, Vec<Rested>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for Resting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Resting").field(&self.rested().len()).finish()
    }
}
