//! The host's records about one worker: its objects, its calls and its usage.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_contract::ports::{ChildSpan, Outbox, ParentSpan, Statement};
use pumphouse_net::Connector;
use pumphouse_protocol::{Answer, Id, LoadError};
use tokio::sync::{Notify, OwnedSemaphorePermit, SetOnce, mpsc, oneshot};
use tokio_util::task::AbortOnDropHandle;

use super::socket::{MAX_LINGER, Sockets};
use super::watchdog::Watchdog;
use crate::identity::TokenQueue;
use crate::os::ProcessId;
use crate::schedule::ComputingCalls;
use crate::tcp::InstanceConnections;
use crate::tenant::CallLog;

/// How long a worker without instances waits for another message.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The timeout for a worker that expects no message: it has only checked deployments, has no
/// objects left, or is retired.
const SHORT_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for a retired worker that still has instances. It leaves time for their last calls,
/// in which they finish their background work. Those start within a second.
const RETIRED_IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a worker's sockets are measured. Each costs a system call.
const SOCKET_INTERVAL: Duration = Duration::from_millis(400);

/// The result of creating an object, once the worker has sent it.
pub(super) type Creation = Arc<SetOnce<Result<(), LoadError>>>;

pub(super) struct WorkerState {
    pub(super) objects: HashMap<Id, ObjectEntry>,
    /// The calls whose callers still wait.
    pub(super) calls: HashMap<Id, OpenCall>,
    pub(super) watchdog: Watchdog,
    pub(super) last_used: Instant,
    /// Whether the worker has had a call other than a check of a version.
    pub(super) was_called: bool,
    /// A retired worker gets no new work.
    pub(super) is_retired: bool,
    /// Whether its tenant was released, so that no further work is on its way to the worker.
    pub(super) is_released: bool,
    pub(super) paused_since: Option<Instant>,
    /// How the worker ended. Once this is set, its process id may belong to another process, so
    /// don't signal or measure it.
    pub(super) end: Option<End>,
    /// The number of its calls that need no processor now.
    pub(super) in_host_call: usize,
    /// The processor time that the host has spent on this worker's events and requests, since the
    /// last check.
    pub(super) host_cpu: Duration,
    cpu: Duration,
    pub(super) memory: MemoryUsage,
    /// When the process's memory was last read, and its total processor time at that moment.
    memory_read_at: (Instant, Duration),
    pub(super) sockets: Sockets,
    sockets_read_at: Instant,
}

/// The host's side of a running call. The worker's events for the call can reach only these fields.
pub(super) struct OpenCall {
    pub(super) answer: oneshot::Sender<Option<Box<Answer>>>,
    pub(super) log: Arc<CallLog>,
    /// The outboxes, which collect the messages that the call publishes. Each incoming message has
    /// one. Empty without `grants.publish`.
    pub(super) outboxes: Vec<Arc<dyn Outbox>>,
    /// `None` if traces are off.
    pub(super) span: Option<Arc<dyn ParentSpan>>,
    /// Takes the call's SQL statements, each with the id of its request. `None` without a
    /// transaction.
    pub(super) queries: Option<mpsc::Sender<(Id, Statement)>>,
    pub(super) memory_requests: Arc<MemoryRequests>,
    pub(super) spans: HashMap<Id, Box<dyn ChildSpan>>,
    /// `None` without `grants.tcp`.
    pub(super) tcp: Option<TcpAccess>,
}

/// What a call needs to open TCP connections.
#[derive(Clone)]
pub(super) struct TcpAccess {
    pub(super) instance: Arc<InstanceConnections>,
    pub(super) connector: Arc<Connector>,
    /// The call's time limit.
    pub(super) deadline: Duration,
}

pub(super) struct MemoryRequest {
    pub(super) id: Id,
    pub(super) bytes: u64,
    /// Held until the reply is written.
    pub(super) permit: OwnedSemaphorePermit,
}

/// Holds a call's latest request for memory. A channel would cost every call a large allocation.
#[derive(Default)]
pub(super) struct MemoryRequests {
    latest: Mutex<Option<MemoryRequest>>,
    arrived: Notify,
}

impl MemoryRequests {
    pub(super) fn replace(&self, request: MemoryRequest) {
        *self.latest.lock() = Some(request);
        self.arrived.notify_one();
    }

    pub(super) async fn next(&self) -> MemoryRequest {
        loop {
            self.arrived.notified().await;
            if let Some(request) = self.latest.lock().take() {
                return request;
            }
        }
    }
}

/// The memory of a worker's process and of its sockets' buffers, in bytes.
#[derive(Clone, Copy, Default)]
pub(super) struct MemoryUsage {
    process: u64,
    pub(super) sockets: u64,
}

impl MemoryUsage {
    pub(super) fn total(self) -> u64 {
        self.process + self.sockets
    }
}

/// How a worker ended.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct End {
    /// `None` if the host no longer needed it.
    pub(super) failure: Option<WorkerFailure>,
    /// The number of calls and creations of objects that it was working on.
    pub(super) tasks: usize,
}

/// A component, a version or an instance in a worker.
#[derive(Default)]
pub(super) struct ObjectEntry {
    /// How much memory it may need, in bytes.
    pub(super) memory: u64,
    /// The result of creating the object. `None` for an instance, which its first call creates.
    pub(super) creation: Option<Creation>,
    /// Whether it is an instance that needs its worker for a last call.
    pub(super) awaits_last_call: bool,
    /// Opens a version's connections. `None` for other objects.
    pub(super) connector: Option<Arc<Connector>>,
    /// Takes the worker's reports of how many of a version's calls are computing.
    pub(super) computing: Option<Arc<ComputingCalls>>,
    /// Gets the tokens of a version's service account.
    pub(super) tokens: Option<TokenQueue>,
    /// The task that sends a version's new cloud credentials to the worker.
    pub(super) _identity_updates: Option<AbortOnDropHandle<()>>,
}

impl ObjectEntry {
    pub(super) fn set_computing(&self, calls: usize) {
        if let Some(computing) = &self.computing {
            computing.set(calls);
        }
    }

    pub(super) fn is_instance(&self) -> bool {
        self.creation.is_none()
    }

    pub(super) fn is_component(&self) -> bool {
        self.creation.is_some() && self.connector.is_none()
    }
}

impl WorkerState {
    pub(super) fn new() -> Self {
        Self {
            objects: HashMap::new(),
            calls: HashMap::new(),
            watchdog: Watchdog::default(),
            last_used: Instant::now(),
            was_called: false,
            is_retired: false,
            is_released: false,
            paused_since: None,
            end: None,
            in_host_call: 0,
            host_cpu: Duration::ZERO,
            cpu: Duration::ZERO,
            memory: MemoryUsage::default(),
            memory_read_at: (Instant::now(), Duration::ZERO),
            sockets: Sockets::default(),
            sockets_read_at: Instant::now(),
        }
    }

    pub(super) fn add_object(&mut self, id: Id, object: ObjectEntry) {
        self.watchdog.allow_memory(object.memory);
        self.objects.insert(id, object);
    }

    /// Forgets an object whose creation has failed, so that it can be created again. Does nothing
    /// if another caller has already begun a new attempt.
    pub(super) fn forget_creation(&mut self, id: Id, failed: &Creation) {
        let current = self.objects.get(&id).and_then(|object| object.creation.as_ref());
        if current.is_some_and(|current| Arc::ptr_eq(current, failed))
            && let Some(object) = self.objects.remove(&id)
        {
            self.watchdog.release_memory(object.memory);
        }
    }

    /// Records why the worker has ended, unless a reason was recorded before.
    pub(super) fn record_end(&mut self, failure: Option<WorkerFailure>) {
        self.end.get_or_insert(End { failure, tasks: self.watchdog.tasks() });
    }

    /// Returns the process's processor time since the previous call of this function.
    pub(super) fn take_cpu(&mut self, pid: Option<ProcessId>) -> Duration {
        let before = self.cpu;
        self.cpu = pid.and_then(ProcessId::cpu_time).unwrap_or(before);
        self.cpu.saturating_sub(before)
    }

    /// Returns the process's memory in bytes. Measures it again only if `interval` has passed, and
    /// the process has run since the last measurement. Fails if its main thread has ended.
    pub(super) fn read_memory(
        &mut self,
        pid: Option<ProcessId>,
        interval: Duration,
    ) -> Result<u64, WorkerFailure> {
        let (time, cpu) = self.memory_read_at;
        if let Some(pid) = pid
            && cpu != self.cpu
            && time.elapsed() >= interval
        {
            self.memory_read_at = (Instant::now(), self.cpu);
            match pid.memory() {
                Some(memory) => self.memory.process = memory,
                None if pid.is_zombie() => return Err(WorkerFailure::Killed),
                None => {}
            }
        }
        Ok(self.memory.process)
    }

    pub(super) fn measure_sockets(&mut self) {
        if self.sockets_read_at.elapsed() >= SOCKET_INTERVAL {
            self.sockets_read_at = Instant::now();
            self.memory.sockets = self.sockets.measure();
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.watchdog.tasks() > 0
            || self.last_used.elapsed() < SHORT_IDLE_TIMEOUT
            // A worker stays while its closed sockets are still sending, but only for a limited
            // time after its last use. Otherwise a retired worker could stay for hours, by closing
            // one socket after another.
|| (self.sockets.has_lingering() && self.last_used.elapsed() < MAX_LINGER)
    }

    pub(super) fn is_idle(&self, idle_timeout: Duration) -> bool {
        let idle = self.last_used.elapsed();
        let is_empty = || self.objects.is_empty() && self.watchdog.tasks() == 0;
        let is_sending = || self.sockets.has_lingering() || self.sockets.is_sending();
        if self.is_released && is_empty() && !is_sending() {
            return true;
        }
        if self.is_busy() {
            return false;
        }

        let has_instances = || self.objects.values().any(ObjectEntry::is_instance);
        if self.is_retired && has_instances() {
            return idle >= RETIRED_IDLE_TIMEOUT;
        }
        let expects_messages = self.was_called && !self.is_retired && !self.objects.is_empty();
        !expects_messages || (idle >= idle_timeout.min(IDLE_TIMEOUT) && !has_instances())
    }
}

impl std::fmt::Display for End {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.failure {
            Some(failure) => write!(f, "the tenant's worker {failure}"),
            None => f.write_str("the sandbox has shut down the tenant's worker"),
        }
    }
}
