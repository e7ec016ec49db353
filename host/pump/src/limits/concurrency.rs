//! A subscription's own limit on messages in progress: either its `concurrency`, or the number that
//! the [`Rule`] finds.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::concurrency::{FoundConcurrency, Rule, START, Turn};
use pumphouse_contract::{Clock, Mono};

use super::shared::SharedLimit;

/// The calls of a tenant that its subscriptions don't need at their start. Those that grow share
/// them equally, so that a backlog of slow calls doesn't stall the tenant's other subscriptions.
#[derive(Debug, Default)]
pub struct SpareCalls {
    calls: AtomicUsize,
    /// The number of subscriptions above their start.
    users: AtomicUsize,
}

impl SpareCalls {
    /// Sets the number of calls.
    pub fn set(&self, calls: usize) {
        self.calls.store(calls, Relaxed);
    }
}

pub(crate) struct Concurrency {
    /// One permit for each message.
    pub(crate) slots: SharedLimit,
    /// `None` if the limit is fixed.
    finder: Option<Finder>,
}

struct Finder {
    rule: Mutex<Rule>,
    /// The most that the handlers' limits allow.
    max: usize,
    spare: Arc<SpareCalls>,
    /// The time since the Unix epoch at the start of the monotonic clock.
    origin: Duration,
}

impl Concurrency {
    pub(super) fn fixed(messages: usize) -> Self {
        Self { slots: SharedLimit::new(messages), finder: None }
    }

    pub(super) fn up_to(max: usize, spare: Arc<SpareCalls>, clock: &dyn Clock) -> Self {
        let now = Duration::from_millis(clock.wall().0);
        let origin = now.saturating_sub(clock.mono().0);
        let finder = Finder { rule: Mutex::new(Rule::new(now)), max, spare, origin };
        Self { slots: SharedLimit::new(START.min(max)), finder: Some(finder) }
    }

    /// The number of messages that may be in progress now.
    pub(crate) fn limit(&self) -> usize {
        self.slots.max()
    }

    pub(crate) fn found(&self) -> Option<FoundConcurrency> {
        Some(self.finder.as_ref()?.rule.lock().found())
    }

    /// Lets the rule see the time before a receive, and returns its result.
    pub(crate) fn pass_time(&self, now: Mono) -> Option<FoundConcurrency> {
        self.update(|finder, rule| rule.pass_time(finder.origin + now.0))
    }

    /// Takes a turn that has ended. Its `requested_at` is on the monotonic clock.
    pub(crate) fn record(&self, turn: Turn, now: Mono) {
        self.update(|finder, rule| {
            let turn = Turn { requested_at: finder.origin + turn.requested_at, ..turn };
            rule.record(&turn, finder.max_for(rule), finder.origin + now.0);
        });
    }

    /// Takes a call that got a 429 or asked for a hold, and returns the rule's result.
    pub(super) fn record_throttling(
        &self,
        started: Mono,
        hold: Duration,
        now: Mono,
    ) -> Option<FoundConcurrency> {
        self.update(|finder, rule| {
            rule.record_throttling(finder.origin + started.0, hold, finder.origin + now.0);
        })
    }

    fn update(&self, change: impl FnOnce(&Finder, &mut Rule)) -> Option<FoundConcurrency> {
        let finder = self.finder.as_ref()?;
        let mut rule = finder.rule.lock();
        let had_grown = has_grown(&rule);
        change(finder, &mut rule);

        match (had_grown, has_grown(&rule)) {
            (false, true) => _ = finder.spare.users.fetch_add(1, Relaxed),
            (true, false) => _ = finder.spare.users.fetch_sub(1, Relaxed),
            (true, true) | (false, false) => {}
        }
        self.slots.set_max(rule.limit().min(finder.max));
        Some(rule.found())
    }
}

impl Finder {
    fn max_for(&self, rule: &Rule) -> usize {
        let users = self.spare.users.load(Relaxed) + usize::from(!has_grown(rule));
        self.max.min(START + self.spare.calls.load(Relaxed) / users.max(1))
    }
}

impl Drop for Finder {
    fn drop(&mut self) {
        if has_grown(self.rule.get_mut()) {
            self.spare.users.fetch_sub(1, Relaxed);
        }
    }
}

fn has_grown(rule: &Rule) -> bool {
    rule.found().limit > START
}
