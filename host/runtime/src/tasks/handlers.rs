//! Passes changes on to the handlers: from the store, and from the files of the operator's secrets.
//! Each source has its own task, so one that hangs doesn't delay a revocation in the other.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::services::Services;
use crate::subscriptions::registry::Registry;

/// How often the host asks the store for changes. The same three requests cover all handlers.
const STORE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the files are read.
const FILE_INTERVAL: Duration = Duration::from_secs(2);

/// Never returns.
pub(crate) async fn follow_store(services: Services) {
    let data = &services.tenant_data;
    let (mut has_current_key, mut has_failed) = (false, false);
    loop {
        // Only once: hosts that list the keys in different orders would never stop.
        has_current_key = has_current_key || data.secrets.encrypt_with_current_key().await.is_ok();
        sleep(STORE_INTERVAL).await;

        let result = data.refresh().await;
        services.update_handlers();

        if let (Err(error), false) = (&result, has_failed) {
            tracing::warn!(%error, "tenants' settings and secrets not refreshed");
        }
        has_failed = result.is_err();
    }
}

/// Never returns. Reads the content instead of watching the metadata, because Kubernetes rotates a
/// secret by swapping a symlink.
pub(crate) async fn follow_files(registry: Arc<Registry>) {
    loop {
        sleep(FILE_INTERVAL).await;
        let active = registry.active();
        let reread = move || active.handlers.values().for_each(|handler| handler.reread_files());
        let _ = spawn_blocking(reread).await;
    }
}
