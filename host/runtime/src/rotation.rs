//! Gives handlers new secrets and settings: from files that have changed, and from their tenants.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use crate::error::Error;
use crate::handlers::grants;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::registry::Registry;
use crate::values::TenantValues;

/// How often the files are read.
const INTERVAL: Duration = Duration::from_secs(2);
/// Limits the work for a tenant that changes its values all the time.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Never returns. Reads the content instead of watching the metadata, because
/// Kubernetes rotates a secret by swapping a symlink.
pub(crate) async fn run(registry: Arc<Registry>, values: Arc<TenantValues>) {
    loop {
        sleep(MIN_INTERVAL).await;
        let _ = timeout(INTERVAL, values.changed.notified()).await;

        let (active, values) = (registry.active(), values.clone());
        let _ = spawn_blocking(move || update(active.handlers.keys(), &active, &values)).await;
    }
}

/// Gives these handlers their tenants' latest values, so that a new version has the secrets that
/// were set just before its deployment. If the store fails, they keep what they have.
pub(crate) async fn update_now(
    registry: &Registry,
    values: &Arc<TenantValues>,
    handlers: Vec<String>,
) {
    if handlers.is_empty() || values.refresh().await.is_err() {
        return;
    }

    let (active, values) = (registry.active(), values.clone());
    let _ = spawn_blocking(move || update(&handlers, &active, &values)).await;
}

/// Also repeats values that haven't changed, because a reload may have raced with their change.
fn update<'a>(
    handlers: impl IntoIterator<Item = &'a String>,
    active: &ActiveConfig,
    values: &TenantValues,
) {
    for name in handlers {
        let Some(handler) = active.handlers.get(name) else { continue };
        let Some(config) = active.config.handlers.get(name) else { continue };
        if !grants::has_files(config) && values.of(name).is_none() && !handler.is_blocked() {
            continue;
        }

        let mut problems = Vec::new();
        let mut grants = grants::resolve_readable(config, &mut problems);

        let _applying = values.applying.lock();
        grants::add_tenant_values(&mut grants, config, values.of(name).as_deref());
        if problems.is_empty() {
            handler.set_grants(grants);
        } else {
            let is_configured = |name: &str| grants::defines(config, name);
            handler.set_readable_grants(grants, is_configured, Error::Grants(problems).to_string());
        }
    }
}
