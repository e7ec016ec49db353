//! The rules of a test proxy. Each rule says which requests get which fault.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::protocol::{Action, Protocol};

type Condition<Request> = dyn Fn(&Request) -> bool + Send + Sync;

/// The requests that a rule applies to.
struct Matcher<P: Protocol> {
    operation: P::Operation,
    skip: u64,
    remaining: u64,
    condition: Box<Condition<P::Request>>,
}

impl<P: Protocol> Matcher<P> {
    /// Whether the rule applies to this request. Counts the request as skipped or handled.
    fn take(&mut self, operation: &P::Operation, request: &P::Request) -> bool {
        if self.remaining == 0 || self.operation != *operation || !(self.condition)(request) {
            return false;
        }
        if self.skip > 0 {
            self.skip -= 1;
            return false;
        }
        self.remaining -= 1;
        true
    }
}

struct Rule<P: Protocol> {
    matcher: Matcher<P>,
    action: Action<P::Fault>,
    applied: Applied,
}

/// The rules of a proxy, in the order in which they were added.
pub(super) struct Rules<P: Protocol>(Mutex<Vec<Rule<P>>>);

impl<P: Protocol> Rules<P> {
    pub(super) fn new() -> Self {
        Self(Mutex::default())
    }

    pub(super) fn on(&self, operation: P::Operation) -> RuleBuilder<'_, P> {
        let matcher =
            Matcher { operation, skip: 0, remaining: u64::MAX, condition: Box::new(|_| true) };
        RuleBuilder { rules: self, matcher }
    }

    /// The action of the first rule that applies.
    pub(super) fn find_action(
        &self,
        operation: &P::Operation,
        request: &P::Request,
    ) -> Option<Action<P::Fault>> {
        for rule in self.0.lock().iter_mut() {
            if rule.matcher.take(operation, request) {
                rule.applied.0.fetch_add(1, Ordering::SeqCst);
                return Some(rule.action.clone());
            }
        }
        None
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

/// A rule without an action yet. Without a limit, it applies to all requests of its operation.
#[must_use = "a rule has no effect without an action"]
pub struct RuleBuilder<'a, P: Protocol> {
    rules: &'a Rules<P>,
    matcher: Matcher<P>,
}

impl<P: Protocol> RuleBuilder<'_, P> {
    /// Applies only to this many requests.
    pub fn times(mut self, count: u64) -> Self {
        self.matcher.remaining = count;
        self
    }

    /// Applies only to the request with this number, counted from now on. The next request is
    /// number 1.
    pub fn nth(mut self, number: u64) -> Self {
        self.matcher.skip = number.saturating_sub(1);
        self.times(1)
    }

    /// Applies only to requests that meet this condition. Others don't count for [`nth`](Self::nth)
    /// and [`times`](Self::times).
    pub fn when(mut self, condition: impl Fn(&P::Request) -> bool + Send + Sync + 'static) -> Self {
        self.matcher.condition = Box::new(condition);
        self
    }

    /// Loses the request, so the server doesn't get it. What the client notices depends on the
    /// protocol, and is documented on the protocol's type.
    pub fn drop_before(self) -> Applied {
        self.add(Action::DropBefore)
    }

    /// Forwards the request and loses the answer. The server has done the work, but the client gets
    /// no confirmation.
    pub fn drop_after(self) -> Applied {
        self.add(Action::DropAfter)
    }

    pub(crate) fn inject(self, fault: P::Fault) -> Applied {
        self.add(Action::Other(fault))
    }

    fn add(self, action: Action<P::Fault>) -> Applied {
        let applied = Applied::default();
        self.rules.0.lock().push(Rule { matcher: self.matcher, action, applied: applied.clone() });
        applied
    }
}

/// Counts how often a rule was applied, so that a test can check that its fault happened.
#[derive(Debug, Clone, Default)]
pub struct Applied(Arc<AtomicU64>);

impl Applied {
    /// How often the rule was applied so far.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.load(Ordering::SeqCst)
    }
}
