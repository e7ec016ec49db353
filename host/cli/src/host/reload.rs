//! Applies a changed configuration completely, or not at all.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::future::join_all;
use pumphouse_config::{Changes, Config, Delta};

use crate::host::active::{ActiveConfig, Services};
use crate::host::handlers;
use crate::host::open::{Attempt, log_broker_findings, open_all};
use crate::host::registry::Registry;
use crate::host::transports::build;

/// How often to check the file.
pub(crate) const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// Identifies the state of a file without reading it. Follows links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    device: u64,
    inode: u64,
    size: u64,
    modified: (i64, i64),
}

impl Fingerprint {
    fn of(path: &Path) -> Option<Self> {
        let data = std::fs::metadata(path).ok()?;
        Some(Self {
            device: data.dev(),
            inode: data.ino(),
            size: data.size(),
            modified: (data.mtime(), data.mtime_nsec()),
        })
    }
}

/// Detects when a file has changed and is no longer being written.
pub(crate) struct Watch {
    path: PathBuf,
    loaded: Option<Fingerprint>,
    last_seen: Option<Fingerprint>,
}

impl Watch {
    pub(crate) fn new(path: PathBuf) -> Self {
        let loaded = Fingerprint::of(&path);
        Self { path, loaded, last_seen: loaded }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the file has changed since it was last loaded, but not since the last check.
    pub(crate) fn has_changed(&mut self) -> bool {
        let now = Fingerprint::of(&self.path);
        let is_stable = now == self.last_seen;
        self.last_seen = now;
        if !is_stable || now == self.loaded || now.is_none() {
            return false;
        }
        self.loaded = now;
        true
    }
}

/// Applies the configuration in the file. If anything in it is wrong, logs the problem and keeps the current one.
pub(crate) async fn reload(path: &Path, services: &Services, registry: &Registry) {
    let problem =
        try_reload(path, services, registry).await.err().map(|error| format!("{error:#}"));
    if let Some(problem) = &problem {
        tracing::error!(problem, "configuration rejected");
    }
    registry.set_reload_error(problem);
}

async fn try_reload(path: &Path, services: &Services, registry: &Registry) -> Result<()> {
    let old = registry.active();
    let file = path.to_owned();
    let loaded =
        tokio::task::spawn_blocking(move || pumphouse_config::load(&file, &build())).await?;
    let loaded = match loaded {
        Ok(loaded) => loaded,
        Err(findings) => bail!("{}", findings.render(false).trim()),
    };
    // The file may be empty by mistake or still being written. That must not stop all subscriptions.
    if loaded.config.subscriptions.is_empty() && !old.config.subscriptions.is_empty() {
        bail!("the file has no subscriptions; to stop all of them, stop the host");
    }
    let changes = Config::changes(&old.config, &loaded.config);
    if changes.is_empty() {
        tracing::info!("configuration unchanged");
        return Ok(());
    }
    let (new, attempts) = prepare(loaded.config, &changes, services, &old).await?;
    apply(&changes, services, new, attempts, registry).await;
    Ok(())
}

/// Does everything that can fail before the old configuration is touched. Opens sources and destinations first, and
/// loads handlers last, because that replaces their old versions.
async fn prepare(
    config: Config,
    changes: &Changes,
    services: &Services,
    old: &ActiveConfig,
) -> Result<(Arc<ActiveConfig>, Vec<Attempt>)> {
    let transports = old.transports.reopen(&config, &services.clock).await?;
    let attempts = open_all(&to_start(&changes.subscriptions), &config, &transports).await?;
    // Loading depends on the tenants' limits, so apply them first. Restore the old ones if loading fails.
    handlers::set_tenants(&services.sandbox, &config, &changes.tenants);
    let names = to_start(&changes.handlers);
    let loaded = handlers::load(&services.sandbox, &config, &names, &old.handlers).await;
    let loaded = loaded.inspect_err(|_| {
        handlers::set_tenants(&services.sandbox, &old.config, &changes.tenants);
    })?;
    log_broker_findings(&config, &attempts);
    let mut handlers = old.handlers.clone();
    handlers.retain(|name, _| config.handlers.contains_key(name));
    handlers.extend(loaded);
    Ok((ActiveConfig::new(config, transports, handlers, Some(old)), attempts))
}

fn to_start(delta: &Delta) -> Vec<String> {
    delta.started.iter().chain(&delta.restarted).cloned().collect()
}

async fn apply(
    changes: &Changes,
    services: &Services,
    new: Arc<ActiveConfig>,
    attempts: Vec<Attempt>,
    registry: &Registry,
) {
    let subscriptions = &changes.subscriptions;
    let names = || subscriptions.stopped.iter().chain(&subscriptions.restarted);
    let to_stop: Vec<_> = names().filter_map(|name| registry.get(name)).collect();
    join_all(to_stop.iter().map(|subscription| subscription.stop(services.shutdown_timeout))).await;
    names().for_each(|name| registry.remove(name));
    registry.set_active(new);
    registry.start(attempts, services);
    for name in &changes.handlers.stopped {
        services.sandbox.unload(name);
    }
    registry.warn_about_unread_queues();
    log_changes(changes);
}

fn log_changes(changes: &Changes) {
    let subscriptions = &changes.subscriptions;
    tracing::info!(
        started = subscriptions.started.join(", "),
        stopped = subscriptions.stopped.join(", "),
        restarted = subscriptions.restarted.join(", "),
        tenants = changes.tenants.join(", "),
        "configuration reloaded"
    );
    if !changes.at_restart.is_empty() {
        tracing::warn!(keys = changes.at_restart.join(", "), "restart needed for changed settings");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_reported_once_the_file_is_no_longer_written() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("c.toml");
        std::fs::write(&path, "a").expect("written");
        let mut watch = Watch::new(path.clone());
        assert!(!watch.has_changed());
        std::fs::write(&path, "ab").expect("written");
        assert!(!watch.has_changed(), "it may still be written");
        assert!(watch.has_changed());
        assert!(!watch.has_changed(), "reported only once");
        std::fs::remove_file(&path).expect("removed");
        assert!(
            !watch.has_changed() && !watch.has_changed(),
            "a file that is gone changes nothing"
        );
        std::fs::write(&path, "abc").expect("written");
        assert!(!watch.has_changed());
        assert!(watch.has_changed());
    }
}
