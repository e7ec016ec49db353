//! Slots that calls wait for: to compute, and to create an instance.
//!
//! [`crate::shares`] decides which call goes next. This module adds the lock and the wake-ups, and releases the slot or
//! queue entry of a dropped call.

use std::borrow::Borrow;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::settings::TenantLimits;
use crate::shares::{Measure, Shares, Short, Terms};

/// Compute slots for each core, or for each guest thread if their number is configured. With several slots, a thread
/// still has work while some of the calls are in host calls.
const PLACES_PER_CORE: usize = 4;
/// By default, a tenant may use 1/`DEFAULT_PART` of a pool's instances.
const DEFAULT_PART: usize = 4;

/// How long a call computes before it gives way to another call of the same tenant. Long compared with the cost of a
/// switch, short compared with a deadline.
const QUANTUM: Duration = Duration::from_millis(5);

/// A fixed number of slots, shared by all tenants.
#[derive(Debug)]
pub(crate) struct Gate {
    measure: Measure,
    capacity: usize,
    shares: Mutex<Shares<Waker>>,
}

/// Creates the slots for computing. Tenants with little processor time go first.
pub(crate) fn places(cores: usize) -> Gate {
    Gate::new(Measure::Used, cores.saturating_mul(PLACES_PER_CORE))
}

/// Creates the slots for a pool's instances. Tenants with few instances go first.
pub(crate) fn slots(size: usize) -> Gate {
    Gate::new(Measure::Held, size)
}

impl Gate {
    fn new(measure: Measure, capacity: usize) -> Self {
        let shares = Mutex::new(Shares::new(measure, capacity));
        Self { measure, capacity, shares }
    }

    /// Adds a tenant or changes its limits.
    pub(crate) fn join(&self, tenant: usize, limits: &TenantLimits) {
        let most = match self.measure {
            Measure::Used => limits.max_running,
            Measure::Held => self.quota(limits),
        };
        self.change(|shares| shares.join(tenant, Terms { weight: limits.weight, most }));
    }

    fn quota(&self, limits: &TenantLimits) -> usize {
        limits.instances.unwrap_or(self.capacity / DEFAULT_PART)
    }

    /// Returns how many of the tenant's calls hold a slot, and how many wait for one.
    pub(crate) fn count(&self, tenant: usize) -> (usize, usize) {
        let shares = self.shares();
        (shares.held(tenant), shares.waiting(tenant))
    }

    pub(crate) fn short(&self, tenant: usize) -> Short {
        self.shares().short(tenant)
    }

    /// Whether a call waits that could use a slot of this tenant.
    pub(crate) fn wanted(&self, tenant: usize) -> bool {
        self.shares().wanted(tenant)
    }

    /// Applies a change, then wakes the calls that got a slot. Wakes them after releasing the lock, because that runs
    /// code of the runtime.
    fn change<R>(&self, change: impl FnOnce(&mut Shares<Waker>) -> R) -> R {
        let mut shares = self.shares();
        let result = change(&mut shares);
        let mut woken = Vec::new();
        while let Some(waker) = shares.next() {
            woken.push(waker);
        }
        drop(shares);
        woken.into_iter().for_each(Waker::wake);
        result
    }

    fn shares(&self) -> MutexGuard<'_, Shares<Waker>> {
        self.shares.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One call's slot or its entry in the queue. Dropping it releases either.
#[derive(Debug)]
pub(crate) struct Claim<G: Borrow<Gate>> {
    gate: G,
    tenant: usize,
    state: State,
    /// Time used since the call got its slot.
    ran: Duration,
    short: Option<Short>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Out,
    Waiting(u64),
    Holding,
}

impl<G: Borrow<Gate>> Claim<G> {
    pub(crate) fn new(gate: G, tenant: usize) -> Self {
        Self { gate, tenant, state: State::Out, ran: Duration::ZERO, short: None }
    }

    pub(crate) fn tenant(&self) -> usize {
        self.tenant
    }

    /// Why the call last had to wait. `None` if it never did.
    pub(crate) fn short(&self) -> Option<Short> {
        self.short
    }

    /// Takes a slot if one is free.
    pub(crate) fn try_take(&mut self) -> bool {
        let took = self.state == State::Out && self.gate.borrow().shares().take(self.tenant);
        if took {
            self.hold();
        }
        self.state == State::Holding
    }

    /// Waits for a slot. After returning `Pending`, the call stays in the queue until it gets a slot or is dropped.
    pub(crate) fn poll_take(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match self.state {
            State::Holding => return Poll::Ready(()),
            State::Out => {
                let mut shares = self.gate.borrow().shares();
                if !shares.take(self.tenant) {
                    self.short = Some(shares.short(self.tenant));
                    self.state = State::Waiting(shares.wait(self.tenant, cx.waker().clone()));
                    return Poll::Pending;
                }
            }
            State::Waiting(number) => {
                if let Some(waker) = self.gate.borrow().shares().waiter(self.tenant, number) {
                    waker.clone_from(cx.waker());
                    return Poll::Pending;
                }
            }
        }
        self.hold();
        Poll::Ready(())
    }

    /// Releases the slot and charges the time that the call used.
    pub(crate) fn give_back(&mut self, used: Duration) {
        if self.state != State::Holding {
            return;
        }
        self.state = State::Out;
        self.gate.borrow().change(|shares| {
            shares.charge(self.tenant, used);
            shares.give_back(self.tenant);
        });
    }

    /// Called when a tick ended the call's turn. Keeps the slot, or gives it to a waiting call that should have it.
    pub(crate) fn tick(&mut self, used: Duration, waker: &Waker) {
        if self.state != State::Holding {
            return;
        }
        self.ran += used;
        let (tenant, served) = (self.tenant, self.ran >= QUANTUM);
        let queued = self.gate.borrow().change(|shares| {
            shares.charge(tenant, used);
            let its_own = served && shares.waiting(tenant) > 0;
            if !its_own && !shares.owes(tenant) {
                return None;
            }
            // Queue before releasing the slot, so that the tenant doesn't count as idle.
            let queued = (shares.wait(tenant, waker.clone()), shares.short(tenant));
            shares.give_back(tenant);
            Some(queued)
        });
        if let Some((number, short)) = queued {
            (self.state, self.short) = (State::Waiting(number), Some(short));
        }
    }

    fn hold(&mut self) {
        (self.state, self.ran) = (State::Holding, Duration::ZERO);
    }
}

impl<G: Borrow<Gate>> Drop for Claim<G> {
    fn drop(&mut self) {
        let tenant = self.tenant;
        match self.state {
            State::Out => {}
            State::Holding => self.gate.borrow().change(|shares| shares.give_back(tenant)),
            State::Waiting(number) => self.gate.borrow().change(|shares| {
                // The call may have been given a slot without noticing it yet.
                if !shares.leave(tenant, number) {
                    shares.give_back(tenant);
                }
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use tokio::time::{sleep, timeout};

    fn gate(tenants: usize, max_running: usize) -> Arc<Gate> {
        let gate = places(1);
        let limits = TenantLimits { max_running, ..TenantLimits::default() };
        (0..tenants).for_each(|tenant| gate.join(tenant, &limits));
        Arc::new(gate)
    }

    fn claim(gate: &Arc<Gate>, tenant: usize) -> Claim<Arc<Gate>> {
        Claim::new(gate.clone(), tenant)
    }

    async fn take(claim: &mut Claim<Arc<Gate>>) {
        poll_fn(|cx| claim.poll_take(cx)).await;
    }

    #[tokio::test]
    async fn a_place_that_was_given_to_a_call_that_is_dropped_goes_to_the_next() {
        let gate = gate(1, 1);
        let mut first = claim(&gate, 0);
        assert!(first.try_take());
        let (mut second, mut third) = (claim(&gate, 0), claim(&gate, 0));
        for waiting in [&mut second, &mut third] {
            assert!(timeout(Duration::from_millis(1), take(waiting)).await.is_err());
            assert_eq!(waiting.short(), Some(Short::Tenant));
        }
        first.give_back(Duration::ZERO);
        // The second call was given the slot, but hasn't noticed it yet.
        assert_eq!(gate.count(0), (1, 1));
        drop(second);
        assert_eq!(gate.count(0), (1, 0));
        timeout(Duration::from_secs(10), take(&mut third)).await.expect("the place");
        drop((first, third));
        assert_eq!(gate.count(0), (0, 0));
    }

    #[tokio::test]
    async fn a_tick_keeps_the_place_until_another_should_have_it() {
        let gate = gate(2, 4);
        let waker = Waker::noop();
        let mut held: Vec<_> = (0..4).map(|_| claim(&gate, 0)).collect();
        assert!(held.iter_mut().all(Claim::try_take));
        for _ in 0..100 {
            held[0].tick(Duration::from_millis(1), waker);
            assert!(held[0].try_take(), "nobody waits");
        }
        let mut other = claim(&gate, 1);
        assert!(timeout(Duration::from_millis(1), take(&mut other)).await.is_err());
        held[1].tick(Duration::from_millis(1), waker);
        assert!(!held[1].try_take(), "the other one had less");
        timeout(Duration::from_secs(10), take(&mut other)).await.expect("the place");
        // Calls of the same tenant take turns only after a whole quantum.
        held[2].tick(QUANTUM / 2, waker);
        assert!(held[2].try_take());
        held[2].tick(QUANTUM / 2, waker);
        assert!(!held[2].try_take());
    }

    /// Counts a computing call until dropped.
    struct Inside<'a>(&'a AtomicUsize);

    impl<'a> Inside<'a> {
        fn new(inside: &'a AtomicUsize, most: &AtomicUsize) -> Self {
            most.fetch_max(inside.fetch_add(1, SeqCst) + 1, SeqCst);
            Self(inside)
        }
    }

    impl Drop for Inside<'_> {
        fn drop(&mut self) {
            self.0.fetch_sub(1, SeqCst);
        }
    }

    /// Takes a slot fifty times, and computes until a tick or a host call.
    async fn live(
        call: usize,
        mut claim: Claim<Arc<Gate>>,
        inside: &AtomicUsize,
        most: &AtomicUsize,
    ) {
        for turn in 0..50 {
            take(&mut claim).await;
            let computing = Inside::new(inside, most);
            tokio::task::yield_now().await;
            drop(computing);
            match (call + turn) % 3 {
                0 => claim.give_back(Duration::from_micros(7)),
                _ => claim.tick(Duration::from_millis(1), Waker::noop()),
            }
        }
    }

    /// All calls get a slot and release it, even if others are dropped at any time.
    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn no_wake_up_is_lost() {
        let gate = gate(7, 3);
        let counts = Arc::new((AtomicUsize::new(0), AtomicUsize::new(0)));
        let mut calls = tokio::task::JoinSet::new();
        for call in 0..400_usize {
            let (claim, counts) = (claim(&gate, call % 7), counts.clone());
            let patience = match call % 5 {
                0 => Duration::from_micros(call as u64 * 10),
                _ => Duration::from_secs(60),
            };
            calls.spawn(async move {
                timeout(patience, live(call, claim, &counts.0, &counts.1)).await.is_ok()
            });
            if call % 50 == 0 {
                sleep(Duration::from_millis(1)).await;
            }
        }
        let ended = calls.join_all().await;
        assert!(ended.iter().filter(|ended| **ended).count() >= 320, "a call was forgotten");
        assert_eq!(counts.1.load(SeqCst), 4, "so many compute at once");
        assert!((0..7).all(|tenant| gate.count(tenant) == (0, 0)));
    }
}
