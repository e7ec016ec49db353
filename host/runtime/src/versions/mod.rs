//! Runs the versions that tenants upload.
//!
//! `api/deployer.rs` checks a version, and then makes it active in the store. Every host reads the
//! store once a second (`followers.rs`), and each handler has a task that loads what it says
//! (`follower.rs`). `folder.rs` keeps the components on the host's disk. `tasks/judge.rs` ends
//! canaries.

mod compression;
mod folder;
mod follower;
mod followers;

use pumphouse_admin::{Author, DeploymentError};
use pumphouse_config::Config;
use pumphouse_store::versions::HistoryEntry;

pub(crate) use folder::Component;
pub(crate) use followers::{Followers, follow_store};

/// A canary must not be able to do lasting harm.
pub(crate) fn check_canary_is_safe(config: &Config, name: &str) -> Result<(), DeploymentError> {
    let Some(handler) = config.handlers.get(name) else { return Ok(()) };
    if handler.has_manual_transactions() {
        return Err(DeploymentError::CanaryWithManualTransactions);
    }

    // It gives up on a new destination after its commit. Only a mark keeps its messages then.
    if handler.grants.database.is_none() || handler.grants.publish.is_empty() {
        return Ok(());
    }

    for subscription in &config.subscriptions {
        let has_handler = subscription.bindings.iter().any(|binding| binding.handler == name);
        if has_handler && subscription.deduplicate.is_none() {
            return Err(DeploymentError::CanaryWithoutMarks(subscription.name.clone()));
        }
    }
    Ok(())
}

pub(crate) fn log_change(handler: &str, entry: &HistoryEntry, author: &Author) {
    tracing::info!(
        target: "pumphouse::audit",
        handler,
        change = entry.kind.label(),
        number = entry.number,
        version = entry.digest.short(),
        digest = entry.digest.as_str(),
        error = entry.error.as_deref().and_then(|error| error.lines().next()),
        caller = author.description,
        "handler version changed"
    );
}
