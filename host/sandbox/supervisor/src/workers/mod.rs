//! The host's side of its workers. See docs/adr/0062.
//!
//! A worker's *objects* are the components, versions and instances that live in it.
//!
//! A call starts in the module `remote`. It gets a `worker` from its `tenant`, which starts a
//! `process` if there is none. The worker keeps the call's component and version (`objects`), and
//! keeps its `instance` until the `last_call`. `connection` carries commands and events, and
//! `checks` checks what the worker sends. One thread measures all workers: `watchdog` and `reclaim`
//! decide which to kill, and `sharing` which to pause.

mod checks;
mod connection;
mod dial;
mod instance;
mod last_call;
mod launcher;
mod objects;
mod process;
mod reclaim;
mod remote;
mod sharing;
mod socket;
mod state;
mod tenant;
mod watchdog;
mod worker;

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::{Isolation, IsolationStatus, Shortage};
use pumphouse_contract::{TenantStatus, TextError};
use pumphouse_net::Network;
use pumphouse_protocol::LinkedWorker;
use pumphouse_protocol::common::spawn_thread;
use tokio::runtime::Handle;

use crate::budget::Budget;
use crate::errors::SandboxError;
use crate::settings::SandboxSettings;
use crate::tcp::TcpLimits;
use crate::tenant::Tenant;
use launcher::Launcher;
use reclaim::Reclaimer;
use sharing::Sharing;
use tenant::TenantWorkers;

pub use checks::{check_answer, check_publication};
pub(crate) use instance::RemoteInstance;
pub(crate) use objects::{ObjectHandle, RemoteCode, RemoteVersion, WAS_RESET};
pub(crate) use remote::{FinishedCall, GuestCall};

/// How often workers are measured.
const INTERVAL: Duration = Duration::from_millis(100);
/// How often workers are measured while several tenants are busy.
const BUSY_INTERVAL: Duration = Duration::from_millis(20);
/// The shortest time between two measurements, which applies if little memory is left.
const MIN_INTERVAL: Duration = Duration::from_millis(10);

/// The workers of all tenants. They end when the sandbox's runtime stops.
pub(crate) struct Workers {
    launcher: Arc<Launcher>,
    tenants: Mutex<BTreeMap<Arc<str>, Arc<TenantWorkers>>>,
    pub(crate) tcp_limits: TcpLimits,
}

impl Workers {
    /// Starts the thread that measures workers. Each worker starts later, when its tenant needs it.
    pub(crate) fn start(
        settings: &SandboxSettings,
        linked_worker: Arc<dyn LinkedWorker>,
        budget: Arc<Budget>,
        runtime: Handle,
    ) -> Result<Arc<Self>, SandboxError> {
        let launcher = Arc::new(Launcher::new(settings, linked_worker, runtime));
        let sharing = Sharing::new(launcher.cores);
        let reclaimer = Reclaimer::new(budget, launcher.cores);
        let all = Arc::new(Self {
            launcher,
            tenants: Mutex::default(),
            tcp_limits: TcpLimits::default(),
        });

        let weak = Arc::downgrade(&all);
        spawn_thread("pumphouse-watch", move || watch(&weak, sharing, reclaimer))?;
        Ok(all)
    }

    pub(crate) fn tenant(&self, tenant: &Arc<Tenant>) -> Arc<TenantWorkers> {
        let new = || TenantWorkers::new(tenant.clone(), self.launcher.clone());
        self.tenants.lock().entry(tenant.name.clone()).or_insert_with(new).clone()
    }

    /// Ends the tenant's workers, and makes its loaded code unusable.
    pub(crate) fn reset(&self, tenant: &str) {
        let workers = self.tenants.lock().get(tenant).cloned();
        if let Some(workers) = workers {
            workers.reset();
        }
    }

    /// Ends the tenant's workers as soon as their instances have had their last calls.
    pub(crate) fn release(&self, tenant: &str) {
        let workers = self.tenants.lock().get(tenant).cloned();
        workers.inspect(|workers| workers.release_workers());
    }

    /// The number of released tenants that have a worker.
    pub(crate) fn released_tenants(&self) -> usize {
        self.tenants.lock().values().filter(|it| it.is_released() && it.has_workers()).count()
    }

    /// Drops the state of a tenant's workers if it is no longer needed. The caller must have the
    /// registry's reference to the tenant, and keep the registry locked.
    pub(crate) fn try_forget(&self, tenant: &Arc<Tenant>, now: Instant) {
        let mut tenants = self.tenants.lock();
        // Any third reference to the tenant may belong to code that remembers its `generation`.
        let is_unused = tenants
            .get_mut(&tenant.name)
            .and_then(Arc::get_mut)
            .is_some_and(|it| it.is_settled(now) && Arc::strong_count(tenant) == 2);
        if is_unused {
            tenants.remove(&tenant.name);
        }
    }

    pub(crate) fn network(&self) -> &Network {
        &self.launcher.network
    }

    /// Starts and ends a worker without a tenant, to find out whether workers can start on this
    /// system.
    pub(crate) async fn try_worker(&self) -> Result<(), SandboxError> {
        let launcher = self.launcher.clone();
        let task = self.launcher.runtime.spawn(async move {
            launcher.launch("", 1).await?.process.end().await;
            Ok(())
        });
        task.await.map_err(|error| SandboxError::Worker(TextError::new(error)))?
    }

    /// Waits until no instance is finishing its background work in a last call.
    pub(crate) async fn wait_for_last_calls(&self) {
        // `wait` returns only if the tracker is closed. A closed tracker still takes new tasks.
        self.launcher.last_calls.close();
        self.launcher.last_calls.wait().await;
    }

    pub(crate) async fn end_unused_workers(&self) {
        let mut workers: Vec<_> =
            self.tenants.lock().values().flat_map(|it| it.workers()).collect();
        workers.retain(|worker| worker.is_unused());
        workers.iter().for_each(|worker| worker.end(None));
        for worker in workers {
            worker.exited.cancelled().await;
        }
    }

    pub(crate) fn isolation(&self) -> IsolationStatus {
        if self.launcher.program.is_none() {
            return IsolationStatus::NONE;
        }
        IsolationStatus { isolation: Isolation::Process, missing: self.launcher.missing() }
    }

    pub(crate) fn add_status(&self, status: &mut TenantStatus) {
        let workers = self.tenants.lock().get(status.name.as_str()).cloned();
        workers.inspect(|workers| workers.add_status(status));

        if status.workers.waits_for.is_none()
            && let Some(cause) = self.tcp_limits.explain_wait(&status.name)
        {
            status.workers.waits_for = Some(Shortage::Connections);
            status.workers.shortage_cause = Some(cause);
        }
    }
}

fn watch(all: &Weak<Workers>, mut sharing: Sharing, mut reclaimer: Reclaimer) {
    let (mut interval, mut last_round) = (INTERVAL, Instant::now());
    // How soon the free memory could be used up. The next round must come before that.
    let mut time_to_fill = Duration::ZERO;
    loop {
        thread::sleep(time_to_fill.clamp(MIN_INTERVAL, interval));
        let Some(all) = all.upgrade() else { return };
        let elapsed = std::mem::replace(&mut last_round, Instant::now()).elapsed();

        let tenants = all.tenants.lock();
        let active: Vec<_> = tenants.values().filter(|it| it.has_workers()).cloned().collect();
        drop(tenants);

        let samples: Vec<_> =
            active.iter().map(|tenant| (&**tenant, tenant.check(elapsed, time_to_fill))).collect();

        let workers: Vec<_> = active.iter().flat_map(|tenant| tenant.workers()).collect();
        time_to_fill = reclaimer.run(&workers);
        // If connections run short, close idle ones. Closing an instance's TCP connections also
        // ends the instance, so only the tenants with many connections lose those. Reopening an
        // HTTP connection costs only a handshake, so all tenants lose their idle HTTP connections
        // when the host has reached its limit.
        let largest = LazyCell::new(|| all.network().tenants_to_reclaim_from());
        all.tcp_limits.close_idle(|tenant| largest.contains(tenant));
        if all.network().is_full() {
            workers.iter().for_each(|worker| worker.close_idle_connections());
        }

        let is_busy = sharing.update(&samples, elapsed);
        interval = if is_busy { BUSY_INTERVAL } else { INTERVAL };
    }
}
