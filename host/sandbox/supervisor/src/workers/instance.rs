//! An instance that lives in a worker between its calls.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::Outcome;
use pumphouse_protocol::{Answer, Id, MAX_LAST_CALL_TIME};

use super::objects::{ObjectHandle, RemoteCode, RemoteVersion};
use super::state::ObjectEntry;
use super::tenant::Assignment;
use super::watchdog::MIB;
use super::worker::Worker;
use crate::abort::AbortSignal;
use crate::tcp::InstanceConnections;
use crate::tenant::VersionLog;

/// The memory that the watchdog allows for an instance's stack, tables, handles and requests.
pub(super) const INSTANCE_OVERHEAD: u64 = 8 * MIB;

/// Our runtimes use the first half of a last call to wait for timers.
const DUE_SOON: Duration = Duration::from_secs(MAX_LAST_CALL_TIME.as_secs() / 2);

const NO_LAST_CALL: &str = "an instance ended without its last call, or with a short one, so its \
    timers didn't fire; \
    a failed call, a revoked grant, or a lack of resources does that";

/// Dropping this ends the instance immediately, and reports the background work that this cuts off.
/// [`Self::end`] gives it a last call first.
pub(crate) struct RemoteInstance {
    handle: ObjectHandle,
    pub(super) tcp: Option<Arc<InstanceConnections>>,
    pub(super) worker: Arc<Worker>,
    pub(super) version: Arc<RemoteVersion>,
    pub(super) log: Arc<VersionLog>,
    /// Keeps the component loaded for the last call. `None` if there is no such call.
    pub(super) code: Option<Arc<RemoteCode>>,
    /// Whether another tenant waits for its slot, so that it gets only a short last call.
    pub(crate) must_hurry: bool,
    /// When its next background work is due, according to its worker.
    next_due: Option<Instant>,
    /// Before its first ack, all its messages come again, so nothing can be lost.
    has_acked: bool,
    is_spent: bool,
    /// Keeps a separate worker running for the last call.
    assignment: Option<Assignment>,
}

impl RemoteInstance {
    /// The worker creates the instance in its first call.
    pub(super) fn new(
        code: &Arc<RemoteCode>,
        version: &Arc<RemoteVersion>,
        log: Arc<VersionLog>,
        worker: &Arc<Worker>,
        tcp: Option<Arc<InstanceConnections>>,
    ) -> Self {
        let handle = ObjectHandle::new(&code.handle.workers);
        let memory = code.max_memory + INSTANCE_OVERHEAD;
        worker.state.lock().add_object(handle.id, ObjectEntry { memory, ..ObjectEntry::default() });
        Self {
            handle,
            tcp,
            worker: worker.clone(),
            version: version.clone(),
            log,
            code: version.has_last_call.then(|| code.clone()),
            must_hurry: false,
            next_due: None,
            has_acked: false,
            is_spent: false,
            assignment: None,
        }
    }

    pub(super) fn id(&self) -> Id {
        self.handle.id
    }

    /// Returns false if the host has closed its connections. Many clients never reconnect.
    pub(super) fn begin_call(&self, abort: &AbortSignal) -> bool {
        self.tcp.as_ref().is_none_or(|tcp| tcp.begin_call(abort))
    }

    pub(super) fn record_answer(&mut self, answer: &Answer, assignment: Assignment) {
        self.set_next_due(answer.next_due);
        self.has_acked |= answer.result.as_ref().is_ok_and(|it| it.0.contains(&Outcome::Ack));
        self.is_spent = answer.is_spent;
        self.assignment = Some(assignment);
    }

    pub(super) fn set_next_due(&mut self, delay: Option<Duration>) {
        self.next_due = delay.and_then(|delay| Instant::now().checked_add(delay));
    }

    /// Whether ending it now, without a last call, would lose background work.
    pub(super) fn has_due_work(&self) -> bool {
        let is_soon = |due: Instant| due.saturating_duration_since(Instant::now()) <= DUE_SOON;
        self.has_acked && self.next_due.is_some_and(is_soon)
    }

    /// Whether it may get another message.
    pub(crate) fn is_reusable(&self) -> bool {
        !self.is_spent
            && self.worker.takes_work()
            && self.tcp.as_ref().is_none_or(|tcp| tcp.is_reusable())
    }

    /// Whether it should end, to leave a server's connections to its other clients.
    pub(crate) fn has_surplus_connections(&self) -> bool {
        self.tcp.as_ref().is_some_and(|tcp| tcp.is_surplus())
    }
}

impl Drop for RemoteInstance {
    fn drop(&mut self) {
        if self.has_due_work() {
            self.log.report_background_failure(NO_LAST_CALL);
        }
    }
}
