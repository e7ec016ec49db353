//! One call: waits for an instance, runs the guest, reports its answer or its fault.

use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use pumphouse_contract::ports::{self, BoxFuture, Invocation};
use pumphouse_contract::{CallReport, Fault, FaultKind, HeaderValue, Outcome};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

use super::advice::{add_advice, add_refusal};
use super::component::{HandlerContext, LazyComponent};
use super::faults::FaultContext;
use crate::guest::{Services, run_with_requests};
use crate::pool::{Slot, WarmPool};
use crate::resources::LoadedComponent;
use crate::schedule::{Permit, TimeSlicer};

/// Everything that the calls of one version share.
pub(super) struct VersionContext {
    pub(super) instances: WarmPool,
    pub(super) component: Arc<LazyComponent>,
    pub(super) services: Arc<Services>,
}

/// A waiting or running call. It counts towards its tenant's unfinished calls until it is dropped.
pub(super) struct Call {
    version: Arc<VersionContext>,
    created: Instant,
    is_finished: bool,
    /// Whether it finished without waiting long or running out of time.
    is_timely: bool,
}

impl Call {
    pub(super) fn new(version: Arc<VersionContext>) -> Self {
        let handler = &version.component.handler;
        handler.owner.tenant.concurrency.start_call();
        // From the first call on, calls take priority over compiling.
        handler.resources.compiler.lower_priority();
        Self { version, created: Instant::now(), is_finished: false, is_timely: false }
    }

    /// Waits for everything that the call needs. The order matters: calls don't hold the handler's
    /// permit while their component loads, nor a slot of the pool while they wait for that permit.
    ///
    /// # Errors
    /// The component can't be loaded, or the grants allow no call.
    pub(super) async fn reserve(self) -> Result<ReadyCall, Fault> {
        let VersionContext { component, instances, services } = &*self.version;
        if let Some(problem) = &services.spec.grants.blocked_by {
            return Err(Fault::new(FaultKind::Host, problem.as_str()));
        }

        component.get().await?;
        let _handler_permit = component.handler.call_limit.clone().acquire_owned().await.ok();
        let slot = instances.acquire().await;
        // The component may have been evicted while the call waited.
        let component = component.get().await?;
        Ok(ReadyCall { slot, component, call: self, _handler_permit })
    }

    /// Runs the guest and records its usage. The deadline starts when the guest first gets a
    /// processor.
    async fn run(
        &mut self,
        slot: Slot,
        loaded: &LoadedComponent,
        invocation: &Invocation,
    ) -> CallReport {
        let VersionContext { component, instances, services } = &*self.version;
        let HandlerContext { resources, spec, owner, .. } = &*component.handler;
        let permit = Permit::new(&resources.tenants.cpu, owner.tenant.id);
        let waited = self.created.elapsed();
        let mut slicer = TimeSlicer::new(permit, &owner.tenant.concurrency, &spec.limits, waited);
        slicer.start().await;

        let deadline = Instant::now() + spec.limits.deadline;
        let _ticking = instances.pool.ticker.keep_ticking();
        let mut instance = instances.prepare(slot, invocation, deadline);
        let mut instantiation_time = None;
        let result = {
            let guest = instance.guest();
            let (requests, memory) = (guest.requests.clone(), guest.limiter.memory.clone());
            // Pinned here because the future is large: passing it on by value would copy it.
            let call = pin!(instance.call(&loaded.linked, invocation, &mut instantiation_time));
            let call = pin!(run_with_requests(call, requests, memory));
            slicer.run(call, deadline).await
        };

        let guest = instance.guest();
        let context = || FaultContext {
            is_instantiated: instantiation_time.is_some(),
            limits: &spec.limits,
            denied: guest.limiter.denied(),
            meter: &slicer.meter,
            redactor: &services.redactor,
            last_logs: guest.log.last_lines(),
        };

        let mut result = match result {
            Ok(answer) => answer.map_err(|error| {
                let fault = add_advice(context().guest_fault(&error), spec);
                add_refusal(fault, guest.http.as_ref().and_then(|http| http.last_refusal()))
            }),
            Err(overrun) => Err(context().overrun_fault(overrun)),
        };
        services.redactor.redact_result(&mut result);

        let mut usage = guest.usage();
        let log_usage = guest.log.finish();
        if let Err(fault) = &result {
            guest.log.keep_fault(fault);
        }
        let output =
            if log_usage.written_bytes == 0 { Vec::new() } else { guest.log.take_output() };
        let hold = guest.hold;
        usage.instantiation = instantiation_time.unwrap_or_default();
        usage.bytes_in += invocation_size(invocation);
        usage.bytes_out += answer_size(&result);
        match result {
            // The handler returned normally, with an outcome or with an error.
            Ok(_) | Err(Fault { kind: FaultKind::Error, .. }) => instances.release(instance),
            Err(_) => drop(instance),
        }
        slicer.finish();
        usage.cpu = slicer.meter.cpu;

        let report = CallReport { result, usage, output, hold };
        let now = Instant::now();
        owner.record(|usage| usage.record_call(&report, slicer.meter.waited, log_usage, now));
        self.is_finished = true;
        self.is_timely = !slicer.is_late && !report.result.as_ref().is_err_and(ran_out_of_time);
        report
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        let owner = &self.version.services.owner;
        if !self.is_finished {
            owner.record(|usage| usage.record_dropped_call());
        }
        owner.tenant.concurrency.end_call(self.is_timely);
    }
}

/// A call that has its component and a pool slot. It may still have to wait for a processor.
pub(super) struct ReadyCall {
    slot: Slot,
    component: Arc<LoadedComponent>,
    call: Call,
    _handler_permit: Option<OwnedSemaphorePermit>,
}

impl ReadyCall {
    pub(super) async fn run_inline(mut self, invocation: Invocation) -> CallReport {
        self.call.run(self.slot, &self.component, &invocation).await
    }
}

impl ports::Call for ReadyCall {
    /// Moves the call to the guests' runtime. Dropping the future aborts it.
    fn run(self: Box<Self>, invocation: Invocation) -> BoxFuture<'static, CallReport> {
        let handler = self.call.version.component.handler.clone();
        let call = self.run_inline(invocation).in_current_span();
        let task = AbortOnDropHandle::new(handler.resources.guest_runtime.spawn(call));
        Box::pin(async { task.await.unwrap_or_else(|error| report_failed_task(&error)) })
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
    let headers = message.headers.iter().map(|(name, value)| {
        let value = match value {
            HeaderValue::Text(text) | HeaderValue::Number(text) => text.len(),
            HeaderValue::Binary(bytes) => bytes.len(),
        };
        name.len() + value
    });

    let required = message.id.len() + source.len() + message.body.len();
    let optional = length(&message.content_type) + length(&message.ordering_key);
    (required + optional + headers.sum::<usize>()) as u64
}

fn answer_size(result: &Result<Outcome, Fault>) -> u64 {
    match result {
        Ok(Outcome::Reject(rejection)) => rejection.description.len() as u64,
        Ok(Outcome::Ack | Outcome::Defer(_)) | Err(_) => 0,
    }
}
