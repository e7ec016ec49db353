//! The host's handle for an instance that stays in a tenant's worker process between its calls.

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

/// Our language runtimes wait for timers during the first half of a last call.
const DUE_SOON: Duration = Duration::from_secs(MAX_LAST_CALL_TIME.as_secs() / 2);

const NO_LAST_CALL: &str = "an instance ended without its last call, although it had a timer or an \
    exit hook; a crash, an exceeded limit, an aborted call or a revoked grant does that";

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
    /// Whether it ends because other work needs its memory.
    pub(crate) is_evicted: bool,
    /// Whether a call has failed after the instance had connected to a server.
    pub(super) has_failed_with_connections: bool,
    /// When its next background work is due, according to its worker.
    pub(super) next_due: Option<Instant>,
    /// Whether the instance has acknowledged or rejected a message. Until then, all its messages
    /// will be delivered again, so ending it loses no work.
    pub(super) has_finished_message: bool,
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
        let awaits_last_call = version.has_last_call;
        worker.state.lock().add_object(
            handle.id,
            ObjectEntry { memory, awaits_last_call, ..ObjectEntry::default() },
        );
        Self {
            handle,
            tcp,
            worker: worker.clone(),
            version: version.clone(),
            log,
            code: awaits_last_call.then(|| code.clone()),
            is_evicted: false,
            has_failed_with_connections: false,
            next_due: None,
            has_finished_message: false,
            is_spent: false,
            assignment: None,
        }
    }

    pub(super) fn id(&self) -> Id {
        self.handle.id
    }

    /// Begins the call for another message. Returns false if the host has closed the instance's
    /// connections, because many clients never reconnect.
    pub(super) fn begin_call(&self, abort: &AbortSignal) -> bool {
        self.tcp.as_ref().is_none_or(|tcp| tcp.begin_call(abort))
    }

    pub(super) fn record_answer(&mut self, answer: &Answer, assignment: Assignment) {
        let is_final = |outcome: &Outcome| !outcome.is_deferral();
        self.next_due = answer.next_due.and_then(|delay| Instant::now().checked_add(delay));
        self.has_finished_message |=
            answer.result.as_ref().is_ok_and(|it| it.0.iter().any(is_final));
        self.is_spent = answer.is_spent;
        self.assignment = Some(assignment);
    }

    /// The time until its next background work is due. `None` if ending it can lose no work.
    fn time_until_work(&self) -> Option<Duration> {
        let due = self.next_due?;
        self.has_finished_message.then(|| due.saturating_duration_since(Instant::now()))
    }

    /// Whether its last call would have work to do if it started now.
    pub(super) fn has_due_work(&self) -> bool {
        self.time_until_work().is_some_and(|time| time <= DUE_SOON)
    }

    /// Whether it gets no more messages, but should stay until its next timer is due. A last call
    /// fires only the timers that are due soon, so starting it now could lose that timer's work.
    pub(crate) fn waits_for_timer(&self) -> bool {
        let idle_timeout = self.handle.workers.launcher.idle_timeout;
        self.time_until_work().is_some_and(|time| !time.is_zero() && time <= idle_timeout)
            && self.code.is_some()
            && self.assignment.as_ref().is_some_and(|it| !it.is_separate)
            && !self.version.cancel_last_calls.is_cancelled()
            && self.worker.takes_work()
            && !self.is_reusable()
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
        if self.time_until_work().is_some() {
            self.log.report_background_failure(NO_LAST_CALL);
        }
    }
}
