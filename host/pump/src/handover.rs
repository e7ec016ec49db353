//! Passes a subscription's state from one pump to the next, when a reload retires the old pump and
//! starts a replacement.

use std::sync::Arc;

use pumphouse_contract::ports::SubscriptionStatus;

use crate::carryover::Carryover;
use crate::context::Context;
use crate::progress::Progress;
use crate::record::activity::ActivityRecorder;
use crate::status;

/// The state that a retired pump passes to its replacement. It deliberately has no reference to the
/// old handlers or their connection pools. The replacement may be unable to start until those pools
/// have closed, because it needs their database roles and connections.
pub struct Handover {
    pub(crate) carryover: Arc<Carryover>,
    pub(crate) progress: Arc<Progress>,
    unmatched: Arc<ActivityRecorder>,
    last_status: SubscriptionStatus,
}

impl Handover {
    pub(crate) fn new(context: &Context) -> Self {
        Self {
            carryover: context.carryover.clone(),
            progress: context.progress.clone(),
            unmatched: context.unmatched.activity.clone(),
            last_status: status::current(context),
        }
    }

    /// The pump's status at the handover, with the current counts.
    #[must_use]
    pub fn status(&self) -> SubscriptionStatus {
        let mut status = self.last_status.clone();
        status.unmatched = self.unmatched.counts().total();
        status.activity.counts = self.carryover.totals();

        for binding in &mut status.bindings {
            let recorder = self.carryover.activity_of(&binding.handler.as_str().into());
            binding.activity.counts = recorder.counts();
        }
        status
    }
}
