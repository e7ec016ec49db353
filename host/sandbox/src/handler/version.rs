//! One version of a handler: a compiled and linked component.

use std::collections::BTreeSet;
use std::fmt;
use std::future::ready;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::ports::{self, BoxFuture, Invocation, Version};
use pumphouse_contract::{CallReport, Fault, FaultKind};

use super::call::{Call, VersionContext};
use super::component::{HandlerContext, LazyComponent};
use crate::errors::ComponentError;
use crate::guest::Services;
use crate::pool::WarmPool;
use crate::settings::HandlerSpec;
use crate::supervisor::RemoteVersion;
use crate::tenant::{Author, VersionLog};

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
    logged_faults: Mutex<BTreeSet<FaultKind>>,
}

impl fmt::Debug for LoadedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LoadedVersion").field(&self.name()).field(&self.digest()).finish()
    }
}

impl LoadedVersion {
    pub(super) fn new(
        component: Arc<LazyComponent>,
        spec: &Arc<HandlerSpec>,
    ) -> Result<Arc<Self>, ComponentError> {
        let HandlerContext { resources, owner, role, .. } = &*component.handler;
        let digest = component.file.digest.clone();
        let bundle = component.file.bundle.clone();
        let http = resources
            .http_clients
            .create(&spec.name, &spec.grants.http.clone().unwrap_or_default());
        let http = http.map_err(|error| ComponentError::Host(error.into()))?;
        let keys = role.as_ref().map(|role| role.keys.clone());

        let policy = spec.instances.unwrap_or(component.file.default_policy);
        let context = Arc::new(VersionContext {
            instances: WarmPool::new(component.pool.clone(), owner.clone(), policy),
            log: Arc::new(VersionLog::new(spec.clone(), digest.clone(), owner.clone())),
            services: Arc::new(Services::new(spec.clone(), digest, bundle, keys, http)),
            remote: RemoteVersion::default(),
            component,
        });
        Ok(Arc::new(Self { context, logged_faults: Mutex::default() }))
    }

    pub(super) fn component(&self) -> &Arc<LazyComponent> {
        &self.context.component
    }

    /// Calls the handler on the caller's own task, instead of moving the call to the guests'
    /// runtime as [`Version::call`] does. The guest blocks the thread between its yields, about 1
    /// ms at a time, so avoid runtimes that must respond quickly.
    pub async fn call_inline(&self, invocation: Invocation) -> CallReport {
        match Call::new(self.context.clone()).reserve().await {
            Ok(call) => call.run_inline(invocation).await,
            Err(fault) => CallReport::fault(fault),
        }
    }
}

impl Version for LoadedVersion {
    fn name(&self) -> &str {
        &self.context.services.spec.name
    }

    fn digest(&self) -> &str {
        &self.context.services.digest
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

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        // Count the call now, not at the first poll: the pump uses the count to decide how much to
        // receive.
        let call = Call::new(self.context.clone());
        Box::pin(async { Ok(Box::new(call.reserve().await?) as Box<dyn ports::Call>) })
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
