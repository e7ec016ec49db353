//! Gives handlers the new values of secrets and settings whose files have changed.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::active::ActiveConfig;
use crate::error::Error;
use crate::grants;
use crate::registry::Registry;

/// How often the files are read.
const INTERVAL: Duration = Duration::from_secs(2);

/// Runs until the host stops. Reads the content instead of watching the metadata, because
/// Kubernetes rotates a secret by swapping a symlink.
pub(crate) async fn poll_files(registry: Arc<Registry>) {
    while registry.closing.run_until_cancelled(sleep(INTERVAL)).await.is_some() {
        let active = registry.active();
        let _ = spawn_blocking(move || update_handlers(&active)).await;
    }
}

fn update_handlers(active: &ActiveConfig) {
    for (name, handler) in &active.handlers {
        let Some(config) = active.config.handlers.get(name) else { continue };
        if !grants::has_files(config) {
            continue;
        }

        let mut problems = Vec::new();
        let grants = grants::resolve_readable(config, &mut problems);
        if problems.is_empty() {
            handler.set_grants(grants);
        } else {
            handler.set_readable_grants(grants, Error::Grants(problems).to_string());
        }
    }
}
