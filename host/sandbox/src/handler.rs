//! A handler: the version in use, and the file for the next one.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use pumphouse_contract::ports::{BoxFuture, Handler, HandlerStatus, Version};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::deploy::{self, Found};
use crate::errors::DeployError;
use crate::file::Look;
use crate::machine::Machine;
use crate::settings::HandlerSpec;
use crate::tenant::Owner;
use crate::version::{LoadedVersion, NoVersion};

/// A handler in the sandbox. [`Handler::version`] is cheap, and replacing a version never waits for calls.
#[derive(Debug)]
pub struct LoadedHandler {
    machine: Arc<Machine>,
    spec: Arc<HandlerSpec>,
    /// The tenant and the usage, which all versions share.
    owner: Arc<Owner>,
    places: Arc<Semaphore>,
    /// `None` until there is a usable component.
    current: ArcSwapOption<LoadedVersion>,
    /// Whether the file is being loaded.
    loading: AtomicBool,
    watched: Mutex<Watched>,
}

#[derive(Debug)]
struct Watched {
    /// The state of the file at the last scan.
    seen: Look,
    /// The state of the file when it was last loaded or rejected.
    settled: Option<Look>,
    /// When to try the same file again.
    retry_at: Option<Instant>,
    /// Why the current file is not in use.
    problem: Option<String>,
}

/// What a handler does while its component can't be used.
#[derive(Debug, Clone)]
pub struct Fallback {
    /// How long loading waits for the component. After that, compilation continues in the background.
    pub timeout: Duration,
    /// The version whose component the handler uses meanwhile, with its own limits and grants.
    pub version: Option<Arc<LoadedVersion>>,
}

impl LoadedHandler {
    /// Creates a handler without a version.
    pub(crate) fn new(machine: &Arc<Machine>, spec: HandlerSpec) -> Result<Self, DeployError> {
        deploy::check_limits(machine, &spec)?;
        let seen = Look::at(&spec.component);
        Ok(Self {
            machine: machine.clone(),
            owner: machine.tenants.owner(&spec.name),
            places: Arc::new(Semaphore::new(places(&spec))),
            spec: Arc::new(spec),
            current: ArcSwapOption::empty(),
            loading: AtomicBool::new(true),
            watched: Mutex::new(Watched { seen, settled: None, retry_at: None, problem: None }),
        })
    }

    /// Loads the first version. With a fallback, an unusable component is not an error.
    pub(crate) async fn load(
        self: &Arc<Self>,
        fallback: Option<Fallback>,
    ) -> Result<(), DeployError> {
        let (handler, its) = (self.clone(), fallback.clone());
        let loading = self.machine.guests().spawn(async move { handler.load_first(its).await });
        let max = fallback.as_ref().map_or(Duration::MAX, |fallback| fallback.timeout);
        if let Ok(loaded) = timeout(max, loading).await {
            return loaded.unwrap_or_else(|_| Err(self.stopped()));
        }
        tracing::debug!(handler = self.spec.name, "handler still loading");
        self.keep(fallback.and_then(|fallback| fallback.version)).await;
        Ok(())
    }

    async fn load_first(&self, fallback: Option<Fallback>) -> Result<(), DeployError> {
        let _loading = Loading(&self.loading);
        let look = Look::at(&self.spec.component);
        match (deploy::load(&self.machine, &self.spec, &self.places, None).await, fallback) {
            (Ok((found, look)), _) => self.take(found, look),
            (Err(error), Some(fallback)) => {
                self.keep(fallback.version).await;
                self.refuse(look, &error);
            }
            (Err(error), None) => return Err(error),
        }
        Ok(())
    }

    fn stopped(&self) -> DeployError {
        let text = "the sandbox was shut down".to_owned();
        DeployError::Host { path: self.spec.component.clone(), text }
    }

    /// The name, as `tenant/name`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// The version in use. `None` if there was no usable component yet.
    #[must_use]
    pub fn current(&self) -> Option<Arc<LoadedVersion>> {
        self.current.load_full()
    }

    /// The handler's status for reports.
    #[must_use]
    pub fn status(&self) -> HandlerStatus {
        let current = self.current();
        HandlerStatus {
            name: self.spec.name.clone(),
            digest: current.as_ref().map(|version| version.digest().to_owned()).unwrap_or_default(),
            component: self.spec.component.display().to_string(),
            problem: self.watched().problem.clone(),
        }
    }

    /// Checks the file. Loads it in the background if it is new and didn't change since the last scan, or if another
    /// attempt is due.
    pub(crate) fn scan(self: &Arc<Self>) {
        if !self.spec.watch || self.loading.load(Ordering::Acquire) {
            return;
        }
        let look = Look::at(&self.spec.component);
        let mut watched = self.watched();
        let rests = std::mem::replace(&mut watched.seen, look) == look;
        let is_due = watched.retry_at.is_some_and(|at| at <= Instant::now());
        if !rests || (watched.settled == Some(look) && !is_due) {
            return;
        }
        drop(watched);
        self.loading.store(true, Ordering::Release);
        let handler = self.clone();
        self.machine.guests().spawn(async move {
            let _loading = Loading(&handler.loading);
            handler.reload(look).await;
        });
    }

    async fn reload(&self, look: Look) {
        let known = self.current();
        let digest = known.as_ref().map(|known| known.digest());
        match deploy::load(&self.machine, &self.spec, &self.places, digest).await {
            Ok((found, look)) => self.take(found, look),
            Err(error) => self.refuse(look, &error),
        }
    }

    /// Uses the component of an earlier version with the new limits and grants, unless there is already a new version.
    async fn keep(&self, before: Option<Arc<LoadedVersion>>) {
        let Some(before) = before.filter(|_| self.current().is_none()) else { return };
        match deploy::keep(&self.machine, &self.spec, &self.places, &before).await {
            Ok(version) => {
                self.current.compare_and_swap(&None::<Arc<LoadedVersion>>, Some(version));
            }
            Err(error) => {
                tracing::debug!(handler = self.spec.name, %error, "earlier handler version not usable");
            }
        }
    }

    fn take(&self, found: Found, look: Look) {
        if let Found::New(version) = found {
            self.swap(version);
        }
        let mut watched = self.watched();
        (watched.settled, watched.retry_at, watched.problem) = (Some(look), None, None);
    }

    fn swap(&self, new: Arc<LoadedVersion>) {
        let handler = &self.spec.name;
        match self.current.swap(Some(new.clone())) {
            Some(old) => {
                tracing::info!(handler, from = old.digest(), to = new.digest(), "handler replaced")
            }
            None => tracing::info!(handler, version = new.digest(), "handler loaded"),
        }
    }

    fn refuse(&self, look: Look, error: &DeployError) {
        // Record nothing: the next scans notice the change and load the file when it no longer changes.
        if matches!(error, DeployError::Unsettled { .. }) {
            return;
        }
        let problem = error.to_string();
        let mut watched = self.watched();
        watched.settled = Some(look);
        watched.retry_at = error.retry_after().map(|after| Instant::now() + after);
        let before = watched.problem.replace(problem.clone());
        drop(watched);
        if before.as_ref() != Some(&problem) {
            self.log_refused(&problem, before.is_none());
        }
    }

    /// Warns only about the first of several problems in a row. A file that is written slowly would cause many
    /// warnings.
    fn log_refused(&self, problem: &str, is_first: bool) {
        let (handler, current) = (&self.spec.name, self.current());
        let version = current.as_ref().map(|version| version.digest());
        if !is_first {
            tracing::info!(handler, version, problem, "new handler version still rejected");
        } else if version.is_some() {
            tracing::warn!(handler, version, problem, "new handler version rejected");
        } else {
            tracing::warn!(handler, problem, "handler not available: its messages wait");
        }
    }

    fn watched(&self) -> MutexGuard<'_, Watched> {
        self.watched.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Resets the flag when dropped, even after a panic.
struct Loading<'a>(&'a AtomicBool);

impl Drop for Loading<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

fn places(spec: &HandlerSpec) -> usize {
    spec.limits.concurrency.clamp(1, Semaphore::MAX_PERMITS)
}

impl Handler for LoadedHandler {
    fn version(&self) -> Arc<dyn Version> {
        match self.current() {
            Some(version) => version,
            None => Arc::new(NoVersion(self.spec.name.clone())),
        }
    }

    fn max_calls(&self) -> Option<usize> {
        let pool = self.current().map_or(usize::MAX, |version| version.pool_size());
        Some(places(&self.spec).min(pool))
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(self.owner.tenant.wait_for_room())
    }
}
