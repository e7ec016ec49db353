//! Runs one call of a guest within its limits. Reports its answer or its fault, and decides whether
//! the instance is kept.

use std::pin::pin;
use std::time::{Duration, Instant};

use pumphouse_contract::batch::check_length;
use pumphouse_contract::{
    BatchReport, CallReport, CallUsage, Fault, FaultKind, MissingGrant, Outcome,
};
use pumphouse_protocol::{Answer, Bounded, FaultData, Purpose};

use super::advice::{add_advice, add_event_advice, add_refusal};
use super::allowance::run_within_allowance;
use super::faults::FaultContext;
use super::{Code, GuestCall, Instance};
use crate::guest::{Guest, Services, run_with_requests};
use crate::schedule::{Meter, Overrun, TimeSlicer};

impl Code {
    /// Runs a call, and returns the answer for the host. `slicer` limits and measures its time, and
    /// must have started. Also returns the instance if that gets another call.
    pub(crate) async fn run<R: Future<Output = u64>>(
        &self,
        call: GuestCall<'_>,
        reused: Option<Instance>,
        mut slicer: TimeSlicer<'_>,
        request_memory: impl Fn(u64) -> R,
    ) -> (Answer, Option<Instance>) {
        let time_limit = call.purpose.time_limit(call.services.spec.limits.deadline);
        let deadline = slicer.started + time_limit;
        let mut instance = Instance::prepare(reused, self, &call, deadline);
        let tcp = instance.guest().tcp.clone();
        let mut instantiation_time = None;
        let result = {
            let guest = instance.guest();
            let (requests, memory) = (guest.requests.clone(), guest.limiter.memory.clone());
            memory.set_allowance(call.memory_allowance);
            // Pinned here because the future is large: passing it on by value would copy it.
            let guest = pin!(async {
                let result = match call.purpose {
                    Purpose::CheckStart | Purpose::CheckBatches => {
                        let needs_batches = call.purpose == Purpose::CheckBatches;
                        return instance.start(&self.linked, needs_batches).await.map(ack);
                    }
                    Purpose::LastCall(_) => {
                        instantiation_time = Some(Duration::ZERO);
                        // Boxed, so that this rare path doesn't enlarge every call's future.
                        Box::pin(instance.run_last_call(time_limit)).await.map(ack)
                    }
                    Purpose::HandleOnce | Purpose::HandleAndKeep => {
                        instance.call(&self.linked, call.batch, &mut instantiation_time).await
                    }
                };
                if result.as_ref().is_ok_and(|outcomes| outcomes.contains(&Outcome::Ack)) {
                    tcp.flush().await;
                }
                result
            });
            let guest = pin!(run_with_requests(guest, requests, &tcp, memory.clone()));
            let guest = pin!(run_within_allowance(guest, &memory, request_memory));
            slicer.run(pin!(self.executor.ticker.run(guest)), deadline).await
        };
        let is_ack = |outcome: &Outcome| *outcome == Outcome::Ack;
        if !matches!(&result, Ok(Ok(outcomes)) if outcomes.iter().all(is_ack)) {
            tcp.report_silent_servers();
        }

        let mut report = report(result, instance.guest(), &slicer.meter, instantiation_time);
        let has_returned =
            matches!(report.result, Ok(_) | Err(Fault { kind: FaultKind::Error, .. }));
        instance.end_call();
        let has_sound_connections = match &report.result {
            Ok(outcomes) => outcomes.iter().all(|outcome| tcp.allows_reuse(Some(outcome))),
            Err(_) => tcp.allows_reuse(None),
        };
        if !has_sound_connections {
            tcp.close_used_by_call();
        }

        // An instance can still run if the handler has returned an outcome or an error. A spent
        // one gets no more messages, and is kept only for its last call.
        let can_run = has_returned && !matches!(call.purpose, Purpose::LastCall(_));
        let is_spent = call.purpose != Purpose::HandleAndKeep
            || !has_sound_connections
            || instance.guest().has_retired
            || instance.should_be_replaced();
        let keeps_instance = can_run && (!is_spent || instance.has_last_call());
        let next_due = instance.guest().next_due;
        let next_due = next_due.map(|due| due.saturating_duration_since(Instant::now()));
        // Drop the connections and an unneeded instance before the slicer finishes, so that the
        // cleanup counts as this call's processor time.
        drop(tcp);
        let instance = keeps_instance.then_some(instance);

        slicer.finish();
        report.usage.cpu = slicer.meter.cpu;
        (Answer { keeps_instance, is_spent, next_due, ..to_answer(report, &slicer) }, instance)
    }
}

/// The outcome that stands for success in a call without a message, such as a check.
fn ack((): ()) -> Vec<Outcome> {
    vec![Outcome::Ack]
}

fn report(
    result: Result<wasmtime::Result<Vec<Outcome>>, Overrun>,
    guest: &Guest,
    meter: &Meter,
    instantiation_time: Option<Duration>,
) -> BatchReport {
    let Services { spec, redactor, .. } = guest.services();
    let context = || FaultContext {
        is_instantiated: instantiation_time.is_some(),
        limits: &spec.limits,
        denied: guest.limiter.denied(),
        meter,
        redactor,
        last_logs: guest.log.last_lines(),
        last_critical: guest.log.last_critical(),
    };

    let result = match result {
        Ok(answer) => answer.map_err(|error| {
            let mut fault = context().guest_fault(&error);
            if guest.log.has_missed_grant() {
                fault.missing_grant = Some(MissingGrant::Other);
            }
            let fault = add_advice(fault, spec, guest.missing_value.as_ref());
            let fault = add_event_advice(fault, guest.event_format);
            let fault = add_refusal(fault, guest.tcp.last_refusal());
            add_refusal(fault, guest.http.as_ref().and_then(|http| http.last_refusal()))
        }),
        // Mention a refused connection here too, because many clients retry until the deadline.
        Err(overrun) => {
            Err(add_refusal(context().overrun_fault(overrun), guest.tcp.last_refusal()))
        }
    };
    let mut result = result.and_then(|outcomes| check_length(outcomes, guest.batch.size()));
    if let Some(http) = &guest.http {
        http.take_message_requests().apply_to(&mut result);
    }
    if let Some(failure) = guest.sql.as_ref().and_then(|session| session.failure())
        && result.as_ref().is_ok_and(|outcomes| outcomes.contains(&Outcome::Ack))
    {
        result = Err(Fault::new(FaultKind::Error, &failure.message));
    }
    redactor.redact_result(&mut result);

    guest.log.finish();
    let usage =
        CallUsage { instantiation: instantiation_time.unwrap_or_default(), ..guest.usage() };
    CallReport {
        result,
        usage,
        waited: meter.waited,
        output: guest.log.take_output(),
        hold: guest.hold,
        was_aborted: false,
        has_write_after_commit: false,
        trouble: None,
        diagnosis: None,
    }
}

/// Converts a report to the answer for the host. The caller must fill in the fields about the
/// instance.
fn to_answer(report: BatchReport, slicer: &TimeSlicer<'_>) -> Answer {
    let CallReport { result, usage, waited, output, hold, .. } = report;
    let result = result.map(Bounded::truncated).map_err(|fault| FaultData {
        kind: fault.kind,
        detail: fault.detail,
        backtrace: Bounded::truncated(fault.backtrace),
        last_logs: Bounded::truncated(fault.last_logs),
        missing_grant: fault.missing_grant,
        retry_delay: fault.retry_delay,
    });

    let output = Bounded::truncated(output);
    let is_late = slicer.is_late;
    Answer {
        result,
        usage,
        output,
        hold,
        waited,
        is_late,
        keeps_instance: false,
        is_spent: false,
        next_due: None,
    }
}
