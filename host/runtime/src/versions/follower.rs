//! Makes one handler run the version that the store names.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pumphouse_contract::ports::Version;
use pumphouse_contract::versions::{DesiredState, Digest};
use pumphouse_sandbox::{ComponentError, LoadedHandler};
use tokio::sync::watch;
use tokio::time::sleep;

use super::folder::{Component, Folder};

/// After this many, the rollout counts as failed on this host. The attempts go on.
const MAX_QUIET_ATTEMPTS: u32 = 3;

/// A handler's desired state.
pub(super) struct Wanted {
    pub(super) desired: DesiredState,
    /// Keeps the file of an upload until it is loaded.
    active: Option<Component>,
}

impl Wanted {
    pub(super) fn new(desired: DesiredState, folder: &Arc<Folder>) -> Arc<Self> {
        let active = desired.active.as_ref().map(|digest| folder.component(digest));
        Arc::new(Self { desired, active })
    }
}

pub(super) struct Follower {
    pub(super) handler: Arc<LoadedHandler>,
    pub(super) folder: Arc<Folder>,
    /// The number of the last change that this host couldn't follow. 0 if there is none.
    pub(super) failed_change: Arc<AtomicU64>,
    /// Keeps the file of the version in use, which the sandbox may have to compile again.
    pub(super) running: Option<Component>,
}

impl Follower {
    /// Runs until the sender is dropped. A newer state cancels the work for an older one.
    pub(super) async fn run(mut self, mut states: watch::Receiver<Option<Arc<Wanted>>>) {
        loop {
            let wanted = states.borrow_and_update().clone();
            let work = async {
                if let Some(wanted) = &wanted {
                    self.follow(wanted).await;
                }
                pending::<()>().await;
            };

            tokio::select! {
                () = work => {}
                changed = states.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Returns when the version runs, or if it never will.
    async fn follow(&mut self, wanted: &Wanted) {
        let Some(component) = &wanted.active else { return self.handler.set_problem(None) };
        let digest = &component.digest;

        for attempt in 1..u32::MAX {
            let Err(error) = self.load(digest).await else {
                return self.handler.set_problem(None);
            };

            self.fall_back_from(digest).await;
            self.handler.set_problem(Some(format!("version {} {error}", digest.short())));
            if error.is_permanent() || attempt >= MAX_QUIET_ATTEMPTS {
                self.failed_change.store(wanted.desired.number, Ordering::Relaxed);
            }

            let Some(delay) = error.retry_after() else { return };
            sleep(delay).await;
        }
    }

    /// After a restart, runs the version that this host would have kept without the restart.
    async fn fall_back_from(&mut self, failed: &Digest) {
        if self.handler.current().is_none()
            && let Some(last_run) = self.folder.last_run()
            && last_run != *failed
            && let Err(error) = self.load(&last_run).await
        {
            tracing::debug!(handler = self.handler.name(), %error, "earlier handler version not usable");
        }
    }

    /// Doesn't start an instance. The host that accepted the version has done that, and a service
    /// that is away now must not leave the hosts on different versions.
    async fn load(&mut self, digest: &Digest) -> Result<(), ComponentError> {
        let component = self.folder.component(digest);
        if self.handler.current().is_none_or(|version| version.digest() != digest.as_str()) {
            component.fetch().await?;
            let version = self.handler.prepare_without_start(component.path()).await?;
            self.handler.activate(version)?;
        }

        if let Err(error) = component.record_as_last_run().await {
            tracing::warn!(handler = self.handler.name(), %error, "version not recorded for the next start");
        }
        // Also removes the previous version's file.
        self.running = Some(component);
        Ok(())
    }
}
