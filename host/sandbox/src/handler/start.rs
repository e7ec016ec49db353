//! Starts one instance of a new version, to find out whether it can take messages.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::ports::{Effects, Invocation};
use pumphouse_contract::{Count, Fault, FaultKind};
use tokio_util::task::AbortOnDropHandle;

use super::advice::{add_advice, add_refusal};
use super::call::VersionContext;
use super::component::HandlerContext;
use super::faults::FaultContext;
use crate::errors::ComponentError;
use crate::guest::run_with_requests;
use crate::schedule::{Permit, TimeSlicer};

/// Starts an instance on the guests' runtime, and drops it. Dropping the future aborts the start.
pub(super) async fn check(version: Arc<VersionContext>) -> Result<(), ComponentError> {
    let runtime = version.component.handler.resources.guest_runtime.clone();
    let task = AbortOnDropHandle::new(runtime.spawn(async move { start(&version).await }));

    match task.await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(fault)) if matches!(fault.kind, FaultKind::Host | FaultKind::Starved) => {
            Err(ComponentError::Host(fault.detail))
        }
        Ok(Err(fault)) => Err(ComponentError::NotStarted(Box::new(fault))),
        Err(error) if error.is_cancelled() => Err(ComponentError::ShutDown),
        Err(error) => Err(ComponentError::Host(error.to_string())),
    }
}

/// A start has the limits and grants of a call, and uses its tenant's share of the host.
async fn start(version: &VersionContext) -> Result<(), Fault> {
    let VersionContext { component, instances, services } = version;
    let HandlerContext { resources, spec, owner, .. } = &*component.handler;
    let loaded = component.get().await?;
    let slot = instances.acquire().await;
    let permit = Permit::new(&resources.tenants.cpu, owner.tenant.id);
    let concurrency = &owner.tenant.concurrency;
    let mut slicer = TimeSlicer::new(permit, concurrency, &spec.limits, Duration::ZERO);
    slicer.start().await;

    let deadline = Instant::now() + spec.limits.deadline;
    let _ticking = instances.pool.ticker.keep_ticking();
    let mut instance = instances.prepare(slot, &no_message(), deadline);
    let result = {
        let guest = instance.guest();
        let (requests, memory) = (guest.requests.clone(), guest.limiter.memory.clone());
        let start = pin!(instance.start(&loaded.linked));
        let start = pin!(run_with_requests(start, requests, memory));
        slicer.run(start, deadline).await
    };

    let guest = instance.guest();
    let context = FaultContext {
        is_instantiated: false,
        limits: &spec.limits,
        denied: guest.limiter.denied(),
        meter: &slicer.meter,
        redactor: &services.redactor,
        last_logs: guest.log.last_lines(),
    };
    let mut fault = match result {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(error)) => {
            let fault = add_advice(context.guest_fault(&error), spec);
            add_refusal(fault, guest.http.as_ref().and_then(|http| http.last_refusal()))
        }
        Err(overrun) => context.overrun_fault(overrun),
    };

    fault.detail = services.redactor.redact(&fault.detail).into_owned();
    Err(fault)
}

/// The context of the lines that the guest logs while it starts.
fn no_message() -> Invocation {
    Invocation {
        message: Arc::default(),
        source: "".into(),
        subscription: "".into(),
        count: Count(0),
        queue_arn: None,
        effects: Effects::default(),
    }
}
