//! Decides which call gets the next free slot. Contains only logic: no clock, locks or tasks.
//!
//! A call takes a free slot immediately, unless its tenant has reached its own limit. Otherwise it
//! waits. The tenant with the lowest usage relative to its weight goes first, and the calls of one
//! tenant go in order of arrival.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::util::as_nanos;

/// The cost of one slot or one nanosecond for a tenant of weight 1.
const BASE_COST: u64 = 1 << 32;

/// Maximum credit or debt of a tenant when it starts to wait: a tenth of a second at the default
/// weight. Usage is forgiven soon if nobody else needed the time, and unused time can't be saved
/// up.
const MAX_CREDIT: u128 = 100_000_000 * (BASE_COST as u128) / 100;

/// How a tenant's usage is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UsageMetric {
    /// By the number of slots that the tenant holds.
    Slots,
    /// By the time that its calls have used.
    CpuTime,
}

/// Why a call waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitedBy {
    /// Its tenant has reached its own limit.
    Tenant,
    /// All slots are taken.
    Host,
}

/// Tracks which tenants hold slots and which calls wait. `W` identifies a waiting call to its
/// caller.
///
/// After each change, call [`FairQueue::grant_next`] until it returns `None`. Otherwise a call may
/// wait although there is a free slot.
#[derive(Debug)]
pub(crate) struct FairQueue<W> {
    metric: UsageMetric,
    capacity: usize,
    held: usize,
    /// The highest virtual time with which any tenant got a slot. New and idle tenants start from
    /// here.
    virtual_now: u128,
    /// Waiting calls get increasing numbers.
    next_ticket: u64,
    tenants: Vec<TenantState<W>>,
    /// Tenants with waiting calls that are below their own limit.
    ready: BTreeSet<QueueEntry>,
}

/// Sorts by usage, then by arrival of the oldest waiting call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct QueueEntry {
    usage: u128,
    ticket: u64,
    tenant: usize,
}

#[derive(Debug)]
struct TenantState<W> {
    /// The cost of one slot or nanosecond, which is lower for a higher weight.
    unit_cost: u64,
    max_slots: usize,
    held: usize,
    /// The processor time that the tenant has used, multiplied by `unit_cost`.
    virtual_time: u128,
    waiting: BTreeMap<u64, W>,
    /// The tenant's current entry in `ready`.
    entry: Option<QueueEntry>,
}

impl<W> FairQueue<W> {
    pub(crate) fn new(metric: UsageMetric, capacity: usize) -> Self {
        Self {
            metric,
            capacity,
            held: 0,
            virtual_now: 0,
            next_ticket: 0,
            tenants: Vec::new(),
            ready: BTreeSet::new(),
        }
    }

    /// Adds a tenant or changes its limits. Tenants are numbered from 0.
    pub(crate) fn set_tenant(&mut self, tenant: usize, weight: u32, max_slots: usize) {
        while self.tenants.len() <= tenant {
            self.tenants.push(TenantState::new(self.virtual_now));
        }
        if let Some(state) = self.tenants.get_mut(tenant) {
            state.unit_cost = BASE_COST / u64::from(weight.max(1));
            state.max_slots = max_slots.max(1);
        }
        self.update_entry(tenant);
    }

    /// Takes a free slot. Returns false if there is none for this tenant.
    pub(crate) fn try_acquire(&mut self, tenant: usize) -> bool {
        let has_free_slot = self.held < self.capacity;
        let Some(state) = self.tenants.get_mut(tenant) else { return false };
        if !has_free_slot || state.held >= state.max_slots || !state.waiting.is_empty() {
            return false;
        }
        state.clamp_credit(self.virtual_now);
        self.grant(tenant);
        true
    }

    /// Queues a call behind the waiting calls of the same tenant. Returns the call's ticket.
    pub(crate) fn enqueue(&mut self, tenant: usize, waiter: W) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        if let Some(state) = self.tenants.get_mut(tenant) {
            state.clamp_credit(self.virtual_now);
            state.waiting.insert(ticket, waiter);
        }
        self.update_entry(tenant);
        ticket
    }

    /// Returns the data of a waiting call, or `None` if it was given a slot.
    pub(crate) fn waiter(&mut self, tenant: usize, ticket: u64) -> Option<&mut W> {
        self.tenants.get_mut(tenant)?.waiting.get_mut(&ticket)
    }

    /// Removes a call from the queue. Returns false if it was already given a slot, which it still
    /// holds.
    pub(crate) fn cancel(&mut self, tenant: usize, ticket: u64) -> bool {
        let waiting = self.tenants.get_mut(tenant).map(|state| &mut state.waiting);
        let removed = waiting.is_some_and(|waiting| waiting.remove(&ticket).is_some());
        self.update_entry(tenant);
        removed
    }

    pub(crate) fn release(&mut self, tenant: usize) {
        self.held = self.held.saturating_sub(1);
        if let Some(state) = self.tenants.get_mut(tenant) {
            state.held = state.held.saturating_sub(1);
        }
        self.update_entry(tenant);
    }

    /// Adds the time that a call used to its tenant's usage.
    pub(crate) fn charge(&mut self, tenant: usize, cpu_time: Duration) {
        if let Some(state) = self.tenants.get_mut(tenant) {
            state.virtual_time += u128::from(as_nanos(cpu_time)) * u128::from(state.unit_cost);
        }
        self.update_entry(tenant);
    }

    /// Gives a free slot to the next waiting call and returns the call's data.
    pub(crate) fn grant_next(&mut self) -> Option<W> {
        if self.held >= self.capacity {
            return None;
        }
        let tenant = self.ready.first()?.tenant;
        let (_, waiter) = self.tenants.get_mut(tenant)?.waiting.pop_first()?;
        self.grant(tenant);
        self.update_entry(tenant);
        Some(waiter)
    }

    /// Whether a tenant with lower usage waits for a slot that this tenant holds.
    pub(crate) fn should_yield(&self, tenant: usize) -> bool {
        let usage = self.tenants.get(tenant).map(|state| state.usage(self.metric));
        self.ready.first().is_some_and(|first| usage.is_some_and(|usage| first.usage < usage))
    }

    /// Whether a waiting tenant has no slot, or would have no more than this tenant after taking
    /// one of its slots. Moving a slot for a smaller difference would only reverse it.
    pub(crate) fn is_over_fair_share(&self, tenant: usize) -> bool {
        let (Some(first), Some(state)) = (self.ready.first(), self.tenants.get(tenant)) else {
            return false;
        };
        let usage_after = state.usage(self.metric).saturating_sub(state.unit_cost.into());
        first.usage == 0 || first.usage < usage_after
    }

    pub(crate) fn waiting(&self, tenant: usize) -> usize {
        self.tenants.get(tenant).map_or(0, |state| state.waiting.len())
    }

    pub(crate) fn held(&self, tenant: usize) -> usize {
        self.tenants.get(tenant).map_or(0, |state| state.held)
    }

    /// Whether a call waits that could use a slot of this tenant.
    pub(crate) fn is_contended(&self, tenant: usize) -> bool {
        !self.ready.is_empty() || self.waiting(tenant) > 0
    }

    /// Why the tenant's calls must wait, if they do.
    pub(crate) fn limited_by(&self, tenant: usize) -> LimitedBy {
        let at_limit = self.tenants.get(tenant).is_some_and(|state| state.held >= state.max_slots);
        if at_limit && self.held < self.capacity { LimitedBy::Tenant } else { LimitedBy::Host }
    }

    fn grant(&mut self, tenant: usize) {
        let Some(state) = self.tenants.get_mut(tenant) else { return };
        state.held += 1;
        self.held += 1;
        self.virtual_now = self.virtual_now.max(state.virtual_time);
    }

    /// Updates the tenant's entry in `ready`.
    fn update_entry(&mut self, tenant: usize) {
        let Some(state) = self.tenants.get_mut(tenant) else { return };
        let entry = state.queue_entry(tenant, self.metric);
        if entry == state.entry {
            return;
        }
        if let Some(before) = std::mem::replace(&mut state.entry, entry) {
            self.ready.remove(&before);
        }
        self.ready.extend(entry);
    }
}

impl<W> TenantState<W> {
    fn new(virtual_now: u128) -> Self {
        Self {
            unit_cost: BASE_COST,
            max_slots: 1,
            held: 0,
            virtual_time: virtual_now,
            waiting: BTreeMap::new(),
            entry: None,
        }
    }

    /// Idle tenants earn no credit; active tenants' credit and debt are capped.
    fn clamp_credit(&mut self, virtual_now: u128) {
        let idle = self.held == 0 && self.waiting.is_empty();
        let min = if idle { virtual_now } else { virtual_now.saturating_sub(MAX_CREDIT) };
        self.virtual_time = self.virtual_time.clamp(min, virtual_now + MAX_CREDIT);
    }

    fn usage(&self, metric: UsageMetric) -> u128 {
        match metric {
            UsageMetric::Slots => self.held as u128 * u128::from(self.unit_cost),
            UsageMetric::CpuTime => self.virtual_time,
        }
    }

    fn queue_entry(&self, tenant: usize, metric: UsageMetric) -> Option<QueueEntry> {
        let (ticket, _) = self.waiting.first_key_value()?;
        let entry = QueueEntry { usage: self.usage(metric), ticket: *ticket, tenant };
        (self.held < self.max_slots).then_some(entry)
    }
}

#[cfg(test)]
#[path = "queue_tests.rs"]
mod tests;
