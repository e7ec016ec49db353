//! One version of a handler: a compiled and linked component.

use std::collections::BTreeSet;
use std::future::ready;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use pumphouse_contract::ports::{self, BoxFuture, Invocation, Version};
use pumphouse_contract::{CallReport, Fault, FaultKind};
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinHandle};

use crate::call::Call;
use crate::ledger::Ledger;
use crate::machine::Machine;
use crate::rate::Author;
use crate::resident::Resident;
use crate::reuse::Shelf;
use crate::services::Services;
use crate::settings::Limits;
use crate::tenant::Owner;

/// Everything that calls of a version need.
pub(crate) struct Code {
    pub(crate) machine: Arc<Machine>,
    pub(crate) name: Arc<str>,
    pub(crate) digest: Arc<str>,
    pub(crate) owner: Arc<Owner>,
    pub(crate) component: Arc<Resident>,
    /// Creates instances and keeps idle ones.
    pub(crate) shelf: Shelf,
    pub(crate) limits: Limits,
    pub(crate) services: Arc<Services>,
    /// Limits the handler's concurrent calls. All its versions share it.
    pub(crate) places: Arc<Semaphore>,
}

/// A version that runs in the sandbox.
pub struct LoadedVersion {
    code: Arc<Code>,
    logged_faults: Mutex<BTreeSet<FaultKind>>,
}

impl std::fmt::Debug for LoadedVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Code { name, digest, .. } = &*self.code;
        f.debug_struct("LoadedVersion").field("name", name).field("digest", digest).finish()
    }
}

impl LoadedVersion {
    pub(crate) fn new(code: Code) -> Self {
        Self { code: Arc::new(code), logged_faults: Mutex::default() }
    }

    fn is_first(&self, kind: FaultKind) -> bool {
        self.logged_faults.lock().unwrap_or_else(PoisonError::into_inner).insert(kind)
    }

    /// The size of the pool, which all handlers share.
    pub(crate) fn pool_size(&self) -> usize {
        self.code.shelf.pool.size
    }

    pub(crate) fn component(&self) -> &Arc<Resident> {
        &self.code.component
    }

    /// Calls the handler on the caller's own task, instead of moving the call to the guests' runtime as
    /// [`Version::call`] does. Call it on that runtime, or on one without urgent tasks.
    pub async fn call_here(&self, invocation: Invocation) -> CallReport {
        match Call::begin(self.code.clone()).ready().await {
            Ok(call) => call.run_here(invocation).await,
            Err(fault) => CallReport::fault(fault),
        }
    }
}

impl Version for LoadedVersion {
    fn name(&self) -> &str {
        &self.code.name
    }

    fn digest(&self) -> &str {
        &self.code.digest
    }

    fn may_log_fault(&self, kind: FaultKind, text_bytes: usize) -> bool {
        let owner = &self.code.owner;
        let allowed = self.is_first(kind) || owner.tenant.may_log(Author::Host, text_bytes);
        if !allowed {
            owner.ledgers().into_iter().for_each(Ledger::enter_log_dropped);
        }
        allowed
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        // Outside the future, so that the call counts before the first poll: receives take all pending calls into
        // account.
        let call = Call::begin(self.code.clone());
        Box::pin(async { Ok(Box::new(call.ready().await?) as Box<dyn ports::Call>) })
    }
}

/// The version of a handler that has no usable component yet. It is never called, because its subscriptions wait.
pub(crate) struct NoVersion(pub(crate) String);

impl Version for NoVersion {
    fn name(&self) -> &str {
        &self.0
    }

    fn digest(&self) -> &str {
        ""
    }

    fn ready(&self) -> BoxFuture<'_, Result<Box<dyn ports::Call>, Fault>> {
        let fault = Fault::new(FaultKind::Host, "the handler has no component that can be used");
        Box::pin(ready(Err(fault)))
    }
}

/// A call on the guests' runtime. Dropping it aborts the call.
pub(crate) struct GuestTask(JoinHandle<CallReport>);

impl GuestTask {
    pub(crate) fn new(task: JoinHandle<CallReport>) -> Self {
        Self(task)
    }
}

impl Future for GuestTask {
    type Output = CallReport;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<CallReport> {
        Pin::new(&mut self.0).poll(cx).map(|ended| ended.unwrap_or_else(|error| lost(&error)))
    }
}

impl Drop for GuestTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn lost(error: &JoinError) -> CallReport {
    let detail = if error.is_cancelled() {
        "the sandbox was shut down during the call".to_owned()
    } else {
        tracing::error!(%error, "sandbox failed");
        "the sandbox failed during the call; the host's log says more".to_owned()
    };
    CallReport::fault(Fault::new(FaultKind::Host, detail))
}
