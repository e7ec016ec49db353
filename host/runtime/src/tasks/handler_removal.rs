//! Makes sure that a new handler doesn't run the code of a removed handler with the same name. If no
//! living host has a handler in its configuration, its version is deactivated. The removal of a whole
//! tenant is left to `removal.rs`, which also calls this module. See ADR 61.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::names::tenant_of;
use pumphouse_contract::store::StoreError;
use pumphouse_store::versions::{DesiredState, History};

use crate::services::{Services, report};
use crate::state_folder::last_known::LastKnownFile;

/// Updates the histories to match the configurations of the living hosts.
pub(super) async fn reconcile(
    services: &Services,
    last_known: &LastKnownFile,
    histories: &BTreeMap<String, DesiredState>,
) -> Result<(), StoreError> {
    let config = &services.registry.active().config;
    let configured: BTreeSet<String> = config.handlers.keys().cloned().collect();
    let mut own = last_known.read(|known| known.own_handlers.clone());

    // This host has run these handlers and still has them, so it was only down or cut off.
    for handler in own.intersection(&configured) {
        if histories.get(handler).is_some_and(DesiredState::has_uncertain_removal)
            && change(services, handler, History::undo_uncertain_removal).await?
        {
            tracing::info!(target: "pumphouse::audit", handler, "handler version activated again");
        }
    }
    let is_removed = |name: &String| histories.get(name).is_some_and(|it| it.removal.is_some());
    own.extend(configured.iter().filter(|name| !is_removed(name)).cloned());
    last_known.update(|known| known.own_handlers.clone_from(&own));

    let others = histories.iter().filter(|(name, desired)| {
        !configured.contains(*name)
            && config.tenants.contains_key(tenant_of(name))
            && desired.needs_removal(own.contains(*name))
    });
    let others = Vec::from_iter(others.map(|(name, _)| name));
    if !others.is_empty() {
        let reports = report::of_all_hosts(services).await;
        if !reports.is_complete() {
            return Ok(());
        }
        for handler in others.into_iter().filter(|name| !reports.has_handler(name)) {
            let is_certain = own.contains(handler);
            if change(services, handler, |history| history.record_removal(is_certain)).await? {
                tracing::warn!(target: "pumphouse::audit", handler, "version of removed handler deactivated");
            }
        }
    }
    last_known.update(|known| known.own_handlers = &own & &configured);
    Ok(())
}

/// Edits a history, and starts again if another change came first. `edit` returns whether it has
/// changed anything, and so does this function.
async fn change(
    services: &Services,
    handler: &str,
    edit: impl Fn(&mut History) -> bool,
) -> Result<bool, StoreError> {
    let versions = &services.store.versions;
    loop {
        let mut history = versions.history(handler).await?.value;
        let revision = history.desired.revision;
        if !edit(&mut history) {
            return Ok(false);
        }
        if versions.replace(handler, revision, &history).await? {
            services.tenant_data.refresh().await?;
            return Ok(true);
        }
    }
}
