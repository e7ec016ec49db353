//! Passes changes on to the handlers. The changes come from the store, and from the files with the
//! operator's secrets and settings. The store and the files have separate tasks, so that if one of
//! them hangs, a secret can still be revoked through the other.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::cluster;
use crate::services::Services;
use crate::subscriptions::registry::Registry;

/// How often the host asks the store for changes. While nothing changes, a round takes three
/// requests, however many handlers there are.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the files are read.
const FILE_INTERVAL: Duration = Duration::from_secs(2);

/// How long a starting host waits for new versions.
const LOAD_TIMEOUT: Duration = Duration::from_mins(1);
const LOAD_INTERVAL: Duration = Duration::from_millis(20);

/// Joins the hosts of a shared store, and applies what has changed there while this host was loading
/// its handlers. A deployment waits only for the hosts with a recent heartbeat, so the last steps
/// are a heartbeat, and a reading that finds no new version.
pub(crate) async fn join_and_catch_up(services: &Services) {
    cluster::join(services).await;
    let catching_up = async {
        while load_new_versions(services).await {
            cluster::join(services).await;
        }
    };
    let _ = timeout(LOAD_TIMEOUT, catching_up).await;
}

/// Returns whether there were any.
async fn load_new_versions(services: &Services) -> bool {
    if services.store.cluster.is_none() || services.membership.had_outage() {
        return false;
    }
    let active = services.registry.active();
    let followers = active.handlers.values().filter_map(|it| it.uploads.as_deref());
    let mut changed = Vec::from_iter(followers.map(|it| (it, it.wanted_change())));

    // `follow_store` repeats this, and reports an error.
    let _ = services.tenant_data.refresh().await;
    services.update_handlers();
    changed.retain(|(follower, before)| follower.wanted_change() != *before);

    while changed.iter().any(|(follower, _)| follower.is_behind()) {
        sleep(LOAD_INTERVAL).await;
    }
    !changed.is_empty()
}

/// Polls the store for the tenants' code, settings and secrets, and applies changes. Never returns.
pub(crate) async fn follow_store(services: Services) {
    let data = &services.tenant_data;
    let (mut has_current_key, mut has_failed) = (false, false);
    loop {
        // `host.secrets_key` can list several keys, and the first is the current one. Encrypt the
        // stored secrets again with that key, but stop after the first success. Two hosts that list
        // the keys in different orders would otherwise undo each other's work forever.
        has_current_key = has_current_key
            || data.secrets.encrypt_with_current_key(&*services.store.signups).await.is_ok();
        sleep(STORE_INTERVAL).await;

        let result = data.refresh().await;
        services.update_handlers();

        if let (Err(error), false) = (&result, has_failed) {
            tracing::warn!(%error, "tenants' settings and secrets not refreshed");
        }
        has_failed = result.is_err();
    }
}

/// Applies changes in the operator's files. Never returns. Reads the files' content instead of
/// watching their metadata, because Kubernetes rotates a secret by swapping a symlink.
pub(crate) async fn follow_files(registry: Arc<Registry>) {
    loop {
        sleep(FILE_INTERVAL).await;
        let all = registry.all_active();
        let reread = move || {
            all.iter()
                .flat_map(|it| it.handlers.values())
                .for_each(|handler| handler.reread_files());
        };
        let _ = spawn_blocking(reread).await;
    }
}
