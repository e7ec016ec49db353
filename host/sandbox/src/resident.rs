//! A version's component: in memory while it is used, otherwise in the cache.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use pumphouse_contract::{Fault, FaultKind};
use tokio::sync::OwnedMutexGuard;

use crate::cache::Held;
use crate::compiler::Work;
use crate::entry::Entry;
use crate::errors::DeployError;
use crate::graves::Graves;
use crate::load::{self, Found};
use crate::machine::Machine;
use crate::pool::Pool;
use crate::settings::HandlerSpec;

/// How long to wait before retrying a failed load. Until then, calls fail with the same error.
const AFTER_A_FAILURE: Duration = Duration::from_secs(1);

/// Evicts 1/`SPARE` of the components more than necessary, because finding the oldest ones means checking all. Evicting
/// more would delay new components, which can't be mapped while others are unmapped.
const SPARE: usize = 256;

/// A component that can be instantiated.
pub(crate) struct Loaded {
    pub(crate) entry: Entry,
    pub(crate) found: Found,
    graves: Graves,
}

impl Loaded {
    fn new(entry: Entry, found: Found, graves: Graves) -> Self {
        Self { entry, found, graves }
    }
}

impl Drop for Loaded {
    /// Unmapping takes longer than most calls, so a background thread does it.
    fn drop(&mut self) {
        self.graves.bury(self.found.component.clone());
    }
}

/// Loads a version's component when it is needed.
pub(crate) struct Resident {
    spec: Arc<HandlerSpec>,
    pub(crate) digest: Arc<str>,
    pub(crate) pool: Arc<Pool>,
    /// A digest of the handler's settings that decide whether the component is compatible.
    handler: Box<str>,
    loaded: ArcSwapOption<Loaded>,
    /// The time of the last use, in nanoseconds since the start of [`Residents`].
    used: AtomicU64,
    loading: Arc<tokio::sync::Mutex<()>>,
    failed: Mutex<Option<(Instant, String)>>,
    /// Keeps the artifact in the cache.
    _held: Option<Held>,
}

impl Resident {
    /// Creates the entry of a component that isn't in memory yet.
    pub(crate) fn new(
        machine: &Machine,
        spec: Arc<HandlerSpec>,
        digest: &str,
        pool: Arc<Pool>,
    ) -> Arc<Self> {
        Arc::new(Self {
            handler: load::fingerprint(&machine.build, &pool, &spec).into(),
            spec,
            pool,
            loaded: ArcSwapOption::empty(),
            used: AtomicU64::new(0),
            loading: Arc::default(),
            failed: Mutex::new(None),
            _held: load::hold(machine.cache.as_ref(), digest),
            digest: digest.into(),
        })
    }

    pub(crate) fn handler(&self) -> &str {
        &self.handler
    }

    /// Stores a component that was just loaded.
    fn set(self: &Arc<Self>, machine: &Machine, loaded: Loaded) -> Arc<Loaded> {
        let loaded = Arc::new(loaded);
        self.used.store(machine.residents.now(), Ordering::Relaxed);
        self.loaded.store(Some(loaded.clone()));
        machine.residents.admit(self);
        loaded
    }

    /// Returns the component, and loads it first if necessary. Concurrent callers wait for the same load. Dropping the
    /// future doesn't abort the load.
    ///
    /// # Errors
    /// The component can't be loaded.
    pub(crate) async fn get(
        self: &Arc<Self>,
        machine: &Arc<Machine>,
    ) -> Result<Arc<Loaded>, Fault> {
        if let Some(loaded) = self.loaded.load_full() {
            self.used.store(machine.residents.now(), Ordering::Relaxed);
            return Ok(loaded);
        }
        Box::pin(self.load(machine)).await
    }

    async fn load(self: &Arc<Self>, machine: &Arc<Machine>) -> Result<Arc<Loaded>, Fault> {
        let turn = self.loading.clone().lock_owned().await;
        if let Some(loaded) = self.loaded.load_full() {
            return Ok(loaded);
        }
        if let Some(text) = self.failed_just_now() {
            return Err(failed(&text));
        }
        let (resident, there) = (self.clone(), machine.clone());
        let loading = machine.guests().spawn(async move { resident.fetch(&there, turn).await });
        match loading.await {
            Ok(loaded) => loaded.map_err(|text| failed(&text)),
            Err(error) => Err(failed(&error.to_string())),
        }
    }

    /// Loads the component. `_turn` prevents concurrent loads.
    async fn fetch(
        self: &Arc<Self>,
        machine: &Arc<Machine>,
        _turn: OwnedMutexGuard<()>,
    ) -> Result<Arc<Loaded>, String> {
        let fetched = self.bring(machine).await.map_err(|error| error.to_string());
        let mut problem = self.failed();
        *problem = fetched.as_ref().err().map(|text| (Instant::now(), text.clone()));
        let handler = &self.spec.name;
        match &*problem {
            Some((_, problem)) => {
                tracing::error!(handler, version = %self.digest, problem, "component not loaded");
            }
            None => tracing::debug!(handler, version = %self.digest, "component loaded"),
        }
        fetched
    }

    async fn bring(self: &Arc<Self>, machine: &Arc<Machine>) -> Result<Arc<Loaded>, DeployError> {
        let (resident, there) = (self.clone(), machine.clone());
        let cached = self.blocking(machine, move || {
            let found = load::cached(&there, &resident.pool, &resident.digest);
            found.map(|found| resident.link(&there, found)).transpose()
        });
        if let Some(loaded) = cached.await? {
            return Ok(loaded);
        }
        let work = Work::of(machine, &self.spec, &self.digest);
        let compiled = machine.compiler.compile(work).await?;
        let (resident, there) = (self.clone(), machine.clone());
        let linked = self.blocking(machine, move || {
            let path = &resident.spec.component;
            let found = load::compiled(&there, &resident.pool, path, &compiled)?;
            resident.link(&there, found)
        });
        linked.await
    }

    /// Checks and links a component that was just loaded, and keeps it in memory.
    ///
    /// # Errors
    /// The component is incompatible.
    pub(crate) fn link(
        self: &Arc<Self>,
        machine: &Machine,
        found: Found,
    ) -> Result<Arc<Loaded>, DeployError> {
        let entry = load::link(machine, &self.pool, &self.spec, &found.component)?;
        Ok(self.set(machine, Loaded::new(entry, found, machine.graves.clone())))
    }

    async fn blocking<T: Send + 'static>(
        &self,
        machine: &Machine,
        work: impl FnOnce() -> Result<T, DeployError> + Send + 'static,
    ) -> Result<T, DeployError> {
        let path = || self.spec.component.clone();
        let done = machine.guests().spawn_blocking(work).await;
        done.map_err(|error| DeployError::Host { path: path(), text: error.to_string() })?
    }

    fn failed_just_now(&self) -> Option<String> {
        let failed = self.failed();
        let (at, text) = failed.as_ref()?;
        (at.elapsed() < AFTER_A_FAILURE).then(|| text.clone())
    }

    fn failed(&self) -> MutexGuard<'_, Option<(Instant, String)>> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the component can be evicted, because the cache has its artifact.
    fn can_leave(&self) -> bool {
        self.loaded.load().as_ref().is_some_and(|loaded| loaded.found.kept)
    }

    fn leave(&self) {
        self.loaded.store(None);
    }
}

fn failed(text: &str) -> Fault {
    Fault::new(
        FaultKind::Host,
        format!("the handler's component could not be loaded again: {text}"),
    )
}

/// The components in memory.
#[derive(Debug)]
pub(crate) struct Residents {
    most: usize,
    began: Instant,
    held: Mutex<Vec<Weak<Resident>>>,
}

impl Residents {
    pub(crate) fn new(most: usize) -> Self {
        Self { most: most.max(1), began: Instant::now(), held: Mutex::new(Vec::new()) }
    }

    /// Whether another component fits without evicting one.
    pub(crate) fn has_room(&self) -> bool {
        self.held.lock().unwrap_or_else(PoisonError::into_inner).len() < self.most
    }

    pub(crate) fn count(&self) -> usize {
        let held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let here = held.iter().filter_map(Weak::upgrade);
        here.filter(|resident| resident.loaded.load().is_some()).count()
    }

    fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Adds a component. If there are too many, evicts the least recently used ones. Their running calls continue.
    fn admit(&self, resident: &Arc<Resident>) {
        let leaving = {
            let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
            held.push(Arc::downgrade(resident));
            if held.len() <= self.most { Vec::new() } else { self.make_room(&mut held) }
        };
        leaving.iter().for_each(|resident| resident.leave());
    }

    fn make_room(&self, held: &mut Vec<Weak<Resident>>) -> Vec<Arc<Resident>> {
        let mut here: Vec<_> = held.drain(..).filter_map(|weak| weak.upgrade()).collect();
        here.sort_unstable_by_key(|resident| {
            std::cmp::Reverse(resident.used.load(Ordering::Relaxed))
        });
        here.dedup_by(|a, b| Arc::ptr_eq(a, b));
        here.retain(|resident| resident.loaded.load().is_some());
        let over = here.len().saturating_sub(self.most);
        let most = if over == 0 { self.most } else { self.most - self.most / SPARE };
        let mut place = 0;
        let (stay, leave): (Vec<_>, Vec<_>) = here.into_iter().partition(|resident| {
            place += 1;
            place <= most || !resident.can_leave()
        });
        *held = stay.iter().map(Arc::downgrade).collect();
        leave
    }
}
