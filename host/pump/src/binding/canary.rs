//! Calls a canary, and then the current version unless the canary acknowledges.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures_util::future::OptionFuture;
use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{RetryCause, RunningCanary, Version};
use pumphouse_contract::{CallReport, Fault, Message, Outcome};

use super::effects::DatabaseDetour;
use super::{Attempt, Binding, Detour, Input, PreparedCall, TimedReport};
use crate::log::{self, short_id};
use crate::rate_limiter::CallPermit;

// A failure travels in each heartbeat, so it must be small.
const MAX_ERROR_BYTES: usize = 700;
const MAX_BACKTRACE_LINES: usize = 6;

/// How often a canary's message is sent again to a destination that has never worked.
pub(super) const MAX_NEW_DESTINATION_RETRIES: u32 = 5;

/// Precedes a canary's messages in a mark, so that they don't stop the subscription after a restart
/// or in a redrive either. No format of stored messages has this version.
const CANARY_PREFIX: &[u8] = &[0xff];

/// The part that a message plays in the trial of a canary.
pub(super) struct Trial {
    canary: Arc<RunningCanary>,
    /// If false, the message only shows whether the current version works.
    is_chosen: bool,
}

impl Binding {
    /// Chooses the version that gets a message first. `candidate` is the message, if a canary may
    /// get it.
    pub(super) fn choose_version<'a>(
        &self,
        candidate: Option<&Message>,
        attempt: &'a mut Attempt,
    ) -> &'a Arc<dyn Version> {
        let handler = &self.settings.handler;
        attempt.trial = candidate.and_then(|message| {
            let canary = handler.canary()?;
            // While its messages can't leave, each further commit may become a dead letter.
            let is_chosen = canary.accepts(message) && self.waiting_canary_calls.is_empty();
            Some(Trial { is_chosen, canary })
        });

        attempt.version.insert(match &attempt.trial {
            Some(Trial { canary, is_chosen: true }) => canary.version.clone(),
            Some(_) | None => handler.version(),
        })
    }

    /// Runs the calls of a message while its handler has a canary. Returns the one that counts.
    /// After a detour, the next try goes to the current version.
    pub(super) async fn run_in_trial(
        &self,
        Trial { canary, is_chosen }: Trial,
        instance: PreparedCall,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<TimedReport, Detour> {
        let recorder = &canary.recorder;
        let began_in_outage = recorder.is_current_failing();

        attempt.is_canary = is_chosen;
        let first = self.run(instance, input, attempt).await;
        attempt.is_canary = false;

        if is_chosen
            && let Err(Detour::Database(detour)) = &first
            && let DatabaseDetour::Unpublishable(why) = &**detour
        {
            // The current version can't take over, because it would repeat the transaction.
            recorder.record_failure(describe_unpublished(why, input.message()));
        }

        let (report, took) = first?;
        if !is_chosen {
            recorder.record_current(is_ack(&report));
            return Ok((report, took));
        }

        let Some(failure) = describe(&report.result, input.message()) else {
            recorder.record_success();
            // A hold would also stop the messages of the current version.
            return Ok((CallReport { hold: None, ..report }, took));
        };

        let fault = report.result.err().map(|fault| fault.kind);
        log::canary_failed(&failure, fault, &*canary.version, || input.span());
        self.record_retry(RetryCause::Canary, input, attempt);

        // When an outage ends, the second call can succeed only because it comes later.
        let is_excused = began_in_outage
            || recorder.is_current_failing()
            || fault.is_some_and(|kind| kind.is_host_fault());

        let second = self.run_current_version(input, attempt).await;
        let is_handled = second.as_ref().is_ok_and(|(report, _)| is_ack(report));
        recorder.record_current(is_handled);

        if is_handled && !is_excused {
            recorder.record_failure(failure);
        } else {
            recorder.record_inconclusive();
        }
        second
    }

    /// The second call continues the first one. It keeps the slot, uses what is left of a lease
    /// that can't be extended, and isn't stopped by a pause or a hold. But it counts towards the
    /// rate limits, which protect the services that both versions call.
    async fn run_current_version(
        &self,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<TimedReport, Detour> {
        self.limits.add_received(1);
        let effects = self.begin_effects(input);

        let ready = async {
            let permits = self.limits.wait_to_call().await;
            let effects = OptionFuture::from(effects).await.transpose()?;

            let version = attempt.version.insert(self.settings.handler.version());
            let call = version.ready().await;
            permits.into_iter().for_each(CallPermit::start_call);
            Ok::<_, Detour>(PreparedCall { call: call.map_err(Box::new), effects })
        };
        let instance = input.wait_during_call(ready).await??;

        self.run(instance, input, attempt).await
    }
}

/// A mark without messages stays empty.
pub(super) fn add_canary_prefix(stored: Bytes) -> Bytes {
    if stored.is_empty() { stored } else { [CANARY_PREFIX, &stored].concat().into() }
}

/// Returns whether a canary has stored these messages.
pub(super) fn strip_canary_prefix(stored: &mut Bytes) -> bool {
    let is_canary = stored.starts_with(CANARY_PREFIX);
    if is_canary {
        stored.advance(CANARY_PREFIX.len());
    }
    is_canary
}

fn describe_unpublished(why: &str, message: &Message) -> CanaryFailure {
    let error = format!("its transaction is committed, but not all messages were published: {why}");
    CanaryFailure {
        message_id: short_id(message),
        error: shorten(&error, MAX_ERROR_BYTES),
        backtrace: Vec::new(),
    }
}

fn is_ack(report: &CallReport) -> bool {
    matches!(report.result, Ok(Outcome::Ack))
}

/// Describes a canary's result, unless it is an acknowledgement. A deferral is a failure too,
/// because it would use up the message's deliveries.
fn describe(result: &Result<Outcome, Fault>, message: &Message) -> Option<CanaryFailure> {
    let (error, backtrace) = match result {
        Ok(Outcome::Ack) => return None,
        Ok(Outcome::Defer(_)) => ("the handler deferred the message".to_owned(), &[][..]),
        Ok(Outcome::Reject(rejection)) => {
            (format!("the handler rejected the message: {}", rejection.description), &[][..])
        }
        Err(fault) => (fault.detail.clone(), fault.frames_to_show()),
    };

    Some(CanaryFailure {
        message_id: short_id(message),
        error: shorten(&error, MAX_ERROR_BYTES),
        backtrace: backtrace.iter().take(MAX_BACKTRACE_LINES).cloned().collect(),
    })
}
