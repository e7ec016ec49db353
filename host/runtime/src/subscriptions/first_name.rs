//! Finds the name under which a subscription's marks are stored. [`pumphouse_contract::scopes`]
//! explains why that isn't always its current name.

use pumphouse_config::{Config, Subscription};
use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord, Scopes, first_name};
use pumphouse_contract::store::StoreError;

/// Returns the subscription's first name for one of its handlers, and records it for later starts.
pub(super) async fn find(
    scopes: &dyn Scopes,
    config: &Config,
    subscription: &Subscription,
    handler: &str,
) -> Result<String, StoreError> {
    let to_owner = |subscription: &Subscription| ScopeOwner {
        name: subscription.name.clone(),
        source: config.source_identity(subscription),
    };
    let has_marks =
        |it: &&Subscription| it.deduplicate.is_some() && it.handlers().any(|name| name == handler);
    let configured = Vec::from_iter(config.subscriptions.iter().filter(has_marks).map(to_owner));

    let (owner, records) = (to_owner(subscription), scopes.list(handler).await?);
    let record = ScopeRecord { first_name: first_name(&owner, &configured, &records), owner };
    if !records.contains(&record) {
        scopes.save(handler, &record).await?;
    }
    Ok(record.first_name)
}
