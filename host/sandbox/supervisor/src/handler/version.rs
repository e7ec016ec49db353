//! One version of a handler: a compiled and linked component.

use std::collections::BTreeSet;
use std::fmt;
use std::future::ready;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::activity::FailedRequest;
use pumphouse_contract::ports::{self, BoxFuture, Version};
use pumphouse_contract::{Fault, FaultKind};
use pumphouse_protocol::{Purpose, VersionSpec, can_be_variable};

use super::call::{Call, VersionContext, check_start};
use super::component::{HandlerContext, LazyComponent};
use super::start::StartMonitor;
use crate::budget::VersionBudget;
use crate::errors::ComponentError;
use crate::pool::WarmPool;
use crate::settings::HandlerSpec;
use crate::tenant::{Author, VersionLog};
use crate::workers::{ObjectHandle, RemoteVersion};

/// A component that passed the checks of one handler, but isn't in use yet.
#[derive(Clone)]
pub struct PreparedVersion(pub(super) Arc<LazyComponent>);

impl PreparedVersion {
    /// SHA-256 of the component's file, in hexadecimal.
    #[must_use]
    pub fn digest(&self) -> &str {
        &self.0.file.digest
    }
}

impl fmt::Debug for PreparedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PreparedVersion").field(&self.digest()).finish()
    }
}

/// A version that runs in the sandbox.
pub struct LoadedVersion {
    pub(super) context: Arc<VersionContext>,
    values_hash: u64,
    logged_faults: Mutex<BTreeSet<FaultKind>>,
}

impl fmt::Debug for LoadedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LoadedVersion").field(&self.name()).field(&self.digest()).finish()
    }
}

impl LoadedVersion {
    /// Returns and forgets the recent failures of the handler's background work.
    #[must_use]
    pub fn take_background_failures(&self) -> Vec<String> {
        self.context.log.take_background_failures()
    }

    /// Whether a call or background work has written to a server since this was last asked.
    #[must_use]
    pub fn take_has_written(&self) -> bool {
        self.context.log.take_has_written()
    }

    pub(super) fn new(
        component: Arc<LazyComponent>,
        spec: &Arc<HandlerSpec>,
    ) -> Result<Arc<Self>, ComponentError> {
        let HandlerContext { resources, owner, identity, cancel_last_calls, .. } =
            &*component.handler;
        let digest = component.file.digest.clone();
        let worker_spec = spec.for_worker();
        warn_about_values(&worker_spec);
        let values_hash =
            BuildHasherDefault::<DefaultHasher>::new().hash_one(worker_spec.grants.values());

        let network = resources.workers.network();
        let has_mock = resources.linked_worker.has_http_mock();
        let roots = if has_mock && spec.grants.tcp.is_empty() {
            Vec::new()
        } else if spec.grants.tcp.is_empty()
            || (!has_mock && worker_spec.grants.http.allows_https())
        {
            network.roots(&worker_spec.grants.http).map_err(ComponentError::host)?
        } else {
            network.roots_for_tcp().map_err(ComponentError::host)?
        };
        let remote = Arc::new(RemoteVersion {
            handle: ObjectHandle::new(&resources.workers.tenant(&owner.tenant)),
            connector: Arc::new(network.connector(&spec.name, &worker_spec.grants.http)),
            tcp: resources.workers.tcp_limits.add_version(&spec.name, &spec.grants.tcp),
            spec: worker_spec,
            digest: digest.clone(),
            bundle: component.file.bundle.clone(),
            roots,
            identity: identity.clone(),
            computing: Arc::default(),
            has_last_call: component.file.has_last_call,
            has_middleware: component.file.has_middleware,
            cancel_last_calls: cancel_last_calls.lock().clone(),
        });

        let budget = VersionBudget::new(
            owner.tenant.budget.clone(),
            component.file.initial_memory,
            spec.limits.memory,
        );
        let policy = spec.instances.unwrap_or(component.file.default_policy);
        let context = Arc::new(VersionContext {
            instances: WarmPool::new(component.pool.clone(), owner.clone(), policy, budget),
            log: Arc::new(VersionLog::new(spec.clone(), digest, owner.clone())),
            spec: spec.clone(),
            remote,
            starts: StartMonitor::default(),
            component,
        });
        Ok(Arc::new(Self { context, values_hash, logged_faults: Mutex::default() }))
    }

    /// The version's component, for
    /// [`LoadedHandler::check_start`](crate::LoadedHandler::check_start).
    #[must_use]
    pub fn to_prepared(&self) -> PreparedVersion {
        PreparedVersion(self.component().clone())
    }

    /// Whether the version's instances are known not to start. If so, this also begins another
    /// check in the background when one is due.
    pub(super) fn is_waiting_for_start(&self) -> bool {
        if let Some(guard) = self.context.starts.begin_retry() {
            self.spawn_start_check(guard);
        }
        self.start_problem().is_some()
    }

    /// Starts one instance in the background, and records whether that works. Holds `guard` until
    /// the result is recorded.
    pub(super) fn spawn_start_check(&self, guard: impl Send + 'static) {
        let context = self.context.clone();
        self.component().handler.resources.call_runtime.spawn(async move {
            let result = check_start(context.clone(), Purpose::CheckStart).await;
            context.starts.record(&context.spec.name, result);
            drop(guard);
        });
    }

    pub(super) fn component(&self) -> &Arc<LazyComponent> {
        &self.context.component
    }
}

fn warn_about_values(VersionSpec { name: handler, grants, .. }: &VersionSpec) {
    let too_short = grants.too_short_to_redact();
    if !too_short.is_empty() {
        tracing::warn!(
            handler,
            secrets = too_short.join(", "),
            "secrets too short to be removed from logs: use at least 4 bytes"
        );
    }

    for (name, value) in grants.values() {
        if !can_be_variable(name, value) {
            tracing::warn!(
                handler,
                name,
                "secret or setting left out of the environment: remove zero bytes, and `=` from its name"
            );
        }
    }
}

impl Version for LoadedVersion {
    fn name(&self) -> &str {
        &self.context.spec.name
    }

    fn digest(&self) -> &str {
        &self.context.remote.digest
    }

    fn values_hash(&self) -> u64 {
        self.values_hash
    }

    fn may_log_fault(&self, kind: FaultKind, text_bytes: usize) -> bool {
        let owner = &self.context.component.handler.owner;
        let is_first = self.logged_faults.lock().insert(kind);
        let allowed = is_first || owner.tenant.may_log(Author::Host, text_bytes);
        if !allowed {
            owner.record(|usage| usage.record_dropped_line());
        }
        allowed
    }

    fn fails_to_start(&self) -> BoxFuture<'_, bool> {
        let check = check_start(self.context.clone(), Purpose::CheckStart);
        Box::pin(self.context.starts.check_if_in_doubt(self.name(), check))
    }

    fn start_problem(&self) -> Option<String> {
        self.context.starts.problem()
    }

    fn failed_requests(&self) -> Vec<FailedRequest> {
        self.context.log.failed_requests()
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        Call::new(self.context.clone(), None).into_ready()
    }

    fn ready_to_repeat(&self, memory: u64) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        Call::new(self.context.clone(), Some(memory)).into_ready()
    }
}

/// The version of a handler that has no usable component yet. It is never called, because its
/// subscriptions wait.
pub(super) struct NoVersion(pub(super) String);

impl Version for NoVersion {
    fn name(&self) -> &str {
        &self.0
    }

    fn digest(&self) -> &str {
        ""
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        let fault = Fault::new(FaultKind::Host, "the handler has no usable component");
        Box::pin(ready(Err(fault)))
    }
}
