//! Divides what a shared limit leaves over among the subscriptions that grow beyond their start.

use std::sync::Arc;

use parking_lot::Mutex;

/// The calls of a tenant's or handler's limit that its subscriptions don't need at their start. Only
/// these may be used for growing, so that a backlog of slow calls stalls no other subscription.
#[derive(Debug, Default)]
pub struct SpareCalls(Mutex<Totals>);

#[derive(Debug, Default)]
struct Totals {
    calls: usize,
    claimed: usize,
    /// The subscriptions that have some of the calls, or want some.
    users: usize,
}

impl SpareCalls {
    /// Sets the number of calls.
    pub fn set(&self, calls: usize) {
        self.0.lock().calls = calls;
    }
}

/// One subscription's part of the spare calls.
pub(super) struct Claim {
    spare: Arc<SpareCalls>,
    calls: usize,
    is_user: bool,
}

impl Claim {
    pub(super) fn new(spare: Arc<SpareCalls>) -> Self {
        Self { spare, calls: 0, is_user: false }
    }

    /// An equal share, as far as the others have given it up.
    pub(super) fn max(&self) -> usize {
        let Totals { calls, claimed, users } = *self.spare.0.lock();
        let share = calls / (users + usize::from(!self.is_user));
        share.min(calls.saturating_sub(claimed - self.calls))
    }

    pub(super) fn set(&mut self, calls: usize, wants_more: bool) {
        let is_user = calls > 0 || wants_more;
        if (calls, is_user) != (self.calls, self.is_user) {
            let mut totals = self.spare.0.lock();
            totals.claimed = totals.claimed - self.calls + calls;
            totals.users = totals.users - usize::from(self.is_user) + usize::from(is_user);
            (self.calls, self.is_user) = (calls, is_user);
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.set(0, false);
    }
}
