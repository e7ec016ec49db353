//! Makes a handler run the version and the canary that its history in the store names. If the store
//! fails, the handler keeps the code that it runs.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pumphouse_admin::{CanaryStatus, HandlerReport};
use pumphouse_contract::canary::CanaryRecorder;
use pumphouse_contract::ports::{Handler, Version};
use pumphouse_sandbox::ComponentError;
use pumphouse_store::versions::{DesiredState, Digest};
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use super::activator::{Activator, Code, Purpose};
use super::folder::{Component, Folder};

/// After this many attempts, the host reports the rollout as failed, but keeps trying.
const ATTEMPTS_UNTIL_FAILED: u32 = 3;

/// The problem that the status shows if this host has run a version, but the history names none.
/// That can happen after the store was restored from a backup.
const LOST_HISTORY: &str =
    "the store has lost the deployed version, so new hosts can't get it; deploy it again";

/// The code that a handler should run. A reload or a changed setting keeps this value, so neither
/// resets the canary's counts.
struct Wanted {
    desired: DesiredState,
    /// Keeps the file of an upload until it is loaded.
    active: Option<Component>,
    /// Keeps the canary's file.
    canary: Option<Component>,
    /// The results of the canary. A new entry in the history always ends the running canary, so the
    /// results never need to carry over to the next `Wanted`.
    recorder: Arc<CanaryRecorder>,
    /// When this host read the history's entry, and so began to count the canary's results.
    since: Instant,
}

impl Wanted {
    fn new(desired: DesiredState, folder: &Arc<Folder>) -> Arc<Self> {
        let active = desired.active.as_ref().map(|digest| folder.component(digest));
        let canary = desired.canary.as_ref().map(|canary| folder.component(&canary.digest));
        Arc::new(Self { desired, active, canary, recorder: Arc::default(), since: Instant::now() })
    }

    fn has_code_of(&self, other: &DesiredState) -> bool {
        let DesiredState { number, active, canary, .. } = &self.desired;
        (number, active, canary) == (&other.number, &other.active, &other.canary)
    }
}

/// Follows the history of a handler that takes uploads.
pub(crate) struct UploadFollower {
    activator: Arc<Activator>,
    folder: Arc<Folder>,
    /// `None` while neither the store nor the disk has named a version.
    wanted: watch::Sender<Option<Arc<Wanted>>>,
    /// The number of the last entry whose version and canary this host has started. 0 stands for
    /// none.
    finished: AtomicU64,
    /// The number of the last entry whose version or canary this host couldn't start. 0 stands for
    /// none.
    failed: AtomicU64,
}

// The methods that the rest of the host calls.
impl UploadFollower {
    pub(super) fn new(activator: Arc<Activator>, folder: Arc<Folder>, old: Option<&Self>) -> Self {
        let wanted = watch::Sender::new(old.and_then(Self::wanted));
        Self { activator, folder, wanted, finished: 0.into(), failed: 0.into() }
    }

    fn wanted(&self) -> Option<Arc<Wanted>> {
        self.wanted.borrow().clone()
    }

    /// Keeps the file of a version on this host's disk. The file needn't exist yet.
    pub(crate) fn component(&self, digest: &Digest) -> Component {
        self.folder.component(digest)
    }

    /// Takes the wanted code from this host's copy of the history.
    pub(super) fn update(&self) {
        // The copy is read under the channel's lock, so that an older state can't replace a newer
        // one.
        self.wanted.send_if_modified(|wanted| {
            let Some(desired) = self.read_desired() else { return false };
            let is_new = wanted.as_ref().is_none_or(|wanted| !wanted.has_code_of(&desired));
            if is_new {
                *wanted = Some(Wanted::new(desired, &self.folder));
            }
            is_new
        });
    }

    /// The code that the handler should run. Until the store has answered, that is the version that
    /// ran last on this host, whose file is on the disk.
    fn read_desired(&self) -> Option<DesiredState> {
        let error = match self.activator.data().desired {
            Ok(desired) => return Some(desired.state.clone()),
            Err(error) => error,
        };

        let Some(digest) = self.folder.last_run() else {
            let problem = format!("can't read its version from the store: {}", error.text);
            self.activator.loaded.set_problem(Some(problem));
            return None;
        };
        Some(DesiredState { active: Some(digest), ..DesiredState::default() })
    }

    /// Whether the store has answered that the handler has no version.
    pub(super) fn is_undeployed(&self) -> bool {
        self.wanted().is_some_and(|wanted| wanted.active.is_none())
    }

    /// The number of the latest entry that this host knows, if that names a version.
    pub(crate) fn wanted_change(&self) -> Option<u64> {
        self.wanted().filter(|it| it.active.is_some()).map(|it| it.desired.number)
    }

    /// Whether this host has neither applied the latest entry that it knows, nor given up on it.
    pub(crate) fn is_behind(&self) -> bool {
        let ended = [&self.finished, &self.failed].map(|it| it.load(Ordering::Relaxed));
        self.wanted_change().is_some_and(|number| !ended.contains(&number))
    }

    /// How long ago this host read the history's entry with this number. Zero unless that entry is
    /// the latest one that this host knows.
    pub(crate) fn known_for(&self, number: u64) -> Duration {
        let wanted = self.wanted().filter(|wanted| wanted.desired.number == number);
        wanted.map(|wanted| wanted.since.elapsed()).unwrap_or_default()
    }

    /// `None` unless the handler runs the canary that its history names.
    pub(crate) fn canary_status(&self) -> Option<CanaryStatus> {
        let (wanted, canary) = (self.wanted()?, self.activator.loaded.canary()?);
        Arc::ptr_eq(&canary.recorder, &wanted.recorder).then(|| CanaryStatus {
            number: wanted.desired.number,
            digest: canary.version.digest().to_owned(),
            percent: canary.percent,
            counts: canary.recorder.counts(),
        })
    }

    /// Adds to the report which entries of the history this host has applied or failed to apply,
    /// and the state of the canary.
    pub(crate) fn add_to_report(&self, report: &mut HandlerReport) {
        let failed = self.failed.load(Ordering::Relaxed);
        report.failed_change = (failed > 0).then_some(failed);
        report.finished_change = self.finished.load(Ordering::Relaxed);
        report.canary = self.canary_status();
        report.canary_error = self.wanted().and_then(|it| it.desired.canary_error.clone());
    }
}

/// The state of the follower's task.
struct Task {
    follower: Arc<UploadFollower>,
    /// Keeps the file of the version in use, which the sandbox may have to compile again.
    running: Option<Component>,
    first_attempt: Option<oneshot::Sender<()>>,
}

impl UploadFollower {
    /// Never returns. A newer entry in the history cancels the work for an older entry. Drops
    /// `first_attempt` when the first load has succeeded or failed, which wakes the start or the
    /// reload that waits for it.
    pub(super) async fn run(self: Arc<Self>, first_attempt: oneshot::Sender<()>) -> Option<()> {
        let mut changes = self.wanted.subscribe();
        let mut task = Task { follower: self, running: None, first_attempt: Some(first_attempt) };
        loop {
            let wanted = changes.borrow_and_update().clone();
            let work = async {
                if let Some(wanted) = &wanted {
                    task.follow(wanted).await;
                }
                task.first_attempt = None;
                pending::<()>().await;
            };

            tokio::select! {
                () = work => {}
                changed = changes.changed() => changed.ok()?,
            }
        }
    }
}

impl Task {
    /// Returns when the wanted version and canary run, or when another attempt can't help.
    async fn follow(&mut self, wanted: &Wanted) {
        let follower = self.follower.clone();
        let UploadFollower { activator, folder, finished, failed, .. } = &*follower;
        let handler = &activator.loaded;

        handler.stop_canary();
        if wanted.desired.is_withdrawn() {
            folder.forget_last_run();
        }
        let Some(Component { digest, .. }) = &wanted.active else {
            let _ = activator.start_predecessor().await;
            let is_lost = handler.current().is_some() || folder.last_run().is_some();
            return handler.set_problem(is_lost.then(|| LOST_HISTORY.to_owned()));
        };

        for attempt in 1..u32::MAX {
            let (subject, error) = if let Err(error) = self.load(digest).await {
                (format!("version {}", digest.short()), error)
            } else if let Err(error) = self.start_canary(wanted).await {
                ("the canary".to_owned(), error)
            } else {
                finished.store(wanted.desired.number, Ordering::Relaxed);
                return handler.set_problem(None);
            };

            if matches!(error, ComponentError::MissingGrants(_)) {
                // The sandbox already shows missing grants in the handler's status.
                handler.set_problem(None);
            } else {
                handler.set_problem(Some(format!("{subject} {error}")));
                if error.is_permanent() || attempt >= ATTEMPTS_UNTIL_FAILED {
                    failed.store(wanted.desired.number, Ordering::Relaxed);
                }
            }
            self.first_attempt = None;

            let Some(delay) = error.retry_after(attempt) else { return };
            activator.wait_for_retry(&error, delay).await;
        }
    }

    async fn load(&mut self, digest: &Digest) -> Result<(), ComponentError> {
        let UploadFollower { activator, folder, .. } = &*self.follower;
        let component = folder.component(digest);
        let replaces_version =
            activator.loaded.current().is_some_and(|it| it.digest() != digest.as_str());
        let code = if replaces_version && folder.is_rollback().await {
            Code::Rollback(&component)
        } else {
            Code::Upload(&component)
        };

        match activator.reconcile(code, Some(digest.as_str())).await {
            Ok(()) => {
                self.keep_file(component).await;
                Ok(())
            }
            // Don't fall back to the earlier version after these errors. They may only mean that a
            // service is briefly unavailable, and the earlier version may be a bad one that was
            // rolled back.
            Err(error @ (ComponentError::NotStarted(_) | ComponentError::MissingGrants(_))) => {
                Err(error)
            }
            Err(error) => {
                self.fall_back_from(digest).await;
                Err(error)
            }
        }
    }

    /// If the wanted version can't be loaded after a restart, runs the version that ran last on
    /// this host. That matches a running host, which also keeps its version if a new one can't be
    /// loaded. Does nothing if the history no longer has that version, because it may belong to a
    /// tenant that was erased meanwhile.
    async fn fall_back_from(&mut self, failed: &Digest) {
        let UploadFollower { activator, folder, .. } = &*self.follower;
        if !activator.has_earlier_code()
            && let Some(last_run) = folder.last_run()
            && last_run != *failed
            && let Some(settings) = folder.last_settings_of(&last_run).await
        {
            let component = folder.component(&last_run);
            match activator
                .change(Code::Upload(&component), Purpose::StandIn(Arc::new(settings)))
                .await
            {
                Ok(()) => self.keep_file(component).await,
                Err(error) => {
                    let handler = activator.loaded.name();
                    tracing::debug!(handler, %error, "earlier handler version not usable");
                }
            }
        }
    }

    /// Keeps the file of the running version, also for the host's next start. Removes the previous
    /// version's file.
    async fn keep_file(&mut self, component: Component) {
        if let Err(error) = component.record_as_last_run().await {
            let handler = self.follower.activator.loaded.name();
            tracing::warn!(handler, %error, "version not recorded for the next start");
        }
        self.running = Some(component);
    }

    async fn start_canary(&self, wanted: &Wanted) -> Result<(), ComponentError> {
        let Some((component, canary)) = wanted.canary.as_ref().zip(wanted.desired.canary.as_ref())
        else {
            return Ok(());
        };

        let activator = &self.follower.activator;
        let version = activator.prepare(Code::Upload(component)).await?;
        activator.loaded.start_canary(version, canary.plan.percent, wanted.recorder.clone())
    }
}
