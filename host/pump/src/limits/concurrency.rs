//! A subscription's own limit on messages in progress: either its `concurrency`, or the number that
//! the [`Rule`] finds.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::concurrency::{FoundConcurrency, HeldBy, Rule, START, Turn};
use pumphouse_contract::{Clock, Mono};

use super::shared::SharedLimit;
use super::spare::{Claim, SpareCalls};

/// The rule's state, which a reload passes on. `None` while the subscription's limit is fixed.
pub(crate) type SharedFinder = Arc<Mutex<Option<Finder>>>;

pub(crate) struct Concurrency {
    /// One permit for each message.
    pub(crate) slots: SharedLimit,
    /// `None` if the limit is fixed.
    finder: Option<SharedFinder>,
}

pub(crate) struct Finder {
    rule: Rule,
    /// The most that the handlers' pools of instances allow.
    max: usize,
    claims: Vec<Claim>,
    /// The time since the Unix epoch at the start of the monotonic clock.
    origin: Duration,
}

impl Concurrency {
    pub(super) fn fixed(messages: usize, earlier: &SharedFinder) -> Self {
        *earlier.lock() = None;
        Self { slots: SharedLimit::new(messages), finder: None }
    }

    /// Continues at the number that an earlier pump has found, because its calls may still run.
    pub(super) fn up_to(
        max: usize,
        spare: &[Arc<SpareCalls>],
        clock: &dyn Clock,
        shared: &SharedFinder,
    ) -> Self {
        let now = Duration::from_millis(clock.wall().0);
        let origin = now.saturating_sub(clock.mono().0);

        let mut finder = shared.lock();
        let rule = finder.take().map_or_else(|| Rule::new(now), |earlier| earlier.rule);
        let claims = spare.iter().cloned().map(Claim::new).collect();
        let slots = SharedLimit::new(rule.limit().min(max));
        finder.insert(Finder { rule, max, claims, origin }).claim(&slots);
        Self { slots, finder: Some(shared.clone()) }
    }

    /// The number of messages that may be in progress now.
    pub(crate) fn limit(&self) -> usize {
        self.slots.max()
    }

    pub(crate) fn found(&self) -> Option<FoundConcurrency> {
        Some(self.finder.as_ref()?.lock().as_ref()?.rule.found())
    }

    /// Lets the rule see the time, and returns its result.
    pub(crate) fn pass_time(&self, now: Mono) -> Option<FoundConcurrency> {
        self.update(|finder| finder.rule.pass_time(finder.origin + now.0))
    }

    /// Takes a turn that has ended. Its `requested_at` is on the monotonic clock.
    pub(crate) fn record(&self, turn: Turn, now: Mono) {
        self.update(|Finder { rule, max, claims, origin }| {
            let max = claims.iter().map(|it| START.saturating_add(it.max())).fold(*max, usize::min);
            let turn = Turn { requested_at: *origin + turn.requested_at, ..turn };
            rule.record(&turn, max, *origin + now.0);
        });
    }

    /// Takes a call that got a 429 or asked for a hold, and returns the rule's result.
    pub(super) fn record_throttling(
        &self,
        started: Mono,
        hold: Duration,
        now: Mono,
    ) -> Option<FoundConcurrency> {
        self.update(|Finder { rule, origin, .. }| {
            rule.record_throttling(*origin + started.0, hold, *origin + now.0);
        })
    }

    fn update(&self, change: impl FnOnce(&mut Finder)) -> Option<FoundConcurrency> {
        let mut finder = self.finder.as_ref()?.lock();
        let finder = finder.as_mut()?;
        change(finder);

        self.slots.set_max(finder.rule.limit().min(finder.max));
        finder.claim(&self.slots);
        Some(finder.rule.found())
    }
}

impl Finder {
    /// Also claims the slots above a lowered limit, for as long as their messages have them.
    fn claim(&mut self, slots: &SharedLimit) {
        let FoundConcurrency { limit, held_by } = self.rule.found();
        let calls = limit.max(slots.max() + slots.surplus()).saturating_sub(START);
        let wants_more = held_by == Some(HeldBy::Limit);
        self.claims.iter_mut().for_each(|claim| claim.set(calls, wants_more));
    }
}
