//! Writes a change of a handler's code or settings to the store. Every host reads the change from
//! there.

use pumphouse_admin::{Author, DeploymentError};
use pumphouse_config::Config;
use pumphouse_store::versions::{ChangeError, ChangeRequest, HandlerChange, History, HistoryEntry};

use super::Services;

/// Changes a handler's history if the store still has this `revision` of it. Returns the new
/// history. This host applies the change immediately, and the other hosts within a second.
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

    // If this refresh fails, the next poll of the store applies the change.
    let _ = services.active_with(handler).tenant_data.refresh().await;
    services.active_with(handler).update_handlers();
    Ok(history)
}

/// Refuses a canary whose failure could do harm that a rollback doesn't undo.
pub(crate) fn check_canary_is_safe(config: &Config, name: &str) -> Result<(), DeploymentError> {
    let Some(handler) = config.handlers.get(name) else { return Ok(()) };
    if handler.has_manual_transactions() {
        return Err(DeploymentError::CanaryWithManualTransactions);
    }

    // A handler's outgoing messages are published after its transaction is committed. If a canary
    // publishes to a new destination that keeps failing, the host gives up, although the
    // transaction stays committed. A redrive can still publish the messages, but only if the
    // transaction has saved them in its mark. A subscription writes marks only if it has
    // `deduplicate`.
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
