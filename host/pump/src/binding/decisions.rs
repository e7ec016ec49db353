//! Decides what happens to a message after each way in which a call can end.

use std::time::Duration;

use pumphouse_contract::decide::COMMITTED_ERROR_PREFIX;
use pumphouse_contract::hold::should_retry_after_hold;
use pumphouse_contract::ports::{Event, Interruption};
use pumphouse_contract::{
    CallReport, Decision, Fault, FaultKind, Reason, RejectionCause, TextError, decide,
};
use tokio::time::sleep;

use super::call_end::NoCall;
use super::database::HandlerDatabase;
use super::interruptions::{AfterInterruption, count_interruption};
use super::{Attempt, Binding, TryResult};
use crate::health::OUTAGE_RETRY_DELAY;
use crate::incoming::random_jitter;
use crate::record::attempt::TimedReport;
use crate::waiter::{Recalled, Until};

/// How often one delivery repeats a call that the host has aborted for lack of memory or
/// connections. After that, the message is released, because another host may have more room.
const MAX_ABORTS: u8 = 3;

impl Binding {
    /// Decides after a handler has answered or failed. If the handler has deferred the message and
    /// asked for a hold, the message isn't to blame. The message then stays in the host, and is
    /// tried again after the hold.
    pub(super) fn decide_after_call(
        &self,
        call: TimedReport,
        attempt: &mut Attempt<'_>,
    ) -> Result<TryResult, Recalled> {
        let (incoming, policy) = (attempt.incoming, &self.subscription.settings.policy);
        let allows_retry = |hold: &Duration| {
            should_retry_after_hold(&call.report.result, *hold, &incoming.info(), policy)
        };
        let Some(hold) = call.report.hold.filter(allows_retry) else {
            return Ok(TryResult::Decided(self.apply_policy(call, attempt)));
        };

        let deferral = Decision::Release { delay: hold, is_shortened: false };
        self.recorder.call_ended(&mut attempt.record, call, &deferral);
        if incoming.is_redriven() {
            // A redrive doesn't wait for the hold. It fails, and the message stays a dead letter.
            return Ok(TryResult::Decided(deferral));
        }

        self.recorder.retry_after_hold(&mut attempt.record, &deferral);
        // The message keeps no lock during the hold.
        attempt.key_lock = None;
        attempt.unblock_duplicates();
        attempt.waiter.recall.check()?;
        Ok(TryResult::TryAgain)
    }

    /// Applies the subscription's retry policy to the result of a call.
    fn apply_policy(&self, call: TimedReport, attempt: &mut Attempt<'_>) -> Decision {
        let decision = if call.is_ack() {
            Decision::Ack // a shortcut, because `info` reads the clocks
        } else {
            let policy = &self.subscription.settings.policy;
            decide(&call.report.result, &attempt.incoming.info(), policy, random_jitter())
        };
        self.recorder.call_ended(&mut attempt.record, call, &decision);
        decision
    }

    /// Repeats a call whose transaction was interrupted, unless that happens too often (T-3, T-4).
    pub(super) async fn decide_interrupted(
        &self,
        mut call: TimedReport,
        cause: Interruption,
        attempt: &mut Attempt<'_>,
    ) -> Result<TryResult, Recalled> {
        match count_interruption(&cause, self.database(), attempt).await? {
            AfterInterruption::RetryIn(delay) => {
                self.recorder.retry_after_interruption(&mut attempt.record, call, cause, delay);
                attempt.waiter.idle(Until::Drain, sleep(delay)).await?;
                Ok(TryResult::TryAgain)
            }
            AfterInterruption::Fail(fault) => {
                call.report.result = Err(fault);
                Ok(TryResult::Decided(self.apply_policy(call, attempt)))
            }
        }
    }

    /// Repeats a call that the host has aborted for lack of memory or connections, so that the
    /// shortage doesn't use up one of the message's deliveries. The next call waits until there is
    /// room for it. A call that may have committed isn't repeated.
    pub(super) fn decide_aborted(&self, call: TimedReport, attempt: &mut Attempt<'_>) -> TryResult {
        self.recorder.observer.record(Event::CallAborted);
        let may_have_committed =
            attempt.record.has_committed || self.caller.committer.has_manual_transactions();
        if may_have_committed || attempt.aborts >= MAX_ABORTS {
            return TryResult::Decided(self.apply_policy(call, attempt));
        }

        attempt.aborts += 1;
        self.recorder.retry_after_abort(&mut attempt.record, call);
        TryResult::TryAgain
    }

    /// Keeps a message in the host until its handler's instances start again, or the handler is
    /// replaced. So a handler that can't start doesn't use up the message's `max_deliveries`.
    pub(super) async fn wait_for_start(
        &self,
        call: TimedReport,
        attempt: &mut Attempt<'_>,
    ) -> Result<TryResult, Recalled> {
        self.recorder.retry_after_failed_start(&mut attempt.record, call);
        // The message keeps no lock meanwhile.
        attempt.key_lock = None;
        attempt.unblock_duplicates();
        attempt.waiter.idle(Until::PauseOrDrain, self.settings.handler.wait_for_room()).await?;
        Ok(TryResult::TryAgain)
    }

    pub(super) async fn decide_without_call(
        &self,
        why: NoCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<TryResult, Recalled> {
        match why {
            // An earlier delivery has committed, but may have been cut off before it published
            // everything. Publish the messages that its mark contains (T-2).
            NoCall::Marked(mark) => {
                let published = self.caller.committer.publish_stored(mark, attempt).await?;
                Ok(TryResult::Decided(self.decide_published(published, attempt)))
            }
            // After a long outage, release the message if the broker won't count that, because
            // another host may reach the database. This host receives nothing more until the
            // database works for it again.
            NoCall::DatabaseUnavailable
                if self.subscription.source.can_undo_count()
                    && !attempt.incoming.is_redriven()
                    && self.database().is_some_and(HandlerDatabase::has_long_outage) =>
            {
                Err(Recalled)
            }
            NoCall::DatabaseUnavailable => {
                attempt.waiter.idle(Until::Drain, sleep(OUTAGE_RETRY_DELAY)).await?;
                Ok(TryResult::TryAgain)
            }
            NoCall::LockUnconfirmed | NoCall::LeftBatch => Ok(TryResult::TryAgain),
            NoCall::BatchCancelled => attempt.waiter.recall.check().map(|()| TryResult::TryAgain),
            NoCall::CrashesHosts(reason, cause) => {
                Ok(TryResult::Decided(Decision::Reject(reason, cause)))
            }
        }
    }

    /// Rejects a message after a fault, whatever the retry policy says.
    pub(super) fn reject_fault(&self, call: TimedReport, attempt: &mut Attempt<'_>) -> Decision {
        let fault = call.fault().map(|fault| (fault.kind, fault.detail.clone()));
        let (kind, detail) = fault.unwrap_or((FaultKind::Error, String::new()));
        let decision = Decision::Reject(Reason::DeliveryError, RejectionCause::Fault(kind, detail));
        self.recorder.call_ended(&mut attempt.record, call, &decision);
        decision
    }

    /// Decides after an earlier call's messages were published again.
    pub(super) fn decide_published(
        &self,
        result: Result<(), TextError>,
        attempt: &mut Attempt<'_>,
    ) -> Decision {
        result.map_or_else(|why| self.decide_unpublished(&why, attempt), |()| Decision::Ack)
    }

    /// Decides what happens to a message if its transaction is committed, but the outgoing messages
    /// can't be published (T-6).
    pub(super) fn decide_unpublished(
        &self,
        why: &TextError,
        attempt: &mut Attempt<'_>,
    ) -> Decision {
        let (kind, reason) = (FaultKind::Host, Reason::DeliveryError);
        let (detail, cause) = if attempt.record.mark_may_be_of_other_message {
            let detail = format!(
                "it is a duplicate, and the messages of its original can't be published: {why}"
            );
            (detail.clone(), RejectionCause::Fault(kind, detail))
        } else {
            attempt.record.has_unpublished_commit = true;
            (format!("{COMMITTED_ERROR_PREFIX}{why}"), RejectionCause::Committed(why.to_string()))
        };

        // Without a destination for dead letters, a rejection would discard the message, so leave
        // it at its source instead. That is safe only if the next delivery will find a mark, or
        // will look for the unsent messages. Otherwise it would repeat the transaction.
        let would_discard = self.subscription.sinks.for_reason(reason).is_none();
        let is_recognized = self.settings.has_marks_in_database()
            || (attempt.has_unsent && attempt.incoming.is_counted());
        let decision = if would_discard && is_recognized {
            Decision::Release { delay: attempt.incoming.full_backoff(), is_shortened: false }
        } else {
            Decision::Reject(reason, cause)
        };

        let report = CallReport::fault(Fault::new(kind, detail));
        let call = TimedReport { report, took: Duration::ZERO };
        self.recorder.call_ended(&mut attempt.record, call, &decision);
        decision
    }
}
