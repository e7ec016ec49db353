//! Runs one call of a handler: waits for an instance, runs it in the tenant's worker process, and
//! reports its answer or its fault.
//!
//! A call needs a slot in the pool. A slot either holds an idle instance from an earlier call, or
//! is empty, so that the call creates one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{self, Batch, BoxFuture, Invocation};
use pumphouse_contract::{BatchReport, CallReport, Fault, FaultKind, Outcome};
use pumphouse_protocol::Purpose;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

use super::component::LazyComponent;
use super::start::StartMonitor;
use crate::abort::AbortSignal;
use crate::errors::ComponentError;
use crate::pool::{InstanceSlot, WarmPool};
use crate::resources::LoadedComponent;
use crate::settings::{HandlerSpec, InstancePolicy};
use crate::tcp::AdmittedCall;
use crate::tenant::{CallLog, VersionLog, no_message};
use crate::workers::{FinishedCall, GuestCall, RemoteCode, RemoteVersion};

/// Everything that the calls of one version share.
pub(super) struct VersionContext {
    pub(super) instances: WarmPool,
    pub(super) component: Arc<LazyComponent>,
    pub(super) spec: Arc<HandlerSpec>,
    pub(super) log: Arc<VersionLog>,
    pub(super) remote: Arc<RemoteVersion>,
    pub(super) starts: StartMonitor,
}

impl VersionContext {
    /// Runs a guest in its tenant's worker. `waited` is how long the call has waited so far.
    async fn run(
        &self,
        code: &Arc<RemoteCode>,
        call: GuestCall<'_>,
        mut slot: InstanceSlot,
        waited: Duration,
    ) -> FinishedCall {
        let reused = slot.begin_call();
        let outbox = slot.memory.as_mut().map(|memory| memory.begin_call(&call.abort));
        for invocation in call.batch.iter() {
            if let Some((messages, memory)) = invocation.effects.outbox.as_ref().zip(outbox.clone())
            {
                messages.count_in(memory);
            }
        }
        let (is_new_instance, has_message) = (reused.is_none(), !call.purpose.is_check());
        let log = call.log.clone();
        let (mut finished, kept) = code.run(call, reused, slot.memory.as_mut(), waited).await;
        if let Err(fault) = &mut finished.report.result {
            log.explain_deadline(fault, finished.report.usage.cpu);
        }

        if let Some(identity) = &self.remote.identity
            && let Some(tokens) = &identity.tokens
            && finished.report.needs_retry()
            // Boxed, so that this rare path doesn't enlarge every call's future.
            && let Some(outage) = Box::pin(tokens.outage()).await
        {
            blame_outage(&mut finished.report.result, &outage);
        }

        if finished.report.was_aborted
            && let Some((memory, outbox)) = slot.memory.as_ref().zip(outbox.as_ref())
        {
            memory.record_abort(outbox);
            finished.report.usage.memory_peak = memory.allowance;
        }
        slot.instance = kept;
        if finished.report.result.as_ref().is_err_and(|fault| fault.kind.is_host_fault()) {
            // A call that has failed through the host's fault says nothing about the memory that
            // the next one needs, so it isn't recorded. The slot is dropped instead of being
            // reused, because its instance may remember an error that it got during an outage of
            // Google's tokens.
            return finished;
        }

        if has_message && finished.report.result.is_err() {
            self.starts.record_failed_call(is_new_instance);
        }
        if let Some((memory, outbox)) = slot.memory.as_mut().zip(outbox) {
            memory.record_call(finished.report.usage.memory_peak, &outbox);
        }
        if slot.instance.is_some() && self.instances.policy == InstancePolicy::Reused {
            self.component.pool.release(slot);
            self.remote.computing.notify();
        }
        finished
    }

    /// Starts one instance without a message, to check the version. The start has the limits and
    /// grants of a normal call, and uses its tenant's share of the host.
    async fn start_instance(&self, purpose: Purpose) -> Result<(), Fault> {
        let loaded = self.component.get().await?;
        let (slot, _) = self.instances.acquire_new(0).await;
        let batch = &no_message();
        let log = Arc::new(CallLog::new(self.log.clone(), batch));
        let abort = AbortSignal::for_deployment();
        let call = GuestCall { purpose, version: &self.remote, batch, log, abort };
        self.run(&loaded.code, call, slot, Duration::ZERO).await.report.result.map(drop)
    }
}

/// Turns a failure or a deferral into a fault of the host, because the call ran while Google's
/// tokens were unavailable. Such a fault doesn't count towards `max_deliveries`.
///
/// This also excuses a message that would have failed anyway. That message still isn't retried in a
/// tight loop, because the subscription receives nothing during the outage.
fn blame_outage(result: &mut Result<Vec<Outcome>, Fault>, outage: &str) {
    if let Err(fault) = result {
        fault.kind = FaultKind::Host;
        fault.detail = format!("{outage}; the call failed with: {}", fault.detail);
    } else {
        let detail = format!("{outage}; the call deferred its message");
        *result = Err(Fault::new(FaultKind::Host, detail));
    }
}

/// Starts one instance of a new version, to find out whether it can take messages. Dropping the
/// future aborts the start.
pub(super) async fn check_start(
    version: Arc<VersionContext>,
    purpose: Purpose,
) -> Result<(), ComponentError> {
    let runtime = version.component.handler.resources.call_runtime.clone();
    let task =
        AbortOnDropHandle::new(runtime.spawn(async move { version.start_instance(purpose).await }));

    match task.await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(fault)) if fault.kind.is_host_fault() => Err(ComponentError::Host(fault.detail)),
        Ok(Err(fault)) => Err(ComponentError::NotStarted(Box::new(fault))),
        Err(error) if error.is_cancelled() => Err(ComponentError::ShutDown),
        Err(error) => Err(ComponentError::Host(error.to_string())),
    }
}

/// A waiting or running call. It counts towards its tenant's unfinished calls until it is dropped.
pub(super) struct Call {
    version: Arc<VersionContext>,
    /// The start of the call's wait. If that wait is long, the host concludes that the tenant has
    /// too many calls for its processors, and lets it have fewer. Waiting for memory or connections
    /// shows no such thing, so this time is moved forward by those waits.
    created: Instant,
    /// If this call repeats an aborted one, the number of bytes that the aborted call had reserved.
    aborted_at_size: Option<u64>,
    is_finished: bool,
    /// Whether it finished without waiting long or running out of time.
    is_timely: bool,
}

impl Call {
    /// Counts the call as unfinished immediately, because subscriptions use that count to decide
    /// how many messages to receive.
    pub(super) fn new(version: Arc<VersionContext>, aborted_at_size: Option<u64>) -> Self {
        let handler = &version.component.handler;
        handler.owner.tenant.concurrency.start_call();
        // From the first call on, calls take priority over compiling.
        handler.resources.compiler.lower_priority();
        let created = Instant::now();
        Self { version, created, aborted_at_size, is_finished: false, is_timely: false }
    }

    pub(super) fn into_ready(self) -> BoxFuture<'static, Result<Box<dyn ports::Call>, Fault>> {
        Box::pin(async { Ok(Box::new(self.reserve().await?) as Box<dyn ports::Call>) })
    }

    /// Waits for everything that the call needs, in this order: the component, a permit of the
    /// handler's concurrency limit, room for TCP connections, and a slot.
    ///
    /// The order keeps a waiting call from holding what others could use. Taking the slot last also
    /// lets the call reuse an instance that became idle meanwhile, and already has connections.
    ///
    /// # Errors
    /// The component can't be loaded, or the grants allow no call.
    async fn reserve(mut self) -> Result<ReadyCall, Fault> {
        let VersionContext { component, instances, spec, remote, .. } = &*self.version;
        if let Some(problem) = &spec.grants.blocked_by {
            return Err(Fault::new(FaultKind::Host, problem.as_str()));
        }

        component.get().await?;
        let _handler_permit = component.handler.call_limit.clone().acquire_owned().await.ok();
        let mut _connections = None;
        if let Some(tcp) = &remote.tcp {
            let (began, _blocked) =
                (Instant::now(), component.handler.owner.tenant.count_as_blocked());
            _connections = Some(Box::pin(tcp.admit()).await);
            self.created += began.elapsed();
        }
        let min_size = self.aborted_at_size.unwrap_or(0);
        let (mut slot, waited_for_memory) = instances.acquire(min_size).await;
        self.created += waited_for_memory;

        // While the call waited, the component may have been evicted from memory. Or the operator
        // may have reset the tenant, which invalidates its compiled code.
        let mut loaded = component.get_loaded();
        let component = loop {
            if let Some(loaded) = loaded
                && !loaded.code.is_outdated()
            {
                break loaded;
            }
            // Give up the slot while loading, because a compiler may need its memory.
            drop(slot);
            loaded = Some(component.get().await?);
            (slot, _) = instances.acquire(min_size).await;
        };
        component.code.warm_up(remote).await?;
        Ok(ReadyCall { slot, component, call: self, _handler_permit, _connections })
    }

    /// Runs the guest and records its usage. The deadline starts when the guest first gets a
    /// processor.
    async fn run(
        &mut self,
        mut slot: InstanceSlot,
        loaded: &LoadedComponent,
        batch: &Batch,
    ) -> BatchReport {
        let VersionContext { component, instances, remote, log, .. } = &*self.version;
        let purpose = match instances.policy {
            InstancePolicy::Fresh => Purpose::HandleOnce,
            InstancePolicy::Reused => Purpose::HandleAndKeep,
        };
        let is_repeat = self.aborted_at_size.is_some();
        // Before a new instance starts, wait briefly for one that becomes idle. This wait could be
        // in `reserve`. But a shutdown interrupts `reserve` and returns the message to its broker,
        // so the message would use up a delivery without a call.
        if purpose == Purpose::HandleAndKeep {
            // A repeated call keeps its slot, which has the memory that it needs.
            if batch.first().may_start_late && !is_repeat {
                slot = instances.prefer_reuse(slot, &remote.computing).await;
            } else {
                remote.computing.add_starting();
            }
        }

        let log = Arc::new(CallLog::new(log.clone(), batch));
        let abort =
            if is_repeat { AbortSignal::for_repeated_call() } else { AbortSignal::for_call() };
        let call = GuestCall { purpose, version: remote, batch, log: log.clone(), abort };
        let started = Instant::now();
        let FinishedCall { mut report, is_late } =
            self.version.run(&loaded.code, call, slot, started - self.created).await;

        if let Err(fault) = &report.result {
            log.keep_fault(fault);
        }
        if !report.has_only_acks() {
            log.warn_if_commit_is_undone();
            report.diagnosis = log.diagnose(&report, batch.size()).map(Arc::new);
        }
        log.version().note_writes(&report.usage);
        report.has_write_after_commit = log.has_write_after_commit();
        report.trouble = log.trouble();
        report.usage.bytes_in += batch.iter().map(invocation_size).sum::<u64>();
        let text_bytes: usize = report.outcomes().iter().map(Outcome::text_bytes).sum();
        report.usage.bytes_out += text_bytes as u64;
        let (log_usage, now) = (log.usage(), Instant::now());
        let owner = &component.handler.owner;
        owner.record(|usage| usage.record_call(&report, now - started, log_usage, now));
        owner.tenant.meter.add_call(1, &report.usage);

        self.is_finished = true;
        self.is_timely = !is_late && !report.result.as_ref().is_err_and(ran_out_of_time);
        report
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let owner = &self.version.component.handler.owner;
        if !self.is_finished {
            owner.record(|usage| usage.record_dropped_call());
        }
        owner.tenant.concurrency.end_call(self.is_timely);
    }
}

/// A call that has its component and a pool slot. It may still have to wait for a processor.
pub(super) struct ReadyCall {
    slot: InstanceSlot,
    component: Arc<LoadedComponent>,
    call: Call,
    _handler_permit: Option<OwnedSemaphorePermit>,
    _connections: Option<AdmittedCall>,
}

impl ReadyCall {
    async fn run_inline(mut self, batch: Batch) -> BatchReport {
        self.call.run(self.slot, &self.component, &batch).await
    }
}

impl ports::Call for ReadyCall {
    /// Runs the call. If it has a transaction, it runs on the sandbox's runtime, because the host
    /// executes its statements. Dropping the future aborts the call.
    fn run_batch(self: Box<Self>, batch: Batch) -> BoxFuture<'static, BatchReport> {
        // A call without a transaction only waits for its worker, so moving it to another thread
        // would only delay it.
        if batch.first().effects.transaction.is_none() {
            return Box::pin(self.run_inline(batch).in_current_span());
        }

        let handler = self.call.version.component.handler.clone();
        let call = self.run_inline(batch).in_current_span();
        let task = AbortOnDropHandle::new(handler.resources.call_runtime.spawn(call));
        Box::pin(async { task.await.unwrap_or_else(|error| report_failed_task(&error).into()) })
    }
}

fn report_failed_task(error: &JoinError) -> CallReport {
    let detail = if error.is_cancelled() {
        "the sandbox was shut down during the call"
    } else {
        tracing::error!(%error, "sandbox failed");
        "the sandbox failed during the call; see the host's log"
    };
    CallReport::fault(Fault::new(FaultKind::Host, detail))
}

fn ran_out_of_time(fault: &Fault) -> bool {
    matches!(fault.kind, FaultKind::Deadline | FaultKind::Starved | FaultKind::Cpu)
}

/// The size of the data that the guest receives with a message, in bytes.
fn invocation_size(Invocation { message, source, .. }: &Invocation) -> u64 {
    let length = |text: &Option<String>| text.as_ref().map_or(0, String::len);
    let headers = message.headers.iter().map(|(name, value)| name.len() + value.len());

    let required = message.id.len() + source.len() + message.body.len();
    let optional = length(&message.content_type) + length(&message.ordering_key);
    (required + optional + headers.sum::<usize>()) as u64
}
