//! Components, versions, instances and calls that live in a worker.
//!
//! The host decides how long each exists, so its limits hold for all workers together. A worker gets
//! a component or a version with the first call that needs it. That also restores a replaced worker.

use std::collections::HashMap;
use std::convert::Infallible;
use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_contract::ports::{CallMemory as _, Invocation, Queryable, Statement};
use pumphouse_contract::{CallReport, Fault, FaultKind, Outcome};
use pumphouse_net::Connector;
use pumphouse_protocol::bundle::MAX_INDEX_BYTES;
use pumphouse_protocol::common::monotonic_time;
use pumphouse_protocol::{
    Answer, CallData, Command, Id, IdentityData, LoadError, Object, Profile, Purpose, Reply,
    VersionData, VersionSpec,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::AbortOnDropHandle;

use super::checks::check_answer;
use super::connection::Frame;
use super::state::{MemoryRequest, MemoryRequests, ObjectEntry, OpenCall, TcpAccess};
use super::tenant::TenantWorkers;
use super::watchdog::{MIB, TaskLimits};
use super::worker::Worker;
use crate::abort::AbortSignal;
use crate::budget::{CallBuffer, InstanceReservation, UnnamedFile};
use crate::identity::Identity;
use crate::schedule::ComputingCalls;
use crate::tcp::{InstanceConnections, VersionConnections};
use crate::tenant::CallLog;

// The memory that the watchdog allows in addition to `limits.memory`.
/// For an instance's stack, tables and handles, and for its requests.
const INSTANCE_OVERHEAD: u64 = 8 * MIB;
/// For the copies of a call's outgoing messages, statements and rows.
const EFFECTS_OVERHEAD: u64 = 64 * MIB;
/// For the pages that the engine keeps ready for a component's next instances.
const COMPONENT_OVERHEAD: u64 = 4 * MIB;
/// For masking the tokens of a Google service account.
const TOKENS_OVERHEAD: u64 = 8 * MIB;
/// How many times larger than its encoding a version or a message may be in a worker.
const EXPANSION: u64 = 16;

/// The processor time that it allows in addition to a call's limit.
const CPU_OVERHEAD: Duration = Duration::from_millis(50);

pub(crate) const WAS_RESET: &str = "its tenant was just reset or erased";

static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A worker can't guess an id, and learns nothing about other tenants from it.
fn new_id() -> Id {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    HASHER.hash_one(COUNT.fetch_add(1, Relaxed))
}

/// Dropping this drops an object in all of its tenant's workers.
pub(crate) struct ObjectHandle {
    id: Id,
    workers: Arc<TenantWorkers>,
}

impl ObjectHandle {
    pub(crate) fn new(workers: &Arc<TenantWorkers>) -> Self {
        Self { id: new_id(), workers: workers.clone() }
    }
}

impl Drop for ObjectHandle {
    fn drop(&mut self) {
        self.workers.release(self.id);
    }
}

/// What a worker gets for a version, and what the supervisor needs for its requests.
pub(crate) struct RemoteVersion {
    pub(crate) handle: ObjectHandle,
    pub(crate) spec: VersionSpec,
    pub(crate) digest: Arc<str>,
    /// Its bundled files, as the compiler has listed them.
    pub(crate) bundle: Option<Arc<UnnamedFile>>,
    /// The trusted certificate authorities.
    pub(crate) roots: Vec<Bytes>,
    pub(crate) identity: Option<Arc<Identity>>,
    pub(crate) connector: Arc<Connector>,
    /// `None` without `grants.tcp`.
    pub(crate) tcp: Option<VersionConnections>,
    pub(crate) computing: Arc<ComputingCalls>,
}

/// The input of one call.
pub(crate) struct GuestCall<'a> {
    pub(crate) purpose: Purpose,
    pub(crate) version: &'a RemoteVersion,
    pub(crate) invocation: &'a Invocation,
    pub(crate) log: Arc<CallLog>,
    /// Ends the call early, if its tenant lacks memory or connections.
    pub(crate) abort: AbortSignal,
}

/// The result of one call.
pub(crate) struct FinishedCall {
    pub(crate) report: CallReport,
    /// Whether it waited so long that its tenant was throttled.
    pub(crate) is_late: bool,
}

pub(crate) struct RemoteInstance {
    handle: ObjectHandle,
    tcp: Option<Arc<InstanceConnections>>,
}

/// A compiled component. The host holds its file, but never maps it.
pub(crate) struct RemoteCode {
    handle: ObjectHandle,
    artifact: Arc<UnnamedFile>,
    /// See [`TenantWorkers::generation`].
    generation: u64,
    profile: Profile,
    max_memory: u64,
}

impl RemoteCode {
    /// Blocks.
    pub(crate) fn new(
        workers: Arc<TenantWorkers>,
        mut artifact: UnnamedFile,
        generation: u64,
        profile: Profile,
        max_memory: u64,
    ) -> io::Result<Self> {
        artifact.make_executable()?;
        let artifact = Arc::new(artifact.into_read_only()?);
        Ok(Self { handle: ObjectHandle::new(&workers), artifact, generation, profile, max_memory })
    }

    pub(crate) fn with_memory_limit(&self, max_memory: u64) -> Self {
        let handle = ObjectHandle::new(&self.handle.workers);
        Self { handle, artifact: self.artifact.clone(), max_memory, ..*self }
    }

    /// Whether the tenant was reset since this was compiled. Ask after choosing a worker: if the
    /// reset comes later, it ends that worker.
    pub(crate) fn is_outdated(&self) -> bool {
        self.generation != self.handle.workers.generation()
    }

    /// Lets the tenant's worker load and link the component.
    pub(crate) async fn load_in_worker(self) -> Result<Self, LoadError> {
        let worker = self.handle.workers.main_worker().await;
        let worker = worker.map_err(|error| LoadError::Host(error.into()))?;
        if self.is_outdated() {
            return Err(LoadError::Host(WAS_RESET.to_owned()));
        }
        worker.create(self.handle.id, || self.describe()).await?;
        Ok(self)
    }

    /// Prepares the tenant's worker, so that a call doesn't wait for it with an open transaction.
    pub(crate) async fn warm_up(&self, version: &RemoteVersion) -> Result<(), Fault> {
        let worker = self.handle.workers.main_worker().await.map_err(host_fault)?;
        self.create_objects(&worker, version).await.map(drop)
    }

    /// Runs a call. Returns its instance if that can be reused. Dropping the future cancels the call.
    pub(crate) async fn run(
        &self,
        call: GuestCall<'_>,
        reused: Option<RemoteInstance>,
        memory: Option<&mut InstanceReservation>,
        waited: Duration,
    ) -> (FinishedCall, Option<RemoteInstance>) {
        let created = Instant::now() - waited;
        match self.try_run(&call, reused, memory, created).await {
            Ok((answer, instance)) => {
                let elapsed = created.elapsed();
                let is_late = answer.is_late;
                let mut report = check_answer(*answer, elapsed);
                if !call.version.spec.grants.logging {
                    report.output.clear();
                }
                (FinishedCall { report, is_late }, instance)
            }
            Err(fault) => {
                // Also if the worker was killed before it could obey.
                let reason = call.abort.reason();
                let fault = reason.map_or(fault, |it| Fault::new(FaultKind::Starved, it));
                let was_aborted = reason.is_some();
                let report = CallReport { waited, was_aborted, ..CallReport::fault(fault) };
                (FinishedCall { report, is_late: true }, None)
            }
        }
    }

    async fn try_run(
        &self,
        call: &GuestCall<'_>,
        reused: Option<RemoteInstance>,
        memory: Option<&mut InstanceReservation>,
        created: Instant,
    ) -> Result<(Box<Answer>, Option<RemoteInstance>), Fault> {
        let workers = &self.handle.workers;
        let message = HASHER.hash_one((&call.version.spec.name, &call.invocation.message.id));
        let assignment = workers.assign(message).await.map_err(host_fault)?;
        let worker = &assignment.worker;
        let version = self.create_objects(worker, call.version).await?;
        let instance = self.choose_instance(worker, call, reused);
        let tcp = match &instance {
            Some(instance) => instance.tcp.clone(),
            None => call.add_tcp_instance(),
        };

        let data = CallData {
            component: self.handle.id,
            version,
            instance: instance.as_ref().map(|instance| instance.handle.id),
            purpose: call.purpose,
            invocation: call.invocation.into(),
            logs_requests: call.log.logs_requests(),
            memory_allowance: memory.as_ref().map_or(0, |memory| memory.allowance),
            sent_at: monotonic_time(),
            waited: created.elapsed(),
        };
        let Some(mut answer) = exchange(worker, call, data, tcp.clone(), memory).await? else {
            return Err(workers.blame(message, &assignment));
        };
        if let Some(tcp) = tcp {
            tcp.end_call(matches!(answer.result, Ok(Outcome::Ack)));
            // The worker checks this too, but doesn't know if its answer came too late.
            let is_ack_or_reject = matches!(answer.result, Ok(Outcome::Ack | Outcome::Reject(_)));
            if !is_ack_or_reject && tcp.has_connected() {
                answer.keeps_instance = false;
            }
        }

        workers.forget_interruption(message);
        if !answer.keeps_instance || assignment.is_separate || call.abort.is_aborted() {
            return Ok((answer, None));
        }
        Ok((answer, instance))
    }

    /// Returns the version's id.
    async fn create_objects(
        &self,
        worker: &Arc<Worker>,
        version: &RemoteVersion,
    ) -> Result<Id, Fault> {
        if self.is_outdated() {
            return Err(host_fault(WAS_RESET));
        }

        let id = version.handle.id;
        let result = async {
            worker.create(self.handle.id, || self.describe()).await?;
            worker.create(id, || version.describe(worker)).await
        };

        result.await.map(|()| id).map_err(|error| {
            // Another worker has loaded this component, so the next one may succeed.
            worker.end(Some(WorkerFailure::Crashed));
            let (LoadError::Rejected(reason)
            | LoadError::Incompatible(reason)
            | LoadError::Host(reason)
            | LoadError::NoFile(reason)) = error;
            host_fault(format!("the handler could not be loaded again: {reason}"))
        })
    }

    fn describe(&self) -> (Frame, ObjectEntry) {
        let component = Object::Component { profile: self.profile, max_memory: self.max_memory };
        let frame = Frame::new(&Command::Create(self.handle.id, component));
        let memory = COMPONENT_OVERHEAD + self.artifact.size();
        (frame.with_file(self.artifact.clone()), ObjectEntry { memory, ..ObjectEntry::default() })
    }

    /// Returns `None` if the instance won't outlive the call.
    fn choose_instance(
        &self,
        worker: &Worker,
        call: &GuestCall<'_>,
        reused: Option<RemoteInstance>,
    ) -> Option<RemoteInstance> {
        worker.state.lock().was_called |= call.purpose != Purpose::CheckStart;
        if call.purpose != Purpose::HandleAndKeep {
            return None;
        }

        // The idle instance may have belonged to an earlier worker.
        let reused =
            reused.filter(|instance| worker.state.lock().objects.contains_key(&instance.handle.id));
        // Or its connections may be closed, and many clients never reconnect.
        let is_retry = call.invocation.count.deliveries() > 1;
        let reused = reused
            .filter(|it| it.tcp.as_ref().is_none_or(|tcp| tcp.try_reuse(is_retry, &call.abort)));
        reused.or_else(|| {
            let handle = ObjectHandle::new(&self.handle.workers);
            let memory = self.max_memory + INSTANCE_OVERHEAD;
            worker
                .state
                .lock()
                .add_object(handle.id, ObjectEntry { memory, ..ObjectEntry::default() });
            Some(RemoteInstance { handle, tcp: call.add_tcp_instance() })
        })
    }
}

impl GuestCall<'_> {
    fn add_tcp_instance(&self) -> Option<Arc<InstanceConnections>> {
        self.version.tcp.as_ref().map(|tcp| tcp.add_instance(&self.abort))
    }
}

impl RemoteVersion {
    fn describe(&self, worker: &Arc<Worker>) -> (Frame, ObjectEntry) {
        let ObjectHandle { id, workers } = &self.handle;
        let mut data = VersionData {
            spec: self.spec.clone(),
            digest: self.digest.to_string(),
            has_bundle: self.bundle.is_some(),
            roots: self.roots.clone(),
            identity: None,
        };
        let mut entry = ObjectEntry {
            connector: Some(self.connector.clone()),
            computing: Some(self.computing.clone()),
            ..ObjectEntry::default()
        };

        if let Some(identity) = &self.identity {
            let mut updates = identity.data.subscribe();
            data.identity = Some(updates.borrow_and_update().clone());
            let forward = forward_identity(worker.clone(), *id, updates);
            entry._identity_updates =
                Some(AbortOnDropHandle::new(workers.launcher.runtime.spawn(forward)));
            entry.tokens = identity.tokens.clone();
        }

        let mut frame = Frame::new(&Command::Create(*id, Object::Version(Box::new(data))));
        entry.memory = frame.size() * EXPANSION;
        if let Some(bundle) = &self.bundle {
            entry.memory += bundle.size().min(MAX_INDEX_BYTES) * EXPANSION;
            frame = frame.with_file(bundle.clone());
        }
        if entry.tokens.is_some() {
            entry.memory += TOKENS_OVERHEAD;
        }
        (frame, entry)
    }
}

/// Sends a call, and runs its statements until it ends. Returns `None` if the worker ends first.
async fn exchange(
    worker: &Worker,
    call: &GuestCall<'_>,
    data: CallData,
    tcp: Option<Arc<InstanceConnections>>,
    memory: Option<&mut InstanceReservation>,
) -> Result<Option<Box<Answer>>, Fault> {
    let id = new_id();
    let effects = call.invocation.effects.clone();
    let (answer, mut answered) = oneshot::channel();
    let (queries, statements) = match effects.transaction.clone() {
        Some(transaction) => {
            let (sender, receiver) = mpsc::channel(1);
            (Some(sender), Some((transaction, receiver)))
        }
        None => (None, None),
    };

    let memory_requests = Arc::new(MemoryRequests::default());
    let open = OpenCall {
        answer,
        memory_requests: memory_requests.clone(),
        log: call.log.clone(),
        effects,
        queries,
        spans: HashMap::new(),
        tcp: tcp.map(|instance| TcpAccess {
            instance,
            connector: call.version.connector.clone(),
            deadline: call.version.spec.limits.deadline,
        }),
    };
    let frame = Frame::new(&Command::Call(id, Box::new(data)));
    if !worker.start_call(id, open, task_limits(call), frame) {
        return Err(host_fault(worker.how_it_ended().unwrap_or_default().to_string()));
    }
    let _cancel_on_drop = CancelGuard(worker, id);

    // The statements run in this future, so that none is left when the caller commits.
    let answer = tokio::select! {
        biased;
        answer = &mut answered => answer,
        _ = call.abort.wait() => {
            worker.abort_call(id);
            answered.await
        }
        never = run_statements(worker, statements, &call.abort) => match never {},
        never = grant_memory(worker, &memory_requests, memory) => match never {},
    };
    match answer {
        Ok(Some(answer)) => Ok(Some(answer)),
        Ok(None) => Err(host_fault("the sandbox failed during the call; please report this")),
        Err(_) => Ok(None),
    }
}

async fn grant_memory(
    worker: &Worker,
    requests: &MemoryRequests,
    memory: Option<&mut InstanceReservation>,
) -> Infallible {
    let Some(memory) = memory else { return pending().await };
    loop {
        let MemoryRequest { id, bytes, permit } = requests.next().await;
        // Boxed, so that this rare path doesn't enlarge every call's future.
        Box::pin(memory.grow_to(bytes)).await;

        let reply = Command::Reply(id, Reply::MemoryAllowance(memory.allowance));
        worker.send(Frame::new(&reply).holding(permit));
    }
}

async fn run_statements(
    worker: &Worker,
    input: Option<(Arc<dyn Queryable>, mpsc::Receiver<(Id, Statement)>)>,
    abort: &AbortSignal,
) -> Infallible {
    let Some((transaction, mut statements)) = input else { return pending().await };
    while let Some((request, statement)) = statements.recv().await {
        let memory = CallBuffer::new(&worker.tenant.budget, abort);
        let query = async {
            memory.add(statement.size());
            let result = transaction.query_counted(statement, memory.clone()).await;
            Frame::new(&Command::Reply(request, Reply::Rows(result, transaction.status())))
        };
        let frame = worker.charge(query).await;

        // A worker that doesn't read must not make the host collect results.
        let (permit, dequeued) = oneshot::channel::<Infallible>();
        worker.send(frame.holding(permit));
        let _ = dequeued.await;
    }
    pending().await
}

fn task_limits(GuestCall { purpose, version, invocation, .. }: &GuestCall<'_>) -> TaskLimits {
    let limits = &version.spec.limits;
    // A response can need half of the limit again, and its buffer grows by doubling.
    let mut memory = limits.memory + invocation.message.footprint() as u64 * EXPANSION;
    if *purpose != Purpose::HandleAndKeep {
        memory += limits.memory + INSTANCE_OVERHEAD;
    }
    if invocation.effects.outbox.is_some() || invocation.effects.transaction.is_some() {
        memory += EFFECTS_OVERHEAD;
    }

    let cpu = limits.cpu.unwrap_or(limits.deadline) + CPU_OVERHEAD;
    TaskLimits { time: limits.deadline, cpu, memory }
}

async fn forward_identity(
    worker: Arc<Worker>,
    version: Id,
    mut updates: watch::Receiver<IdentityData>,
) {
    while updates.changed().await.is_ok() {
        let frame = Frame::new(&Command::SetIdentity(version, updates.borrow_and_update().clone()));
        // Waits until `Worker::create` has queued the version itself.
        let _state = worker.state.lock();
        worker.send(frame);
    }
}

fn host_fault(detail: impl Into<String>) -> Fault {
    Fault::new(FaultKind::Host, detail)
}

struct CancelGuard<'a>(&'a Worker, Id);

impl Drop for CancelGuard<'_> {
    fn drop(&mut self) {
        self.0.cancel_call(self.1);
    }
}
