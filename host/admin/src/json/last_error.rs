//! The last error of each handler.

use std::collections::BTreeMap;

use pumphouse_contract::activity::RecentError;
use pumphouse_contract::ports::SubscriptionStatus;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A handler's last fault.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LastError {
    pub fault: String,
    pub detail: String,
    /// How many calls failed this way.
    pub times: u64,
    /// In UTC, so that the texts sort by time.
    pub at: String,
}

impl From<&RecentError> for LastError {
    fn from(RecentError { kind, detail, times, at }: &RecentError) -> Self {
        Self {
            fault: kind.label().to_owned(),
            detail: detail.clone(),
            times: *times,
            at: at.rfc3339(),
        }
    }
}

/// Combines the last errors of each handler's subscriptions.
pub(crate) fn by_handler(subscriptions: &[SubscriptionStatus]) -> BTreeMap<String, LastError> {
    let mut errors = BTreeMap::<&str, Vec<LastError>>::new();
    for binding in subscriptions.iter().flat_map(|status| &status.bindings) {
        if let Some(error) = &binding.activity.last_error {
            errors.entry(&binding.handler).or_default().push(error.into());
        }
    }

    let errors = errors.into_iter();
    errors.filter_map(|(name, errors)| Some((name.to_owned(), combine(errors.iter())?))).collect()
}

/// The latest error, with the number of all calls that failed the same way.
pub(crate) fn combine<'a>(
    errors: impl Iterator<Item = &'a LastError> + Clone,
) -> Option<LastError> {
    let latest = errors.clone().max_by_key(|error| &error.at)?;
    let times = errors.filter(|error| error.detail == latest.detail).map(|error| error.times).sum();
    Some(LastError { times, ..latest.clone() })
}
