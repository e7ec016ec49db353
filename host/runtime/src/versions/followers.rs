//! Reads the store for all handlers that take uploads, and passes each its desired state. Each has
//! its own task, so a slow one delays no other. If the store fails, they keep what they run.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_admin::HostReport;
use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::LoadedHandler;
use pumphouse_store::versions::{DesiredState, Versions};
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::folder::{self, Folder};
use super::follower::{Follower, Progress, Wanted};
use crate::error::run_blocking;
use crate::handlers::LoadedHandlers;
use crate::rotation;
use crate::subscriptions::active::ActiveConfig;
use crate::subscriptions::registry::Registry;
use crate::values::TenantValues;

const INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Followers {
    store: Arc<dyn Versions>,
    values: Arc<TenantValues>,
    state: PathBuf,
    /// By handler. They outlast reloads, because an upload may be using one.
    folders: Mutex<BTreeMap<String, Arc<Folder>>>,
    /// By handler.
    tasks: Mutex<BTreeMap<String, Task>>,
    /// Keeps an older answer of the store from replacing a newer one.
    refreshing: tokio::sync::Mutex<()>,
}

/// The task of a [`Follower`].
struct Task {
    handler: Arc<LoadedHandler>,
    folder: Arc<Folder>,
    /// `None` until the store has answered or failed.
    wanted: watch::Sender<Option<Arc<Wanted>>>,
    progress: Arc<Progress>,
    _task: AbortOnDropHandle<()>,
}

/// Runs until `stop` is cancelled.
pub(crate) async fn follow_store(
    followers: Arc<Followers>,
    registry: Arc<Registry>,
    stop: CancellationToken,
) {
    let rounds = async {
        loop {
            followers.refresh(&registry).await;
            sleep(INTERVAL).await;
        }
    };

    stop.run_until_cancelled(rounds).await;
    followers.tasks.lock().clear();
}

impl Followers {
    pub(crate) fn new(store: Arc<dyn Versions>, values: Arc<TenantValues>, state: &Path) -> Self {
        Self {
            store,
            values,
            state: state.to_owned(),
            folders: Mutex::default(),
            tasks: Mutex::default(),
            refreshing: tokio::sync::Mutex::default(),
        }
    }

    /// Adds how far this host has followed each handler's history, and its canaries.
    pub(crate) fn add_to_report(&self, report: &mut HostReport) {
        for (name, task) in &*self.tasks.lock() {
            let Some(handler) = report.handlers.get_mut(name) else { continue };
            let failed = task.progress.failed.load(Ordering::Relaxed);
            handler.failed_change = (failed > 0).then_some(failed);
            handler.finished_change = task.progress.finished.load(Ordering::Relaxed);

            let Some(wanted) = task.wanted.borrow().clone() else { continue };
            handler.canary = wanted.canary_status(&task.handler);
            handler.canary_error.clone_from(&wanted.desired.canary_error);
        }
    }

    /// Whether the store has answered that this handler has no version.
    pub(crate) fn is_undeployed(&self, handler: &str) -> bool {
        self.wanted(handler).is_some_and(|wanted| wanted.desired.active.is_none())
    }

    /// How long this host has known a change. Zero unless it is the latest one that it knows.
    pub(crate) fn known_for(&self, handler: &str, number: u64) -> Duration {
        let wanted = self.wanted(handler).filter(|wanted| wanted.desired.number == number);
        wanted.map(|wanted| wanted.since.elapsed()).unwrap_or_default()
    }

    fn wanted(&self, handler: &str) -> Option<Arc<Wanted>> {
        self.tasks.lock().get(handler).and_then(|task| task.wanted.borrow().clone())
    }

    /// Whether this host runs the canary of any handler.
    pub(crate) fn has_canary(&self) -> bool {
        let canary = |task: &Task| task.wanted.borrow().as_ref()?.canary_status(&task.handler);
        self.tasks.lock().values().any(|task| canary(task).is_some())
    }

    pub(crate) fn folder(&self, handler: &str) -> Arc<Folder> {
        let new = || Folder::new(&self.state, handler, self.store.clone());
        self.folders.lock().entry(handler.to_owned()).or_insert_with(new).clone()
    }

    /// Deletes this host's copies of the components of tenants that it doesn't have. Otherwise a
    /// later tenant with the same name could fall back to one.
    pub(crate) async fn forget_other_tenants(&self, active: &ActiveConfig) {
        self.tasks.lock().retain(|name, _| active.handlers.contains_key(name));

        let tenants = Vec::from_iter(active.config.tenants.keys().cloned());
        let state = self.state.clone();
        let _ = run_blocking(move || folder::retain_tenants(&state, &tenants)).await;
    }

    /// If nothing has changed, sends one request to the store, or none if no handler takes uploads.
    pub(crate) async fn refresh(&self, registry: &Registry) {
        let _refreshing = self.refreshing.lock().await;
        self.update_tasks(&registry.active().handlers);
        if self.tasks.lock().is_empty() {
            return;
        }

        let mut answer = self.store.list().await;
        if let Ok(all) = &answer {
            rotation::update_now(registry, &self.values, self.changed_handlers(&all.value)).await;
        }

        for (name, task) in &*self.tasks.lock() {
            match &mut answer {
                Ok(all) => task.set_desired(all.value.remove(name).unwrap_or_default()),
                Err(error) => task.start_without_store(error),
            }
        }
    }

    fn changed_handlers(&self, all: &BTreeMap<String, DesiredState>) -> Vec<String> {
        let tasks = self.tasks.lock();
        let is_changed = |name: &str, task: &Task| all.get(name).is_some_and(|it| !task.wants(it));
        let changed = tasks.iter().filter(|(name, task)| is_changed(name, task));
        changed.map(|(name, _)| name.clone()).collect()
    }

    /// A reload adds, removes and replaces handlers.
    fn update_tasks(&self, handlers: &LoadedHandlers) {
        let mut tasks = self.tasks.lock();
        let mut old = std::mem::take(&mut *tasks);

        for (name, handler) in handlers.iter().filter(|(_, it)| it.component_file().is_none()) {
            let task = match old.remove(name) {
                Some(task) if Arc::ptr_eq(&task.handler, handler) => task,
                replaced => {
                    let wanted = replaced.map(|task| task.wanted).unwrap_or_default();
                    Task::spawn(handler.clone(), self.folder(name), wanted)
                }
            };
            tasks.insert(name.clone(), task);
        }
    }
}

impl Task {
    fn spawn(
        handler: Arc<LoadedHandler>,
        folder: Arc<Folder>,
        wanted: watch::Sender<Option<Arc<Wanted>>>,
    ) -> Self {
        let progress = Arc::<Progress>::default();
        let follower = Follower {
            handler: handler.clone(),
            folder: folder.clone(),
            progress: progress.clone(),
            running: None,
        };

        let task = AbortOnDropHandle::new(tokio::spawn(follower.run(wanted.subscribe())));
        Self { handler, folder, wanted, progress, _task: task }
    }

    fn wants(&self, desired: &DesiredState) -> bool {
        self.wanted.borrow().as_ref().is_some_and(|it| it.desired == *desired)
    }

    fn set_desired(&self, desired: DesiredState) {
        if !self.wants(&desired) {
            self.wanted.send_replace(Some(Wanted::new(desired, &self.folder)));
        }
    }

    /// Uses the version on the disk, unless the store has named one since the start.
    fn start_without_store(&self, error: &StoreError) {
        if self.wanted.borrow().is_some() {
            return;
        }

        if let Some(digest) = self.folder.last_run() {
            self.set_desired(DesiredState { active: Some(digest), ..DesiredState::default() });
        } else {
            let problem = format!("can't read its version from the store: {}", error.text);
            self.handler.set_problem(Some(problem));
        }
    }
}
