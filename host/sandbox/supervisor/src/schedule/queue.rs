//! Decides which call gets the next free slot in a pool. Contains only logic: no clock, locks or
//! tasks.
//!
//! A call takes a free slot immediately, unless its tenant has reached its own limit. Otherwise it
//! waits. The tenant with the fewest slots relative to its weight goes first, and the calls of one
//! tenant go in order of arrival.

use std::collections::{BTreeMap, BTreeSet};

/// The cost of one slot for a tenant of weight 1. A tenant's *usage* is the total cost of the slots
/// that it holds.
const BASE_COST: u64 = 1 << 32;

/// Why a call waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LimitedBy {
    /// Its tenant has reached its own limit, so a free slot wouldn't help, even if all are taken.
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
    capacity: usize,
    held: usize,
    /// Waiting calls get increasing numbers.
    next_ticket: u64,
    tenants: BTreeMap<usize, TenantState<W>>,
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
    /// The cost of one slot, which is lower for a higher weight.
    unit_cost: u64,
    max_slots: usize,
    held: usize,
    /// Its instances that have given up their slots, and are in their last calls. They count only
    /// towards `max_slots`.
    leaving: usize,
    waiting: BTreeMap<u64, W>,
    /// The tenant's current entry in `ready`.
    entry: Option<QueueEntry>,
}

impl<W> FairQueue<W> {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity, held: 0, next_ticket: 0, tenants: BTreeMap::new(), ready: BTreeSet::new() }
    }

    /// Adds a tenant or changes its limits.
    pub(crate) fn set_tenant(&mut self, tenant: usize, weight: u32, max_slots: usize) {
        let state = self.tenants.entry(tenant).or_insert_with(TenantState::new);
        state.unit_cost = BASE_COST / u64::from(weight.max(1));
        state.max_slots = max_slots.max(1);
        self.update_entry(tenant);
    }

    /// Removes a tenant that has no waiting calls. It can still release its slots.
    pub(crate) fn remove_tenant(&mut self, tenant: usize) {
        if let Some(entry) = self.tenants.remove(&tenant).and_then(|state| state.entry) {
            self.ready.remove(&entry);
        }
    }

    /// Takes a free slot. Returns false if there is none for this tenant.
    pub(crate) fn try_acquire(&mut self, tenant: usize) -> bool {
        let has_free_slot = self.held < self.capacity;
        let Some(state) = self.tenants.get_mut(&tenant) else { return false };
        if !has_free_slot || state.is_at_limit() || !state.waiting.is_empty() {
            return false;
        }
        self.grant(tenant);
        true
    }

    /// Queues a call behind the waiting calls of the same tenant. Returns the call's ticket.
    pub(crate) fn enqueue(&mut self, tenant: usize, waiter: W) -> u64 {
        let ticket = self.next_ticket;
        self.next_ticket += 1;
        if let Some(state) = self.tenants.get_mut(&tenant) {
            state.waiting.insert(ticket, waiter);
        }
        self.update_entry(tenant);
        ticket
    }

    /// Returns the data of a waiting call, or `None` if it was given a slot.
    pub(crate) fn waiter(&mut self, tenant: usize, ticket: u64) -> Option<&mut W> {
        self.tenants.get_mut(&tenant)?.waiting.get_mut(&ticket)
    }

    /// Removes a call from the queue. Returns false if it was already given a slot, which it still
    /// holds.
    pub(crate) fn cancel(&mut self, tenant: usize, ticket: u64) -> bool {
        let waiting = self.tenants.get_mut(&tenant).map(|state| &mut state.waiting);
        let removed = waiting.is_some_and(|waiting| waiting.remove(&ticket).is_some());
        self.update_entry(tenant);
        removed
    }

    pub(crate) fn release(&mut self, tenant: usize) {
        self.held = self.held.saturating_sub(1);
        if let Some(state) = self.tenants.get_mut(&tenant) {
            state.held = state.held.saturating_sub(1);
        }
        self.update_entry(tenant);
    }

    /// Frees a slot for other tenants. It counts towards its tenant's own limit until
    /// [`Self::finish_leaving`].
    pub(crate) fn start_leaving(&mut self, tenant: usize) {
        if let Some(state) = self.tenants.get_mut(&tenant) {
            state.leaving += 1;
        }
        self.release(tenant);
    }

    pub(crate) fn finish_leaving(&mut self, tenant: usize) {
        if let Some(state) = self.tenants.get_mut(&tenant) {
            state.leaving = state.leaving.saturating_sub(1);
        }
        self.update_entry(tenant);
    }

    /// The tenant's calls that wait only because all slots are taken.
    pub(crate) fn waiting_for_host(&self, tenant: usize) -> impl Iterator<Item = &W> {
        let state = self.tenants.get(&tenant).filter(|state| !state.is_at_limit());
        state.into_iter().flat_map(|state| state.waiting.values())
    }

    /// Gives a free slot to the next waiting call and returns the call's data.
    pub(crate) fn grant_next(&mut self) -> Option<W> {
        if self.held >= self.capacity {
            return None;
        }
        let tenant = self.ready.first()?.tenant;
        let (_, waiter) = self.tenants.get_mut(&tenant)?.waiting.pop_first()?;
        self.grant(tenant);
        self.update_entry(tenant);
        Some(waiter)
    }

    /// Whether this tenant should give a slot to a waiting tenant. It should if the waiting tenant
    /// has no slot, or if this tenant would still have the higher usage without the slot. With
    /// equal weights, a tenant with 5 slots gives one to a tenant with 3, but not to one with 4,
    /// because that slot would only move back and forth.
    pub(crate) fn is_over_fair_share(&self, tenant: usize) -> bool {
        let (Some(first), Some(state)) = (self.ready.first(), self.tenants.get(&tenant)) else {
            return false;
        };
        let usage_after = state.usage().saturating_sub(state.unit_cost.into());
        first.usage == 0 || first.usage < usage_after
    }

    pub(crate) fn waiting(&self, tenant: usize) -> usize {
        self.tenants.get(&tenant).map_or(0, |state| state.waiting.len())
    }

    #[cfg(test)]
    pub(crate) fn held(&self, tenant: usize) -> usize {
        self.tenants.get(&tenant).map_or(0, |state| state.held)
    }

    /// Whether a call waits that could use a slot of this tenant.
    pub(crate) fn is_contended(&self, tenant: usize) -> bool {
        !self.ready.is_empty() || self.waiting(tenant) > 0
    }

    /// Why the tenant's calls must wait, if they do.
    pub(crate) fn limited_by(&self, tenant: usize) -> LimitedBy {
        let at_limit = self.tenants.get(&tenant).is_some_and(TenantState::is_at_limit);
        if at_limit { LimitedBy::Tenant } else { LimitedBy::Host }
    }

    fn grant(&mut self, tenant: usize) {
        let Some(state) = self.tenants.get_mut(&tenant) else { return };
        state.held += 1;
        self.held += 1;
    }

    /// Updates the tenant's entry in `ready`.
    fn update_entry(&mut self, tenant: usize) {
        let Some(state) = self.tenants.get_mut(&tenant) else { return };
        let entry = state.queue_entry(tenant);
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
    fn new() -> Self {
        Self {
            unit_cost: BASE_COST,
            max_slots: 1,
            held: 0,
            leaving: 0,
            waiting: BTreeMap::new(),
            entry: None,
        }
    }

    fn is_at_limit(&self) -> bool {
        self.held + self.leaving >= self.max_slots
    }

    fn usage(&self) -> u128 {
        self.held as u128 * u128::from(self.unit_cost)
    }

    fn queue_entry(&self, tenant: usize) -> Option<QueueEntry> {
        let (ticket, _) = self.waiting.first_key_value()?;
        let entry = QueueEntry { usage: self.usage(), ticket: *ticket, tenant };
        (!self.is_at_limit()).then_some(entry)
    }
}

#[cfg(test)]
#[path = "queue_tests.rs"]
mod tests;
