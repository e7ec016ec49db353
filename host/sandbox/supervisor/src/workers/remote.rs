//! Runs a call in a worker. The host sends the call, answers its requests for SQL and memory, and
//! waits for the worker's answer.
//!
//! The host's watchdog kills a worker that ignores its limits, so each call also tells the watchdog
//! how much time and memory it may use.

use std::collections::HashMap;
use std::convert::Infallible;
use std::future::pending;
use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Batch, CallMemory as _, Queryable, Statement};
use pumphouse_contract::{BatchReport, CallReport, Fault, FaultKind, Outcome};
use pumphouse_protocol::common::monotonic_time;
use pumphouse_protocol::{Answer, CallData, Command, Id, Purpose, Reply};
use tokio::sync::{mpsc, oneshot};

use super::checks::check_answer;
use super::connection::Frame;
use super::instance::{INSTANCE_OVERHEAD, RemoteInstance};
use super::objects::{EXPANSION, HASHER, RemoteCode, RemoteVersion, host_fault, new_id};
use super::state::{MemoryRequest, MemoryRequests, OpenCall, TcpAccess};
use super::watchdog::{MIB, TaskLimits};
use super::worker::Worker;
use crate::abort::AbortSignal;
use crate::budget::{CallBuffer, InstanceReservation};
use crate::tcp::{CallEnd, InstanceConnections};
use crate::tenant::CallLog;

/// The memory that the watchdog allows for the copies of a call's outgoing messages, statements and
/// rows.
const EFFECTS_OVERHEAD: u64 = 64 * MIB;
/// The processor time that the watchdog allows in addition to a call's limit.
const CPU_OVERHEAD: Duration = Duration::from_millis(50);

/// The input of one call.
pub(crate) struct GuestCall<'a> {
    pub(crate) purpose: Purpose,
    pub(crate) version: &'a Arc<RemoteVersion>,
    pub(crate) batch: &'a Batch,
    pub(crate) log: Arc<CallLog>,
    /// Ends the call early, if its tenant lacks memory or connections.
    pub(crate) abort: AbortSignal,
}

/// The result of one call.
pub(crate) struct FinishedCall {
    pub(crate) report: BatchReport,
    /// Whether it waited so long that its tenant was throttled.
    pub(crate) is_late: bool,
}

impl RemoteCode {
    /// Runs a call. Returns its instance if that gets another call. Dropping the future cancels the
    /// call.
    pub(crate) async fn run(
        self: &Arc<Self>,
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
                let mut report = check_answer(*answer, call.batch.size(), elapsed);
                if !call.version.spec.grants.logging {
                    report.output.clear();
                }
                (FinishedCall { report, is_late }, instance)
            }
            Err(fault) => {
                // If the host has aborted the call, report that as the cause, even if the worker
                // was killed before it could end the call.
                let reason = call.abort.reason();
                let fault = reason.map_or(fault, |it| Fault::new(FaultKind::Starved, it));
                let was_aborted = reason.is_some();
                let report = CallReport { waited, was_aborted, ..CallReport::fault(fault) };
                (FinishedCall { report: report.into(), is_late: true }, None)
            }
        }
    }

    async fn try_run(
        self: &Arc<Self>,
        call: &GuestCall<'_>,
        reused: Option<RemoteInstance>,
        memory: Option<&mut InstanceReservation>,
        created: Instant,
    ) -> Result<(Box<Answer>, Option<RemoteInstance>), Fault> {
        let workers = &self.handle.workers;
        // If the worker dies during the call, the host remembers that under this hash, and gives
        // the message a separate worker when it returns. The messages of a batch don't come back as
        // the same batch, so a batch gets a hash that nothing else has.
        let id = call.batch.only().map(|invocation| &invocation.message.id);
        let batch = id.is_none().then(new_id);
        let message = HASHER.hash_one((&call.version.spec.name, id, batch));
        let assignment = workers.assign(message).await.map_err(host_fault)?;
        let worker = &assignment.worker;
        self.create_objects(worker, call.version).await?;
        let mut instance = self.choose_instance(worker, call, reused);
        let tcp = match &instance {
            Some(instance) => instance.tcp.clone(),
            None => call.add_tcp_instance(),
        };

        let data = self.describe_call(call, instance.as_ref(), memory.as_deref(), created);
        let Some(mut answer) = exchange(worker, call, data, tcp.clone(), memory).await? else {
            return Err(workers.blame(message, &assignment));
        };
        workers.forget_interruption(message);
        let has_failed =
            answer.result.as_ref().map_or(true, |it| it.0.iter().any(Outcome::is_deferral));
        // After a failure, the instance's connections may be broken. The worker checks this too,
        // but it doesn't see every failure: the host turns an answer that arrives too late into a
        // fault.
        let may_be_broken = has_failed && tcp.as_ref().is_some_and(|tcp| tcp.has_connected());
        answer.is_spent |= may_be_broken
            || assignment.is_separate
            || call.purpose != Purpose::HandleAndKeep
            || call.abort.is_aborted();
        if let Some(instance) = &mut instance {
            instance.record_answer(&answer, assignment);
            instance.has_failed_with_connections = may_be_broken;
        }

        if let Some(tcp) = tcp {
            tcp.end_call(match &instance {
                _ if may_be_broken => CallEnd::Failed,
                _ if answer.is_spent => CallEnd::Spent,
                Some(instance) if instance.has_due_work() => CallEnd::WithDueWork,
                _ => CallEnd::Done,
            });
        }

        let instance = if answer.keeps_instance { instance } else { None };
        Ok((answer, instance))
    }

    pub(super) fn describe_call(
        &self,
        call: &GuestCall<'_>,
        instance: Option<&RemoteInstance>,
        memory: Option<&InstanceReservation>,
        created: Instant,
    ) -> CallData {
        CallData {
            component: self.handle.id,
            version: call.version.handle.id,
            instance: instance.map(RemoteInstance::id),
            purpose: call.purpose,
            batch: call.batch.iter().map(Into::into).collect(),
            logs_requests: call.log.logs_requests(),
            memory_allowance: memory.map_or(0, |memory| memory.allowance),
            sent_at: monotonic_time(),
            waited: created.elapsed(),
        }
    }

    /// Returns the reused instance if it can run this call, or else a new one. Returns `None` if
    /// the instance won't outlive the call, so that the host needs no handle for it.
    fn choose_instance(
        self: &Arc<Self>,
        worker: &Arc<Worker>,
        call: &GuestCall<'_>,
        reused: Option<RemoteInstance>,
    ) -> Option<RemoteInstance> {
        worker.state.lock().was_called |= !call.purpose.is_check();
        // The idle instance may belong to another worker, or have lost its connections.
        let fits = |it: &RemoteInstance| {
            call.purpose == Purpose::HandleAndKeep
                && Arc::ptr_eq(&it.worker, worker)
                && it.begin_call(&call.abort)
        };
        match reused {
            Some(instance) if fits(&instance) => return Some(instance),
            Some(instance) => instance.end(None, || ()),
            None => {}
        }

        let awaits_last_call = call.purpose == Purpose::HandleOnce && call.version.has_last_call;
        (call.purpose == Purpose::HandleAndKeep || awaits_last_call).then(|| {
            let (log, tcp) = (call.log.version().clone(), call.add_tcp_instance());
            RemoteInstance::new(self, call.version, log, worker, tcp)
        })
    }
}

impl GuestCall<'_> {
    fn add_tcp_instance(&self) -> Option<Arc<InstanceConnections>> {
        self.version.tcp.as_ref().map(|tcp| tcp.add_instance(&self.abort))
    }

    pub(super) fn time_limit(&self) -> Duration {
        self.purpose.time_limit(self.version.spec.limits.deadline)
    }
}

/// Sends a call, and runs its statements until it ends. Returns `None` if the worker ends first.
pub(super) async fn exchange(
    worker: &Worker,
    call: &GuestCall<'_>,
    data: CallData,
    tcp: Option<Arc<InstanceConnections>>,
    memory: Option<&mut InstanceReservation>,
) -> Result<Option<Box<Answer>>, Fault> {
    let id = new_id();
    let effects = &call.batch.first().effects;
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
        outboxes: call.batch.iter().map_while(|it| it.effects.outbox.clone()).collect(),
        span: effects.span.clone(),
        queries,
        spans: HashMap::new(),
        tcp: tcp.map(|instance| TcpAccess {
            instance,
            connector: call.version.connector.clone(),
            deadline: call.time_limit(),
        }),
    };
    let limits = task_limits(call, data.instance.is_some());
    let frame = Frame::new(&Command::Call(id, Box::new(data)));
    if !worker.start_call(id, open, limits, frame) {
        return Err(host_fault(worker.how_it_ended().unwrap_or_default().to_string()));
    }
    let _cancel_on_drop = CancelGuard(worker, id);

    // The statements run in this future instead of a task. So none is still running when this
    // function returns and the caller commits the transaction.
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

        // Wait until the reply leaves the queue, which drops `permit`. Otherwise a worker that
        // doesn't read could make the host collect results without limit.
        let (permit, dequeued) = oneshot::channel::<Infallible>();
        worker.send(frame.holding(permit));
        let _ = dequeued.await;
    }
    pending().await
}

/// The limits that the watchdog allows for a call. They leave out the instance's memory if the
/// instance outlives the call, because the watchdog then counts that memory separately.
fn task_limits(call: &GuestCall<'_>, keeps_instance: bool) -> TaskLimits {
    let GuestCall { version, batch, .. } = call;
    let limits = &version.spec.limits;
    // Allow `limits.memory` once for an HTTP response, apart from the instance itself. The worker
    // may buffer a response of half that size even if the instance is full, and a growing buffer
    // can take twice the size of its content.
    let messages: usize = batch.iter().map(|it| it.message.footprint()).sum();
    let mut memory = limits.memory + messages as u64 * EXPANSION;
    if !keeps_instance {
        memory += limits.memory + INSTANCE_OVERHEAD;
    }
    let effects = &batch.first().effects;
    if effects.outbox.is_some() || effects.transaction.is_some() {
        memory += EFFECTS_OVERHEAD;
    }

    let time = call.time_limit();
    TaskLimits { time, cpu: limits.cpu.unwrap_or(time) + CPU_OVERHEAD, memory }
}

struct CancelGuard<'a>(&'a Worker, Id);

impl Drop for CancelGuard<'_> {
    fn drop(&mut self) {
        self.0.cancel_call(self.1);
    }
}
