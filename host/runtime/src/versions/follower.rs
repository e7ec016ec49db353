//! Makes one handler run the version and the canary that the store names.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pumphouse_admin::CanaryStatus;
use pumphouse_contract::canary::CanaryRecorder;
use pumphouse_contract::ports::{Handler, Version};
use pumphouse_sandbox::{ComponentError, LoadedHandler};
use pumphouse_store::versions::{DesiredState, Digest};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::folder::{Component, Folder};
use crate::handlers::grants::wait_for_grants;

/// After this many attempts, the host reports the rollout as failed, but keeps trying.
const ATTEMPTS_UNTIL_FAILED: u32 = 3;

/// For example, after a backup was restored.
const LOST_HISTORY: &str =
    "the store has lost the deployed version, so new hosts can't get it; deploy it again";

/// A handler's desired state. It outlasts a reload.
pub(super) struct Wanted {
    pub(super) desired: DesiredState,
    /// Keeps the file of an upload until it is loaded.
    active: Option<Component>,
    /// Keeps the canary's file.
    canary: Option<Component>,
    /// The results of the canary. Every change ends a canary, so they belong to this state.
    recorder: Arc<CanaryRecorder>,
    /// When this host read the state, and so began to count.
    pub(super) since: Instant,
}

impl Wanted {
    pub(super) fn new(desired: DesiredState, folder: &Arc<Folder>) -> Arc<Self> {
        let active = desired.active.as_ref().map(|digest| folder.component(digest));
        let canary = desired.canary.as_ref().map(|canary| folder.component(&canary.digest));
        Arc::new(Self { desired, active, canary, recorder: Arc::default(), since: Instant::now() })
    }

    /// `None` unless the handler runs the canary of this state.
    pub(super) fn canary_status(&self, handler: &LoadedHandler) -> Option<CanaryStatus> {
        let canary = handler.canary().filter(|it| Arc::ptr_eq(&it.recorder, &self.recorder))?;

        Some(CanaryStatus {
            number: self.desired.number,
            digest: canary.version.digest().to_owned(),
            percent: canary.percent,
            counts: canary.recorder.counts(),
        })
    }
}

/// How far a follower is, as numbers of changes. 0 stands for none.
#[derive(Default)]
pub(super) struct Progress {
    /// The last change that this host has finished.
    pub(super) finished: AtomicU64,
    /// The last change that this host couldn't follow.
    pub(super) failed: AtomicU64,
}

pub(super) struct Follower {
    pub(super) handler: Arc<LoadedHandler>,
    pub(super) folder: Arc<Folder>,
    pub(super) progress: Arc<Progress>,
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

    /// Returns when the version and the canary run, or if they never will.
    async fn follow(&mut self, wanted: &Wanted) {
        self.handler.stop_canary();
        if wanted.desired.is_erased() {
            self.folder.forget_last_run();
        }
        let Some(component) = &wanted.active else {
            let is_lost = self.handler.current().is_some() || self.folder.last_run().is_some();
            return self.handler.set_problem(is_lost.then(|| LOST_HISTORY.to_owned()));
        };
        let digest = &component.digest;

        for attempt in 1..u32::MAX {
            let (subject, error) = if let Err(error) = self.load(digest).await {
                // A service may be away briefly, and the earlier version may have been rolled back.
                if !matches!(error, ComponentError::NotStarted(_)) {
                    self.fall_back_from(digest).await;
                }
                (format!("version {}", digest.short()), error)
            } else if let Err(error) = self.start_canary(wanted).await {
                ("the canary".to_owned(), error)
            } else {
                self.progress.finished.store(wanted.desired.number, Ordering::Relaxed);
                return self.handler.set_problem(None);
            };

            self.handler.set_problem(Some(format!("{subject} {error}")));
            if error.is_permanent() || attempt >= ATTEMPTS_UNTIL_FAILED {
                self.progress.failed.store(wanted.desired.number, Ordering::Relaxed);
            }

            let Some(delay) = error.retry_after(attempt) else { return };
            sleep(delay).await;
        }
    }

    async fn start_canary(&self, wanted: &Wanted) -> Result<(), ComponentError> {
        let Some((component, canary)) = wanted.canary.as_ref().zip(wanted.desired.canary.as_ref())
        else {
            return Ok(());
        };

        component.fetch().await?;
        let version = self.handler.prepare_without_start(component.path()).await?;
        self.handler.start_canary(version, canary.plan.percent, wanted.recorder.clone())
    }

    /// After a restart, runs the version that this host would have kept without the restart. If the
    /// history no longer has that version, it may belong to a tenant that was erased meanwhile.
    async fn fall_back_from(&mut self, failed: &Digest) {
        if self.handler.current().is_none()
            && let Some(last_run) = self.folder.last_run()
            && last_run != *failed
            && self.folder.is_in_history(&last_run).await
            && let Err(error) = self.load(&last_run).await
        {
            tracing::debug!(handler = self.handler.name(), %error, "earlier handler version not usable");
        }
    }

    /// Starts an instance only if the handler has no version yet, because its settings may have
    /// changed since the deployment. Otherwise another host has just done that, and a service that
    /// is unavailable now must not leave the hosts on different versions.
    async fn load(&mut self, digest: &Digest) -> Result<(), ComponentError> {
        let component = self.folder.component(digest);
        if self.handler.current().is_none_or(|version| version.digest() != digest.as_str()) {
            component.fetch().await?;
            let version = if self.handler.current().is_none() {
                wait_for_grants(&Arc::downgrade(&self.handler)).await;
                self.handler.prepare(component.path()).await?
            } else if self.folder.is_rollback().await {
                self.handler.prepare_rollback(component.path()).await?
            } else {
                self.handler.prepare_without_start(component.path()).await?
            };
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
