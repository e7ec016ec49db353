//! Finds the name under which a subscription's marks, or its handlers' states, are stored.
//! [`pumphouse_contract::scopes`] explains why that isn't always its current name.

use pumphouse_config::{Config, Subscription};
use pumphouse_contract::names::ALL_TENANTS;
use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord, Scopes, first_name};
use pumphouse_contract::store::StoreError;

/// Returns the subscription's first name for one handler's marks, and records it for later starts.
pub(super) async fn of_marks(
    scopes: &dyn Scopes,
    config: &Config,
    subscription: &Subscription,
    handler: &str,
) -> Result<String, StoreError> {
    let has_marks =
        |it: &Subscription| it.deduplicate.is_some() && it.handlers().any(|name| name == handler);
    find(scopes, config, subscription, handler, has_marks).await
}

/// Like [`of_marks`], for the states of a subscription that has several handlers, or used to.
pub(super) async fn of_states(
    scopes: &dyn Scopes,
    config: &Config,
    subscription: &Subscription,
) -> Result<String, StoreError> {
    let tenant = &subscription.tenant;
    let has_states = |it: &Subscription| it.tenant == *tenant && it.bindings.len() > 1;
    find(scopes, config, subscription, &format!("{tenant}/*"), has_states).await
}

/// Like [`of_marks`], for the queue that a shared subscription has in each tenant's backlog.
pub(super) async fn of_queue(
    scopes: &dyn Scopes,
    config: &Config,
    subscription: &Subscription,
) -> Result<String, StoreError> {
    find(scopes, config, subscription, &format!("{ALL_TENANTS}/"), |it| it.shared.is_some()).await
}

/// `writes` selects the subscriptions that write to one of the handler's scopes. Any other one may
/// take over a record, but gets no new one.
async fn find(
    scopes: &dyn Scopes,
    config: &Config,
    subscription: &Subscription,
    handler: &str,
    writes: impl Fn(&Subscription) -> bool,
) -> Result<String, StoreError> {
    let to_owner = |subscription: &Subscription| ScopeOwner {
        name: subscription.name.clone(),
        source: config.source_identity(subscription),
    };
    let takes_part = |it: &&Subscription| writes(it) || it.name == subscription.name;
    let configured = Vec::from_iter(config.subscriptions.iter().filter(takes_part).map(to_owner));

    let (owner, records) = (to_owner(subscription), scopes.list(handler).await?);
    let record = ScopeRecord { first_name: first_name(&owner, &configured, &records), owner };
    let is_taken_over = records.iter().any(|it| it.first_name == record.first_name);
    if (writes(subscription) || is_taken_over) && !records.contains(&record) {
        scopes.save(handler, &record).await?;
    }
    Ok(record.first_name)
}
