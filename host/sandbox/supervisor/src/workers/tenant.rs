//! Keeps the workers of one tenant, and chooses one for each call.
//!
//! All the tenant's calls usually run in its main worker. If that fails, the host can't know which
//! call is to blame. So when the broker delivers an interrupted message again, it gets a separate
//! worker. A worker's failure counts towards a message's `max_deliveries` only if no other call can
//! have caused it.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use pumphouse_contract::isolation::{WorkerFailure, WorkerStatus};
use pumphouse_contract::{Fault, FaultKind, TenantStatus, TextError, Timestamp};
use pumphouse_protocol::Id;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep_until;

use super::checks;
use super::launcher::Launcher;
use super::process::Exit;
use super::sharing::Contender;
use super::state::End;
use super::worker::Worker;
use crate::errors::SandboxError;
use crate::tenant::Tenant;

/// The minimum time between two starts of the main worker, so that a failing one doesn't restart in
/// a tight loop.
const RESTART_INTERVAL: Duration = Duration::from_secs(1);

/// How many interrupted messages of one tenant run concurrently.
const MAX_SEPARATE_WORKERS: usize = 2;
/// The host forgets all interrupted messages when it has this many. The list could otherwise grow
/// forever, because other hosts may handle those messages.
const MAX_INTERRUPTED: usize = 10_000;
/// How long a released tenant's interrupted messages are remembered after the last interruption.
/// Without them, a message that makes its worker fail might never be blamed, and could do so at
/// each load of the tenant.
const INTERRUPTED_REMEMBERED_FOR: Duration = Duration::from_mins(15);

/// Identifies a message and its handler.
pub(super) type MessageHash = u64;

pub(crate) struct TenantWorkers {
    tenant: Arc<Tenant>,
    pub(super) launcher: Arc<Launcher>,
    state: Mutex<WorkerSet>,
    /// Held while the main worker starts.
    starting: Arc<tokio::sync::Mutex<()>>,
    separate_workers: Arc<Semaphore>,
    was_reset: Notify,
}

#[derive(Default)]
struct WorkerSet {
    /// How often the operator has reset the tenant. Compiled code remembers this number, so that
    /// code from before a reset never reaches a later worker.
    generation: u64,
    /// All running workers. Includes separate workers, and retired ones, which only finish their
    /// calls.
    workers: Vec<Arc<Worker>>,
    main_worker: Option<Arc<Worker>>,
    /// The main worker doesn't start again before this.
    next_start: Option<Instant>,
    /// The messages that a failure has interrupted.
    interrupted: HashMap<MessageHash, NextWorker>,
    last_interrupted_at: Option<Instant>,
    /// The last processor time of the workers that have ended since [`TenantWorkers::check`].
    final_cpu: Duration,
    failures: BTreeMap<WorkerFailure, u64>,
    last_failure: Option<(WorkerFailure, Timestamp)>,
}

/// Where an interrupted message runs when it returns.
#[derive(PartialEq)]
enum NextWorker {
    Main,
    Separate,
}

/// The worker for one call. If it is a separate worker, dropping this ends it.
pub(super) struct Assignment {
    pub(super) worker: Arc<Worker>,
    pub(super) is_separate: bool,
}

impl Drop for Assignment {
    fn drop(&mut self) {
        if self.is_separate {
            self.worker.end_after_uploads();
        }
    }
}

impl TenantWorkers {
    pub(super) fn new(tenant: Arc<Tenant>, launcher: Arc<Launcher>) -> Arc<Self> {
        let separate_workers = Arc::new(Semaphore::new(MAX_SEPARATE_WORKERS));
        Arc::new(Self {
            tenant,
            launcher,
            state: Mutex::default(),
            starting: Arc::default(),
            was_reset: Notify::new(),
            separate_workers,
        })
    }

    pub(super) async fn assign(
        self: &Arc<Self>,
        message: MessageHash,
    ) -> Result<Assignment, TextError> {
        if self.state.lock().interrupted.get(&message) != Some(&NextWorker::Separate) {
            return Ok(Assignment { worker: self.main_worker().await?, is_separate: false });
        }

        let permit = self.separate_workers.clone().acquire_owned().await.ok();
        let this = self.clone();
        self.on_runtime(async move {
            Ok(Assignment { worker: this.start(1, permit).await?, is_separate: true })
        })
        .await
    }

    /// Returns the main worker, and starts it if necessary.
    pub(super) async fn main_worker(self: &Arc<Self>) -> Result<Arc<Worker>, TextError> {
        if let Some(worker) = self.usable_main_worker() {
            return Ok(worker);
        }
        let starting = self.starting.clone().lock_owned().await;
        if let Some(worker) = self.usable_main_worker() {
            return Ok(worker);
        }

        let this = self.clone();
        self.on_runtime(async move {
            let _starting = starting;
            this.replace_main_worker().await
        })
        .await
    }

    fn usable_main_worker(&self) -> Option<Arc<Worker>> {
        let worker = self.state.lock().main_worker.clone()?;
        if worker.max_running != self.tenant.limits().max_running {
            self.retire_main_worker();
        }
        worker.try_use().then_some(worker)
    }

    async fn replace_main_worker(self: &Arc<Self>) -> Result<Arc<Worker>, TextError> {
        let next_start = self.state.lock().next_start;
        if let Some(time) = next_start {
            sleep_until(time.into()).await;
        }
        self.state.lock().next_start = Some(Instant::now() + RESTART_INTERVAL);

        let worker = self.start(self.tenant.limits().max_running, None).await?;
        self.state.lock().main_worker = Some(worker.clone());
        Ok(worker)
    }

    /// Lets the main worker finish its calls, and gives later ones to a new worker.
    pub(crate) fn retire_main_worker(&self) {
        let mut state = self.state.lock();
        let Some(worker) = state.main_worker.take() else { return };
        worker.retire();
        // Unloading a handler must not shorten the delay after a failure.
        if worker.how_it_ended().is_none_or(|end| end.failure.is_none()) {
            state.next_start = None;
        }
    }

    /// Ends each worker as soon as it has no objects left.
    pub(super) fn release_workers(&self) {
        self.retire_main_worker();
        self.workers().iter().for_each(|worker| worker.state.lock().is_released = true);
    }

    pub(super) fn is_released(&self) -> bool {
        self.tenant.is_released()
    }

    /// Whether the tenant has no worker, and no failure affects its next one. Also drops a main
    /// worker that has ended, because that refers to the tenant.
    pub(super) fn is_settled(&mut self, now: Instant) -> bool {
        let state = self.state.get_mut();
        state.main_worker.take_if(|worker| worker.how_it_ended().is_some());
        let is_recent = |time| now < time + INTERRUPTED_REMEMBERED_FOR;
        state.workers.is_empty()
            && state.next_start.is_none_or(|time| time <= now)
            && (state.interrupted.is_empty() || !state.last_interrupted_at.is_some_and(is_recent))
    }

    pub(crate) fn generation(&self) -> u64 {
        self.state.lock().generation
    }

    /// Waits until the tenant is reset. Returns immediately if that has happened since
    /// `generation`.
    pub(crate) async fn wait_for_reset(&self, generation: u64) {
        let was_reset = self.was_reset.notified();
        if self.generation() == generation {
            was_reset.await;
        }
    }

    /// Ends all workers immediately, and makes the code that was compiled so far unusable.
    pub(super) fn reset(&self) {
        let mut state = self.state.lock();
        state.generation += 1;
        state.next_start = None;
        state.workers.iter().for_each(|worker| worker.end(None));
        self.was_reset.notify_waiters();
    }

    /// Runs `work` on the sandbox's runtime. It goes on even if the caller stops waiting.
    async fn on_runtime<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, TextError>> + Send + 'static,
    ) -> Result<T, TextError> {
        self.launcher.runtime.spawn(work).await.map_err(|_| TextError::new(End::default()))?
    }

    /// Starts a worker, and holds `permit` until that worker has ended.
    async fn start(
        self: &Arc<Self>,
        max_running: usize,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<Arc<Worker>, TextError> {
        let launch = || self.launcher.launch(&self.tenant.name, max_running);
        // Boxed, so that this rare path doesn't enlarge every call's future.
        let launched =
            Box::pin(self.tenant.budget.retry_while_short(launch, SandboxError::shortage)).await;
        let launched = launched.map_err(|error| match error {
            // Take only the reason. The full error advises to switch isolation off, which is good
            // advice only while the host starts.
            SandboxError::Worker(reason) => reason,
            other => TextError::new(other),
        })?;
        let (worker, frames) = Worker::new(self.tenant.clone(), launched.process.id(), max_running);
        tracing::debug!(
            tenant = &*self.tenant.name,
            pid = worker.pid.map(|pid| pid.0),
            "worker started"
        );
        self.state.lock().workers.push(worker.clone());

        let guard = WorkerGuard { tenant: self.clone(), worker: worker.clone() };
        self.launcher.runtime.spawn(async move {
            let (exit, used) = checks::run_connection(&guard.worker, launched, frames).await;
            guard.tenant.record_end(&guard.worker, &exit, used);
            drop(permit);
        });
        Ok(worker)
    }

    fn record_end(&self, worker: &Worker, exit: &Exit, used: Duration) {
        self.tenant.meter.add_measured_cpu(used);
        self.state.lock().final_cpu += used;
        let (tenant, pid) = (&*self.tenant.name, worker.pid.map(|pid| pid.0));
        let Some(End { failure: Some(failure), tasks }) = worker.how_it_ended() else {
            return tracing::debug!(tenant, pid, "worker stopped");
        };

        let problem = match failure {
            WorkerFailure::Crashed => format!("it {failure} ({exit})"),
            _ => format!("it {failure}"),
        };
        tracing::error!(
            tenant,
            pid,
            reason = failure.label(),
            problem,
            interrupted = tasks,
            "worker failed"
        );
        // Reduce the tenant's concurrent calls, so that another failure interrupts fewer of them.
        self.tenant.concurrency.throttle();

        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut state = self.state.lock();
        *state.failures.entry(failure).or_default() += 1;
        state.last_failure = Some((failure, Timestamp(now.as_millis() as u64)));
    }

    /// Returns the fault of a call that was running when its worker ended. Also decides in which
    /// worker the message runs next time.
    pub(super) fn blame(&self, message: MessageHash, assignment: &Assignment) -> Fault {
        let end = assignment.worker.how_it_ended().unwrap_or_default();
        let Some(failure) = end.failure else {
            return Fault::new(FaultKind::Host, end.to_string());
        };

        // These failures usually have a cause outside the worker. So if this is the message's first
        // interruption, it runs in the main worker again. After any further one, it gets a separate
        // worker.
        let is_external = matches!(
            failure,
            WorkerFailure::Killed | WorkerFailure::OutOfMemory | WorkerFailure::Unresponsive
        );
        let WorkerSet { interrupted, last_interrupted_at, .. } = &mut *self.state.lock();
        *last_interrupted_at = Some(Instant::now());
        if interrupted.len() >= MAX_INTERRUPTED {
            interrupted.clear();
        }
        let is_excused = is_external && !interrupted.contains_key(&message);
        interrupted
            .insert(message, if is_excused { NextWorker::Main } else { NextWorker::Separate });

        let is_only_cause = assignment.is_separate || (end.tasks == 1 && !is_external);
        let kind = match failure {
            _ if !is_only_cause => FaultKind::Host,
            // This isn't the handler's fault, because other tenants may have used up the memory.
            WorkerFailure::OutOfMemory => FaultKind::Host,
            WorkerFailure::Deadline | WorkerFailure::Unresponsive => FaultKind::Deadline,
            WorkerFailure::Cpu => FaultKind::Cpu,
            WorkerFailure::Memory => FaultKind::Memory,
            WorkerFailure::Protocol => FaultKind::InvalidResult,
            WorkerFailure::Crashed | WorkerFailure::Killed => FaultKind::Trap,
        };
        let is_guilty = kind != FaultKind::Host;
        let cause = if is_guilty { "while it ran only this call" } else { "during this call" };
        Fault::new(kind, format!("{end} {cause}"))
    }

    /// Records that a worker has survived this message.
    pub(super) fn forget_interruption(&self, message: MessageHash) {
        self.state.lock().interrupted.remove(&message);
    }

    /// Drops an object in all workers that have it.
    pub(super) fn release(&self, id: Id) {
        self.workers().iter().for_each(|worker| worker.release(id));
    }

    pub(super) fn has_workers(&self) -> bool {
        !self.state.lock().workers.is_empty()
    }

    /// Checks that each worker keeps to its limits. Returns the tenant's processor time since the
    /// last check. `time_to_fill` is how soon the host's free memory could run out.
    pub(super) fn check(&self, elapsed: Duration, time_to_fill: Duration) -> Duration {
        let idle_timeout = self.launcher.idle_timeout;
        let used = self
            .workers()
            .iter()
            .map(|worker| worker.check(elapsed, idle_timeout, time_to_fill))
            .sum();

        self.tenant.meter.add_measured_cpu(used);
        used + std::mem::take(&mut self.state.lock().final_cpu)
    }

    pub(super) fn add_status(&self, status: &mut TenantStatus) {
        let state = self.state.lock();
        status.workers = WorkerStatus {
            failures: state.failures.clone().into_iter().collect(),
            last_failure: state.last_failure,
            waits_for: status.workers.waits_for,
            shortage_cause: status.workers.shortage_cause.take(),
            ..WorkerStatus::default()
        };

        for worker in &state.workers {
            let state = worker.state.lock();
            let computing = state.calls.len().saturating_sub(state.in_host_call);
            status.running += computing.min(worker.max_running);
            status.waiting += computing.saturating_sub(worker.max_running);
            status.workers.processes.extend(worker.pid.map(|pid| pid.0));
            status.workers.memory += state.memory.total();
        }
    }

    pub(super) fn workers(&self) -> Vec<Arc<Worker>> {
        self.state.lock().workers.clone()
    }
}

impl Contender for TenantWorkers {
    fn id(&self) -> usize {
        self.tenant.id
    }

    fn weight(&self) -> u32 {
        self.tenant.limits().weight
    }

    fn demand(&self) -> usize {
        let demand =
            |worker: &Arc<Worker>| Some(worker.pid?.runnable_threads().min(worker.max_running));
        self.workers().iter().filter_map(demand).sum()
    }

    fn set_paused(&self, is_paused: bool) {
        self.workers().iter().for_each(|worker| worker.set_paused(is_paused));
    }
}

/// Forgets a worker when its task ends, also if the sandbox shuts down.
struct WorkerGuard {
    tenant: Arc<TenantWorkers>,
    worker: Arc<Worker>,
}

impl Drop for WorkerGuard {
    fn drop(&mut self) {
        self.worker.end(None);
        self.tenant.state.lock().workers.retain(|other| !Arc::ptr_eq(other, &self.worker));
        self.worker.abandon_tasks();
    }
}
