//! Components, versions, instances and calls that live in a worker.
//!
//! The host decides how long each exists, so its limits hold for all workers together. A worker gets
//! a component or a version with the first call that needs it. That also restores a replaced worker.

use std::collections::HashMap;
use std::convert::Infallible;
use std::fs::File;
use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant};

use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_contract::ports::{AwsKeys, Queryable, Statement};
use pumphouse_contract::{CallReport, Fault, FaultKind};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::task::AbortOnDropHandle;

use super::connection::Frame;
use super::tenant::TenantWorkers;
use super::watchdog::{Budget, MIB};
use super::worker::{ObjectEntry, OpenCall, Worker};
use crate::engine::Profile;
use crate::executor::{Artifact, FinishedCall, GuestCall, LoadError, Purpose, warn_about_noexec};
use crate::guest::Services;
use crate::os;
use crate::protocol::{Answer, CallData, Command, Id, Object, Reply, VersionData};
use crate::settings::HandlerSpec;
use crate::util::{monotonic_time, read_whole};

// The memory that the watchdog allows in addition to `limits.memory`.
/// For an instance's stack, tables and handles, and for its requests.
const INSTANCE_OVERHEAD: u64 = 8 * MIB;
/// For the copies of a call's outgoing messages, statements and rows.
const EFFECTS_OVERHEAD: u64 = 64 * MIB;
/// For the pages that the engine keeps ready for a component's next instances.
const COMPONENT_OVERHEAD: u64 = 4 * MIB;
/// How many times larger than its encoding a version or a message may be in a worker.
const EXPANSION: u64 = 16;

/// The processor time that it allows in addition to a call's limit.
const CPU_OVERHEAD: Duration = Duration::from_millis(50);

static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A worker can't guess an id, and learns nothing about other tenants from it.
fn new_id() -> Id {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    HASHER.hash_one(COUNT.fetch_add(1, Relaxed))
}

/// Dropping this drops an object in all of its tenant's workers.
struct ObjectHandle {
    id: Id,
    workers: Arc<TenantWorkers>,
}

impl ObjectHandle {
    fn new(workers: &Arc<TenantWorkers>) -> Self {
        Self { id: new_id(), workers: workers.clone() }
    }
}

impl Drop for ObjectHandle {
    fn drop(&mut self) {
        self.workers.release(self.id);
    }
}

/// Empty until the version's first call.
#[derive(Default)]
pub(crate) struct RemoteVersion(OnceLock<ObjectHandle>);

pub(crate) struct RemoteInstance(ObjectHandle);

/// A compiled component. The host holds its file, but never maps it.
pub(crate) struct RemoteCode {
    handle: ObjectHandle,
    artifact: Arc<File>,
    profile: Profile,
    max_memory: u64,
}

/// Returns a read-only file that a worker can map as code.
fn open_for_worker(artifact: Artifact) -> io::Result<File> {
    let file = match artifact {
        Artifact::File(file) if os::is_executable(&file) => Ok(file),
        Artifact::File(file) => {
            warn_about_noexec();
            read_whole(&file).and_then(|bytes| os::memory_file(&bytes))
        }
        Artifact::Bytes(bytes) => os::memory_file(&bytes),
    };
    os::reopen_read_only(&file?)
}

impl RemoteCode {
    /// Blocks.
    pub(crate) fn new(
        workers: Arc<TenantWorkers>,
        artifact: Artifact,
        profile: Profile,
        max_memory: u64,
    ) -> Result<Self, LoadError> {
        let file = open_for_worker(artifact);
        let artifact = Arc::new(file.map_err(|error| LoadError::Host(error.to_string()))?);
        Ok(Self { handle: ObjectHandle::new(&workers), artifact, profile, max_memory })
    }

    pub(crate) fn with_memory_limit(&self, max_memory: u64) -> Self {
        let handle = ObjectHandle::new(&self.handle.workers);
        Self { handle, artifact: self.artifact.clone(), profile: self.profile, max_memory }
    }

    /// Lets the tenant's worker load and link the component.
    pub(crate) async fn load_in_worker(self) -> Result<Self, LoadError> {
        let worker = self.handle.workers.main_worker().await;
        let worker = worker.map_err(|error| LoadError::Host(error.into()))?;
        worker.create(self.handle.id, || self.describe()).await?;
        Ok(self)
    }

    /// Prepares the tenant's worker, so that a call doesn't wait for it with an open transaction.
    pub(crate) async fn warm_up(
        &self,
        version: &RemoteVersion,
        services: &Services,
    ) -> Result<(), Fault> {
        let worker = self.handle.workers.main_worker().await.map_err(host_fault)?;
        self.create_objects(&worker, version, services).await.map(drop)
    }

    /// Runs a call. Returns its instance if that can be reused. Dropping the future cancels the call.
    pub(crate) async fn run(
        &self,
        version: &RemoteVersion,
        call: GuestCall<'_>,
        reused: Option<RemoteInstance>,
        waited: Duration,
    ) -> (FinishedCall, Option<RemoteInstance>) {
        let created = Instant::now() - waited;
        match self.try_run(version, &call, reused, created).await {
            Ok((answer, instance)) => {
                let elapsed = created.elapsed();
                let (waited, is_late) = (answer.waited.min(elapsed), answer.is_late);
                let mut report = answer.into_report(elapsed);
                report.output.retain(|_| call.services.spec.grants.logging);
                (FinishedCall { report, waited, is_late }, instance)
            }
            Err(fault) => {
                (FinishedCall { report: CallReport::fault(fault), waited, is_late: true }, None)
            }
        }
    }

    async fn try_run(
        &self,
        version: &RemoteVersion,
        call: &GuestCall<'_>,
        reused: Option<RemoteInstance>,
        created: Instant,
    ) -> Result<(Box<Answer>, Option<RemoteInstance>), Fault> {
        let workers = &self.handle.workers;
        let message = HASHER.hash_one((&call.services.spec.name, &call.invocation.message.id));
        let assignment = workers.assign(message).await.map_err(host_fault)?;
        let worker = &assignment.worker;
        let version = self.create_objects(worker, version, call.services).await?;
        let instance = self.choose_instance(worker, call, reused);

        let data = CallData {
            component: self.handle.id,
            version,
            instance: instance.as_ref().map(|instance| instance.0.id),
            purpose: call.purpose,
            invocation: call.invocation.into(),
            logs_requests: call.log.logs_requests(),
            sent_at: monotonic_time(),
            waited: created.elapsed(),
        };
        let Some(answer) = exchange(worker, call, data).await? else {
            return Err(workers.blame(message, &assignment));
        };

        workers.clear_suspect(message);
        if !answer.keeps_instance || assignment.is_separate {
            return Ok((answer, None));
        }
        Ok((answer, instance))
    }

    /// Returns the version's id.
    async fn create_objects(
        &self,
        worker: &Arc<Worker>,
        version: &RemoteVersion,
        services: &Services,
    ) -> Result<Id, Fault> {
        let id = version.0.get_or_init(|| ObjectHandle::new(&self.handle.workers)).id;
        let result = async {
            worker.create(self.handle.id, || self.describe()).await?;
            worker.create(id, || self.describe_version(worker, id, services)).await
        };

        result.await.map(|()| id).map_err(|error| {
            // Another worker has loaded this component, so the next one may succeed.
            worker.end(Some(WorkerFailure::Crashed));
            let (LoadError::Rejected(reason)
            | LoadError::Incompatible(reason)
            | LoadError::Host(reason)) = error;
            host_fault(format!("the handler could not be loaded again: {reason}"))
        })
    }

    fn describe(&self) -> io::Result<(Frame, ObjectEntry)> {
        let component = Object::Component { profile: self.profile, max_memory: self.max_memory };
        let frame = Frame::new(&Command::Create(self.handle.id, component));
        let memory = COMPONENT_OVERHEAD + self.artifact.metadata()?.len();
        Ok((
            frame.with_file(self.artifact.clone()),
            ObjectEntry { memory, ..ObjectEntry::default() },
        ))
    }

    fn describe_version(
        &self,
        worker: &Arc<Worker>,
        id: Id,
        services: &Services,
    ) -> io::Result<(Frame, ObjectEntry)> {
        let launcher = &self.handle.workers.launcher;
        let (bundle, archive) = services.bundle.export()?.unzip();
        let (role, _key_updates) = services
            .role
            .as_ref()
            .map(|role| {
                let mut keys = role.subscribe();
                let current = (role.endpoint.token().to_owned(), keys.borrow_and_update().clone());
                let updates = launcher.runtime.spawn(forward_keys(worker.clone(), id, keys));
                (current, AbortOnDropHandle::new(updates))
            })
            .unzip();

        let data = VersionData {
            spec: HandlerSpec::clone(&services.spec).into(),
            digest: services.digest.to_string(),
            bundle,
            roots: if services.http.needs_roots() {
                launcher.http_clients.roots()
            } else {
                Vec::new()
            },
            role,
        };
        let mut frame = Frame::new(&Command::Create(id, Object::Version(Box::new(data))));
        if let Some(archive) = archive {
            frame = frame.with_file(Arc::new(archive));
        }

        let (memory, http) = (frame.size() * EXPANSION, Some(services.http.clone()));
        let computing = Some(services.computing.clone());
        Ok((frame, ObjectEntry { memory, creation: None, http, computing, _key_updates }))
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
            reused.filter(|instance| worker.state.lock().objects.contains_key(&instance.0.id));
        reused.or_else(|| {
            let handle = ObjectHandle::new(&self.handle.workers);
            let memory = self.max_memory + INSTANCE_OVERHEAD;
            worker
                .state
                .lock()
                .add_object(handle.id, ObjectEntry { memory, ..ObjectEntry::default() });
            Some(RemoteInstance(handle))
        })
    }
}

/// Sends a call, and runs its statements until it ends. Returns `None` if the worker ends first.
async fn exchange(
    worker: &Worker,
    call: &GuestCall<'_>,
    data: CallData,
) -> Result<Option<Box<Answer>>, Fault> {
    let id = new_id();
    let effects = call.invocation.effects.clone();
    let (answer, answered) = oneshot::channel();
    let (queries, statements) = match effects.transaction.clone() {
        Some(transaction) => {
            let (sender, receiver) = mpsc::channel(1);
            (Some(sender), Some((transaction, receiver)))
        }
        None => (None, None),
    };

    let open = OpenCall { answer, log: call.log.clone(), effects, queries, spans: HashMap::new() };
    let frame = Frame::new(&Command::Call(id, Box::new(data)));
    if !worker.start_call(id, open, budget(call), frame) {
        return Err(host_fault(worker.how_it_ended().unwrap_or_default().to_string()));
    }
    let _cancel_on_drop = CancelGuard(worker, id);

    // The statements run in this future, so that none is left when the caller commits.
    tokio::select! {
        biased;
        answer = answered => match answer {
            Ok(Some(answer)) => Ok(Some(answer)),
            Ok(None) => Err(host_fault("the sandbox failed during the call; please report this")),
            Err(_) => Ok(None),
        },
        never = run_statements(worker, statements) => match never {},
    }
}

async fn run_statements(
    worker: &Worker,
    input: Option<(Arc<dyn Queryable>, mpsc::Receiver<(Id, Statement)>)>,
) -> Infallible {
    let Some((transaction, mut statements)) = input else { return pending().await };
    while let Some((request, statement)) = statements.recv().await {
        let query = async {
            let result = transaction.query(statement).await;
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

fn budget(GuestCall { purpose, services, invocation, .. }: &GuestCall<'_>) -> Budget {
    let limits = &services.spec.limits;
    // A response can need half of the limit again, and its buffer grows by doubling.
    let mut memory = limits.memory + invocation.message.footprint() as u64 * EXPANSION;
    if *purpose != Purpose::HandleAndKeep {
        memory += limits.memory + INSTANCE_OVERHEAD;
    }
    if invocation.effects.outbox.is_some() || invocation.effects.transaction.is_some() {
        memory += EFFECTS_OVERHEAD;
    }

    let cpu = limits.cpu.unwrap_or(limits.deadline) + CPU_OVERHEAD;
    Budget { time: limits.deadline, cpu, memory }
}

async fn forward_keys(worker: Arc<Worker>, version: Id, mut keys: watch::Receiver<Vec<AwsKeys>>) {
    while keys.changed().await.is_ok() {
        let frame = Frame::new(&Command::SetKeys(version, keys.borrow_and_update().clone()));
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

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_worker_gets_its_code_read_only() {
        for artifact in [Artifact::File(tempfile::tempfile().unwrap()), Artifact::Bytes(vec![0])] {
            assert!(rustix::io::write(open_for_worker(artifact).unwrap(), b"x").is_err());
        }
    }
}
