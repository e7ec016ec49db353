//! Passes changes on to the handlers. The changes come from the store, and from the files with the
//! operator's secrets and settings. The store and the files have separate tasks, so that if one of
//! them hangs, a secret can still be revoked through the other.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::services::Services;
use crate::subscriptions::registry::Registry;

/// How often the host asks the store for changes. While nothing changes, a round takes three
/// requests, however many handlers there are.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the files are read.
const FILE_INTERVAL: Duration = Duration::from_secs(2);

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
