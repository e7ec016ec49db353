//! The host's handle for an instance that stays in a tenant's worker process between its calls.
//!
//! Before such an instance ends, it may get a *last call*. That call has no message, and lets the
//! instance finish its background work, such as timers.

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

/// The memory that a worker may use for an instance beyond `limits.memory`, before the host's
/// watchdog kills it. It covers the instance's stack, tables, handles and requests.
pub(super) const INSTANCE_OVERHEAD: u64 = 8 * MIB;

/// Background work that is due within this time would still run in a last call. Our language
/// runtimes wait for timers during the first half of that call.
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
    /// Keeps the component loaded for the last call. `None` if the instance takes no last call.
    pub(super) code: Option<Arc<RemoteCode>>,
    /// Whether another tenant waits for this instance's place in the pool. If so, the last call is
    /// short.
    pub(crate) must_hurry: bool,
    /// When its next background work is due, according to its worker.
    next_due: Option<Instant>,
    /// Whether the instance has acknowledged a message. Until then, all its messages will be
    /// delivered again, so ending it loses no work.
    has_acked: bool,
    /// Whether the instance must get no more messages, only its last call.
    is_spent: bool,
    /// The worker that the instance's latest call was assigned to. A message whose earlier call was
    /// interrupted by a worker's failure may get a separate worker, which ends when its assignment
    /// is dropped. Holding the assignment keeps that worker running for the last call.
    assignment: Option<Assignment>,
}

impl RemoteInstance {
    /// Registers a new instance. The worker creates it during its first call.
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

    /// Begins another call. Returns false if the host has closed the instance's connections. It
    /// must then not be called, because many clients never reconnect.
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

    /// Whether the instance should end because it holds connections that it doesn't need, and that
    /// the server's other clients could use.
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
