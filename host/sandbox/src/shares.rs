//! Decides which call gets the next free slot. Contains only logic: no clock, locks or tasks.
//!
//! A call takes a free slot immediately, unless its tenant has reached its own limit. Otherwise it waits. The tenant
//! with the lowest usage relative to its weight goes first, and the calls of one tenant go in order of arrival.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The cost of one slot or one nanosecond for a tenant of weight 1.
const ONE: u64 = 1 << 32;

/// Maximum credit or debt of a tenant when it starts to wait: a tenth of a second at the default weight. Usage is
/// forgiven soon if nobody else needed the time, and unused time can't be saved up.
const LEEWAY: u128 = 100_000_000 * (ONE as u128) / 100;

/// How a tenant's usage is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Measure {
    /// By the number of slots that the tenant holds.
    Held,
    /// By the time that its calls have used.
    Used,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Terms {
    pub(crate) weight: u32,
    /// Maximum number of slots that the tenant holds.
    pub(crate) most: usize,
}

/// Why a call waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Short {
    /// Its tenant has reached its own limit.
    Tenant,
    /// All slots are taken.
    All,
}

/// Tracks which tenants hold slots and which calls wait. `W` identifies a waiting call to its caller.
///
/// After each change, call [`Shares::next`] until it returns `None`. Otherwise a call may wait although there is a free
/// slot.
#[derive(Debug)]
pub(crate) struct Shares<W> {
    measure: Measure,
    capacity: usize,
    taken: usize,
    /// The virtual time when the last slot was given. It never decreases.
    now: u128,
    /// The number of the next waiting call.
    number: u64,
    parties: Vec<Party<W>>,
    /// Tenants with waiting calls that are below their own limit.
    ready: BTreeSet<Turn>,
}

/// Sorts by usage, then by arrival of the oldest waiting call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    had: u128,
    number: u64,
    party: usize,
}

#[derive(Debug)]
struct Party<W> {
    /// The cost of one slot or nanosecond, which is lower for a higher weight.
    price: u64,
    most: usize,
    taken: usize,
    /// The tenant's virtual time.
    used: u128,
    waiting: BTreeMap<u64, W>,
    /// The tenant's current entry in `ready`.
    turn: Option<Turn>,
}

impl<W> Shares<W> {
    pub(crate) fn new(measure: Measure, capacity: usize) -> Self {
        Self {
            measure,
            capacity,
            taken: 0,
            now: 0,
            number: 0,
            parties: Vec::new(),
            ready: BTreeSet::new(),
        }
    }

    /// Adds a tenant or changes its terms. Tenants are numbered from 0.
    pub(crate) fn join(&mut self, party: usize, terms: Terms) {
        while self.parties.len() <= party {
            self.parties.push(Party::new(self.now));
        }
        if let Some(joined) = self.parties.get_mut(party) {
            joined.price = ONE / u64::from(terms.weight.max(1));
            joined.most = terms.most.max(1);
        }
        self.rank(party);
    }

    /// Takes a free slot. Returns false if there is none for this tenant.
    pub(crate) fn take(&mut self, party: usize) -> bool {
        let free = self.taken < self.capacity;
        let Some(taker) = self.parties.get_mut(party) else { return false };
        if !free || taker.taken >= taker.most || !taker.waiting.is_empty() {
            return false;
        }
        taker.settle(self.now);
        self.give(party);
        true
    }

    /// Queues a call behind the waiting calls of the same tenant. Returns the call's number.
    pub(crate) fn wait(&mut self, party: usize, waiter: W) -> u64 {
        let number = self.number;
        self.number += 1;
        if let Some(waiting) = self.parties.get_mut(party) {
            waiting.settle(self.now);
            waiting.waiting.insert(number, waiter);
        }
        self.rank(party);
        number
    }

    /// Returns the data of a waiting call, or `None` if it was given a slot.
    pub(crate) fn waiter(&mut self, party: usize, number: u64) -> Option<&mut W> {
        self.parties.get_mut(party)?.waiting.get_mut(&number)
    }

    /// Removes a call from the queue. Returns false if it was already given a slot, which it still holds.
    pub(crate) fn leave(&mut self, party: usize, number: u64) -> bool {
        let waiting = self.parties.get_mut(party).map(|party| &mut party.waiting);
        let left = waiting.is_some_and(|waiting| waiting.remove(&number).is_some());
        self.rank(party);
        left
    }

    pub(crate) fn give_back(&mut self, party: usize) {
        self.taken = self.taken.saturating_sub(1);
        if let Some(giver) = self.parties.get_mut(party) {
            giver.taken = giver.taken.saturating_sub(1);
        }
        self.rank(party);
    }

    /// Adds the time that a call used to its tenant's usage.
    pub(crate) fn charge(&mut self, party: usize, used: Duration) {
        let nanos = u64::try_from(used.as_nanos()).unwrap_or(u64::MAX);
        if let Some(charged) = self.parties.get_mut(party) {
            charged.used += u128::from(nanos) * u128::from(charged.price);
        }
        self.rank(party);
    }

    /// Gives a free slot to the next waiting call and returns the call's data.
    pub(crate) fn next(&mut self) -> Option<W> {
        if self.taken >= self.capacity {
            return None;
        }
        let party = self.ready.first()?.party;
        let (_, waiter) = self.parties.get_mut(party)?.waiting.pop_first()?;
        self.give(party);
        self.rank(party);
        Some(waiter)
    }

    /// Whether a tenant with lower usage waits for a slot that this tenant holds.
    pub(crate) fn owes(&self, party: usize) -> bool {
        let had = self.parties.get(party).map(|party| party.had(self.measure));
        self.ready.first().is_some_and(|first| had.is_some_and(|had| first.had < had))
    }

    pub(crate) fn waiting(&self, party: usize) -> usize {
        self.parties.get(party).map_or(0, |party| party.waiting.len())
    }

    pub(crate) fn held(&self, party: usize) -> usize {
        self.parties.get(party).map_or(0, |party| party.taken)
    }

    /// Whether a call waits that could use a slot of this tenant.
    pub(crate) fn wanted(&self, party: usize) -> bool {
        !self.ready.is_empty() || self.waiting(party) > 0
    }

    /// Why the tenant's calls must wait, if they do.
    pub(crate) fn short(&self, party: usize) -> Short {
        let full = self.parties.get(party).is_some_and(|party| party.taken >= party.most);
        if full && self.taken < self.capacity { Short::Tenant } else { Short::All }
    }

    fn give(&mut self, party: usize) {
        let Some(taker) = self.parties.get_mut(party) else { return };
        taker.taken += 1;
        self.taken += 1;
        self.now = self.now.max(taker.used);
    }

    /// Updates the tenant's entry in `ready`.
    fn rank(&mut self, party: usize) {
        let Some(ranked) = self.parties.get_mut(party) else { return };
        let turn = ranked.turn_of(party, self.measure);
        if turn == ranked.turn {
            return;
        }
        if let Some(before) = std::mem::replace(&mut ranked.turn, turn) {
            self.ready.remove(&before);
        }
        self.ready.extend(turn);
    }
}

impl<W> Party<W> {
    fn new(now: u128) -> Self {
        Self { price: ONE, most: 1, taken: 0, used: now, waiting: BTreeMap::new(), turn: None }
    }

    /// Idle tenants earn no credit; active tenants' credit and debt are capped.
    fn settle(&mut self, now: u128) {
        let idle = self.taken == 0 && self.waiting.is_empty();
        let least = if idle { now } else { now.saturating_sub(LEEWAY) };
        self.used = self.used.clamp(least, now + LEEWAY);
    }

    fn had(&self, measure: Measure) -> u128 {
        match measure {
            Measure::Held => self.taken as u128 * u128::from(self.price),
            Measure::Used => self.used,
        }
    }

    fn turn_of(&self, party: usize, measure: Measure) -> Option<Turn> {
        let (number, _) = self.waiting.first_key_value()?;
        let turn = Turn { had: self.had(measure), number: *number, party };
        (self.taken < self.most).then_some(turn)
    }
}

#[cfg(test)]
#[path = "shares_tests.rs"]
mod tests;
