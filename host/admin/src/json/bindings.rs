//! The counts of each handler of a subscription.

use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::BindingStatus;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What one handler has done in one subscription.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct BindingCounts {
    /// The handler's full name.
    pub handler: String,
    pub handled: u64,
    pub deferred: u64,
    pub failed: u64,
    pub rejected: u64,
}

impl From<&BindingStatus> for BindingCounts {
    fn from(BindingStatus { handler, activity }: &BindingStatus) -> Self {
        let Counts { handled, deferred, failed, rejected } = activity.counts;
        Self { handler: handler.clone(), handled, deferred, failed, rejected }
    }
}

/// Adds up the counts of each handler, in the order in which the handlers first appear. Hosts may
/// have different handlers while a new configuration rolls out.
pub(crate) fn total(bindings: impl Iterator<Item = BindingCounts>) -> Vec<BindingCounts> {
    let mut totals = Vec::<BindingCounts>::new();
    for binding in bindings {
        match totals.iter_mut().find(|total| total.handler == binding.handler) {
            Some(total) => {
                total.handled += binding.handled;
                total.deferred += binding.deferred;
                total.failed += binding.failed;
                total.rejected += binding.rejected;
            }
            None => totals.push(binding),
        }
    }
    totals
}
