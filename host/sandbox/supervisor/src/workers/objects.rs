//! The host's handles for the components and versions that live in a worker.
//!
//! The host decides how long each object exists, so the host's limits hold for all workers
//! together. A worker gets an object with the first call that needs it. So a worker that replaces a
//! failed one needs no special setup.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_contract::{Fault, FaultKind};
use pumphouse_net::Connector;
use pumphouse_protocol::bundle::MAX_INDEX_BYTES;
use pumphouse_protocol::{
    Command, Id, IdentityData, LoadError, Object, Profile, VersionData, VersionSpec,
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::connection::Frame;
use super::state::ObjectEntry;
use super::tenant::TenantWorkers;
use super::watchdog::MIB;
use super::worker::Worker;
use crate::budget::UnnamedFile;
use crate::identity::Identity;
use crate::schedule::ComputingCalls;
use crate::tcp::VersionConnections;

// The host's watchdog kills a worker that uses more memory than it can need. The next three
// constants estimate that need, in addition to `limits.memory`.
/// For the pages that the engine keeps ready for a component's next instances.
const COMPONENT_OVERHEAD: u64 = 4 * MIB;
/// For the searcher that removes the tokens of a Google service account from logs.
const TOKENS_OVERHEAD: u64 = 8 * MIB;
/// A version or a message may need this many times its encoded size in a worker's memory.
pub(super) const EXPANSION: u64 = 16;

pub(crate) const WAS_RESET: &str = "its tenant was just reset or erased";

pub(super) static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Returns a random-looking id for an object or a call. A worker can't guess the next one, and
/// can't tell from its ids how busy other tenants are.
pub(super) fn new_id() -> Id {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    HASHER.hash_one(COUNT.fetch_add(1, Relaxed))
}

/// The id of an object. Dropping the handle drops the object in all of its tenant's workers.
pub(crate) struct ObjectHandle {
    pub(super) id: Id,
    pub(super) workers: Arc<TenantWorkers>,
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

/// A version of a handler: the data that a worker gets for it, and what the host needs to answer
/// the worker's requests for it.
pub(crate) struct RemoteVersion {
    pub(crate) handle: ObjectHandle,
    pub(crate) spec: VersionSpec,
    pub(crate) digest: Arc<str>,
    /// The files that came with the component, with the compiler's index of them.
    pub(crate) bundle: Option<Arc<UnnamedFile>>,
    /// The trusted certificate authorities.
    pub(crate) roots: Vec<Bytes>,
    pub(crate) identity: Option<Arc<Identity>>,
    pub(crate) connector: Arc<Connector>,
    /// `None` without `grants.tcp`.
    pub(crate) tcp: Option<VersionConnections>,
    pub(crate) computing: Arc<ComputingCalls>,
    /// Whether the component exports `last-call`, with which an instance finishes its background
    /// work before it ends.
    pub(crate) has_last_call: bool,
    pub(crate) has_middleware: bool,
    /// Cancels the last calls of this version's instances. That happens if the handler loses a
    /// grant that they could still use, or if a shutdown can't wait for them.
    pub(crate) cancel_last_calls: CancellationToken,
}

/// A compiled component. The host holds the file with its machine code, but only workers load it.
pub(crate) struct RemoteCode {
    pub(super) handle: ObjectHandle,
    artifact: Arc<UnnamedFile>,
    /// How often the tenant had been reset when this was compiled. See
    /// [`TenantWorkers::generation`].
    generation: u64,
    profile: Profile,
    pub(super) max_memory: u64,
}

impl RemoteCode {
    /// Prepares the file with a component's machine code for the tenant's workers. Blocks.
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

    /// Whether the operator has reset the tenant since this was compiled. Such code must not run.
    /// Check this after choosing a worker. If a reset comes after the check, it ends that worker,
    /// so the code doesn't run either.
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

    /// Starts the tenant's worker, and loads the component and the version into it. This happens
    /// before the call, so that the call doesn't wait for it while its transaction is open.
    pub(crate) async fn warm_up(&self, version: &RemoteVersion) -> Result<(), Fault> {
        let worker = self.handle.workers.main_worker().await.map_err(host_fault)?;
        self.create_objects(&worker, version).await
    }

    pub(super) async fn create_objects(
        &self,
        worker: &Arc<Worker>,
        version: &RemoteVersion,
    ) -> Result<(), Fault> {
        if self.is_outdated() {
            return Err(host_fault(WAS_RESET));
        }

        let id = version.handle.id;
        let result = async {
            worker.create(self.handle.id, || self.describe()).await?;
            worker.create(id, || version.describe(worker)).await
        };

        result.await.map_err(|error| {
            // The component has loaded before, so this worker is probably broken. End it, so that
            // the next call gets a new one.
            worker.end(Some(WorkerFailure::Crashed));
            let (LoadError::Rejected(reason)
            | LoadError::Incompatible(reason)
            | LoadError::Host(reason)
            | LoadError::NoFile(reason)) = error;
            host_fault(format!("the handler could not be loaded again: {reason}"))
        })
    }

    /// Returns the command that creates the component in a worker, and the host's record of it.
    fn describe(&self) -> (Frame, ObjectEntry) {
        let component = Object::Component { profile: self.profile, max_memory: self.max_memory };
        let frame = Frame::new(&Command::Create(self.handle.id, component));
        let memory = COMPONENT_OVERHEAD + self.artifact.size();
        (frame.with_file(self.artifact.clone()), ObjectEntry { memory, ..ObjectEntry::default() })
    }
}

impl RemoteVersion {
    /// Returns the command that creates the version in a worker, and the host's record of it.
    fn describe(&self, worker: &Arc<Worker>) -> (Frame, ObjectEntry) {
        let ObjectHandle { id, workers } = &self.handle;
        let mut data = VersionData {
            spec: self.spec.clone(),
            digest: self.digest.to_string(),
            has_bundle: self.bundle.is_some(),
            has_middleware: self.has_middleware,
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

async fn forward_identity(
    worker: Arc<Worker>,
    version: Id,
    mut updates: watch::Receiver<IdentityData>,
) {
    while updates.changed().await.is_ok() {
        let frame = Frame::new(&Command::SetIdentity(version, updates.borrow_and_update().clone()));
        // `Worker::create` holds this lock until it has queued the version itself. Taking it keeps
        // the update from arriving before the version.
        let _state = worker.state.lock();
        worker.send(frame);
    }
}

pub(super) fn host_fault(detail: impl Into<String>) -> Fault {
    Fault::new(FaultKind::Host, detail)
}
