//! Starts, cancels and answers the calls in a worker. The supervisor sends the calls.

use std::collections::HashMap;
use std::future::{pending, poll_fn};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use pumphouse_contract::ports::{Batch, Effects, Invocation};
use pumphouse_protocol::common::monotonic_time;
use pumphouse_protocol::{
    Answer, CallData, Event, Id, InvocationData, MAX_START_DELAY, Purpose, Reply, Request, Setup,
};
use tokio::runtime::Handle;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::AbortHandle;
use tokio_util::task::AbortOnDropHandle;

use super::connection::SupervisorConnection;
use super::proxies::{CallProxy, OutboxProxy, ParentSpanProxy, TransactionProxy};
use crate::executor::{Code, GuestCall, Instance};
use crate::guest::Services;
use crate::schedule::{ComputingCalls, RunQueue, TimeSlicer, WaitingCalls};

/// Holds an instance between its calls, with its place in the engine's pool.
pub(super) type InstanceCell = Mutex<Option<(Instance, OwnedSemaphorePermit)>>;

/// The component, version and instance whose ids are in a call's command.
pub(super) struct CallObjects {
    pub(super) code: Arc<Code>,
    pub(super) services: Arc<Services>,
    pub(super) instance: Arc<InstanceCell>,
}

/// The running calls, and what they share.
pub(super) struct Calls {
    runtime: Handle,
    running: Mutex<HashMap<Id, AbortHandle>>,
    run_queue: RunQueue,
    waiting: Arc<WaitingCalls>,
    connection: Arc<SupervisorConnection>,
    _reporter: AbortOnDropHandle<()>,
}

impl Calls {
    pub(super) fn new(
        setup: &Setup,
        runtime: Handle,
        connection: Arc<SupervisorConnection>,
    ) -> Arc<Self> {
        let waiting = Arc::new(WaitingCalls::default());
        let output = connection.clone();
        let reports = waiting.clone().report_changes(move |in_host_call, is_late| {
            output.send(&Event::Waiting { in_host_call, is_late });
        });

        Arc::new(Self {
            _reporter: AbortOnDropHandle::new(runtime.spawn(reports)),
            runtime,
            running: Mutex::default(),
            run_queue: RunQueue::new(setup.threads, setup.max_running),
            waiting,
            connection,
        })
    }

    pub(super) fn start(self: &Arc<Self>, id: Id, data: CallData, objects: CallObjects) {
        let guard = AnswerGuard { calls: self.clone(), id, answer: None };
        // Locked first, so that the call can't remove itself before it is added.
        let mut running = self.running.lock();
        running.insert(id, self.runtime.spawn(guard.run(data, objects)).abort_handle());
    }

    /// Tells the host how many of a version's calls compute, until the handle is dropped.
    pub(super) fn report_computing(
        &self,
        version: Id,
        computing: Arc<ComputingCalls>,
    ) -> AbortOnDropHandle<()> {
        let connection = self.connection.clone();
        let reports = computing.report_changes(move |calls| {
            connection.send(&Event::Computing { version, calls });
        });
        AbortOnDropHandle::new(self.runtime.spawn(reports))
    }

    pub(super) fn cancel(&self, id: Id) {
        let call = self.running.lock().remove(&id);
        call.inspect(AbortHandle::abort);
    }

    pub(super) fn cancel_all(&self) {
        let calls = std::mem::take(&mut *self.running.lock());
        calls.values().for_each(AbortHandle::abort);
    }

    async fn run(&self, id: Id, data: CallData, objects: CallObjects) -> Option<Answer> {
        let CallObjects { code, services, instance: cell } = objects;
        let idle = cell.lock().take();
        let (pool_permit, reused) = match idle {
            Some((instance, permit)) => (permit, Some(instance)),
            None => (code.wait_for_room_in_pool().await?, None),
        };

        let connection = self.connection.clone();
        let proxy = Arc::new(CallProxy { connection, call: id, logs_requests: data.logs_requests });
        let batch = &rebuild_batch(data.batch, &proxy)?;

        // Count only the calls whose instances are reused. The supervisor uses the count to decide
        // whether a new call should wait for such an instance.
        let computing = (data.purpose == Purpose::HandleAndKeep).then_some(&*services.computing);
        let delay = monotonic_time().saturating_sub(data.sent_at);
        let limits = &services.spec.limits;
        let mut slicer =
            TimeSlicer::new(&self.run_queue, &self.waiting, computing, limits, data.waited + delay);
        slicer.start_by(Instant::now() + MAX_START_DELAY - delay).await;

        let call = GuestCall {
            purpose: data.purpose,
            services: &services,
            batch,
            log: proxy.clone(),
            tcp_dialer: proxy,
            memory_allowance: data.memory_allowance,
        };
        let request_memory = |bytes| self.request_memory(id, bytes);
        let (answer, kept) = code.run(call, reused, slicer, request_memory).await;
        *cell.lock() = kept.map(|instance| (instance, pool_permit));
        Some(answer)
    }

    /// Asks the supervisor for more memory. Returns how many bytes the call may now use.
    async fn request_memory(&self, call: Id, bytes: u64) -> u64 {
        let (_, reply, _) = self.connection.request(Request::Memory { call, bytes }).await;
        match reply {
            Reply::MemoryAllowance(allowance) => allowance,
            // The supervisor has cancelled the call, so wait until that aborts this task.
            _ => pending().await,
        }
    }
}

/// Rebuilds a call's batch. The messages' outboxes, transaction and span stay in the host, so each
/// message gets proxies that forward to them. Returns `None` if there is no message.
fn rebuild_batch(messages: Vec<InvocationData>, proxy: &CallProxy) -> Option<Batch> {
    let shared = forward_shared_effects(messages.first()?, proxy);
    let rebuild = |(cause, data): (usize, InvocationData)| -> Invocation {
        let mut effects = shared.clone();
        if data.has_outbox {
            let connection = proxy.connection.clone();
            effects.outbox = Some(Arc::new(OutboxProxy { connection, call: proxy.call, cause }));
        }
        data.with_effects(effects)
    };
    Batch::new(messages.into_iter().enumerate().map(rebuild))
}

/// Creates the proxies for the transaction and the span, which all messages of a call share.
fn forward_shared_effects(invocation: &InvocationData, proxy: &CallProxy) -> Effects {
    let call = proxy.call;
    let mut effects = Effects::default();
    if let Some(status) = invocation.transaction {
        let connection = proxy.connection.clone();
        effects.transaction =
            Some(Arc::new(TransactionProxy { connection, call, status: status.into() }));
    }
    if let Some(context) = invocation.span {
        let connection = proxy.connection.clone();
        effects.span = Some(Arc::new(ParentSpanProxy { connection, call, context }));
    }
    effects
}

/// Runs a call, and sends its buffered log lines whenever it yields or waits. The lines that remain
/// at its end are sent in the same write as its answer.
async fn flush_at_yields<F: Future>(
    connection: &SupervisorConnection,
    mut call: Pin<&mut F>,
) -> F::Output {
    poll_fn(|cx| {
        let result = call.as_mut().poll(cx);
        if result.is_pending() {
            connection.flush();
        }
        result
    })
    .await
}

/// Tells the host that a call has ended, also after a cancellation or a panic.
struct AnswerGuard {
    calls: Arc<Calls>,
    id: Id,
    answer: Option<Answer>,
}

impl AnswerGuard {
    async fn run(mut self, data: CallData, objects: CallObjects) {
        let call = pin!(self.calls.run(self.id, data, objects));
        self.answer = flush_at_yields(&self.calls.connection, call).await;
    }
}

impl Drop for AnswerGuard {
    fn drop(&mut self) {
        self.calls.running.lock().remove(&self.id);
        self.calls.connection.send(&Event::Finished(self.id, self.answer.take().map(Box::new)));
    }
}
