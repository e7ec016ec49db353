//! Writes a change of a handler's code or settings to the store, from where every host takes it.

use pumphouse_admin::{Author, DeploymentError};
use pumphouse_config::Config;
use pumphouse_store::versions::{ChangeError, ChangeRequest, HandlerChange, History, HistoryEntry};

use super::Services;

/// Changes a history if it still has this revision, and returns the new one. This host applies
/// the change immediately, and the others within a second.
pub(crate) async fn store_change(
    services: &Services,
    handler: &str,
    revision: u64,
    request: &ChangeRequest,
    author: &Author,
) -> Result<History, ChangeError> {
    let history = services.store.versions.change(handler, revision, request).await?;

    if let HandlerChange::Setting(name, value) = &request.change {
        log_value_change(handler, "setting", name, value.is_some(), author);
    } else if let Some(entry) = history.entries.last() {
        log_version_change(handler, entry, author);
    }

    // After a failure, the next poll applies it.
    let _ = services.tenant_data.refresh().await;
    services.update_handlers();
    Ok(history)
}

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

pub(crate) fn log_value_change(
    handler: &str,
    kind: &str,
    name: &str,
    is_set: bool,
    author: &Author,
) {
    let event = if is_set { "value set" } else { "value unset" };
    tracing::info!(target: "pumphouse::audit", caller = author.description, handler, kind, name, "{event}");
}

fn log_version_change(handler: &str, entry: &HistoryEntry, author: &Author) {
    tracing::info!(
        target: "pumphouse::audit",
        handler,
        change = entry.kind.label(),
        number = entry.number,
        version = entry.digest.short(),
        digest = entry.digest.as_str(),
        error = entry.error.as_deref().and_then(|error| error.lines().next()),
        restored_settings = (!entry.restored_settings.is_empty()).then(|| entry.restored_settings.join(", ")),
        caller = author.description,
        "handler version changed"
    );
}
