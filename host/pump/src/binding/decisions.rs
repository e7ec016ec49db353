//! Decides what happens to a message after each way in which a call can end.

use std::time::Duration;

use pumphouse_contract::decide::COMMITTED_ERROR_PREFIX;
use pumphouse_contract::hold::should_retry_after_hold;
use pumphouse_contract::ports::{Event, Interruption, RetryCause};
use pumphouse_contract::{
    CallReport, Decision, Fault, FaultKind, Reason, RejectionCause, TextError, decide,
};
use tokio::time::sleep;

use super::call_end::{CallEnd, Ending, NoCall};
use super::database::HandlerDatabase;
use super::repeat::{Facts, Repeat, repeat_after};
use super::{Attempt, Binding};
use crate::health::OUTAGE_RETRY_DELAY;
use crate::incoming::random_jitter;
use crate::record::attempt::TimedReport;
use crate::waiter::{Recalled, Until};

impl Binding {
    /// Returns `None` if the handler must be called again, after waiting for that.
    pub(super) async fn decide_after_call(
        &self,
        end: CallEnd,
        attempt: &mut Attempt<'_>,
    ) -> Result<Option<Decision>, Recalled> {
        let mut is_to_blame = false;
        match &end.ending {
            Ending::Interrupted(cause) => {
                is_to_blame = Box::pin(self.examine_interruption(cause, attempt)).await?;
            }
            Ending::Aborted => {
                self.recorder.observer.record(Event::CallAborted);
                attempt.record.aborted_at_size = Some(end.call.report.usage.memory_peak);
            }
            _ => {}
        }

        let (report, policy) = (&end.call.report, &self.subscription.settings.policy);
        let hold = report.hold.filter(|hold| {
            should_retry_after_hold(&report.result, *hold, &attempt.incoming.info(), policy)
        });
        let has_manual_transactions = self.caller.committer.has_manual_transactions();
        let facts = Facts { is_to_blame, hold, has_manual_transactions, ..attempt.facts() };

        match repeat_after(&end.ending, &facts) {
            Some(repeat) => {
                Box::pin(self.prepare_repeat(repeat, end, attempt)).await.map(|()| None)
            }
            None => Ok(Some(self.decide_after_last_call(end, hold, is_to_blame, attempt))),
        }
    }

    /// Shows an outage in the status, and returns whether the message is to blame for it.
    async fn examine_interruption(
        &self,
        cause: &Interruption,
        attempt: &mut Attempt<'_>,
    ) -> Result<bool, Recalled> {
        let (Some(database), Interruption::Outage(why) | Interruption::Disk(why)) =
            (self.database(), cause)
        else {
            return Ok(false);
        };
        attempt.transaction_problem = Some(database.record_interruption(why));
        attempt.waiter.idle(Until::Abort, database.is_to_blame(attempt.incoming, cause)).await
    }

    /// Records a call that doesn't count, and waits until the next one may be prepared. That step
    /// itself waits for the end of a hold, and for room after an abort.
    async fn prepare_repeat(
        &self,
        repeat: Repeat,
        CallEnd { mut call, ending }: CallEnd,
        attempt: &mut Attempt<'_>,
    ) -> Result<(), Recalled> {
        let delay = repeat.backoff(&attempt.repeats, random_jitter());
        if !matches!(repeat, Repeat::Hold(_)) {
            attempt.repeats.push(repeat);
        }
        // Only these two causes say nothing about the message or its batch.
        attempt.may_join_batch &= matches!(repeat, Repeat::Hold(_) | Repeat::FailedStart);
        match ending {
            Ending::Interrupted(cause) => call.report.result = Err(cause.to_fault()),
            Ending::BatchFailed(batch) => attempt.failed_batch = batch,
            _ => {}
        }

        let (recorder, record) = (&self.recorder, &mut attempt.record);
        match repeat {
            Repeat::Hold(hold) => {
                let deferral = Decision::Release { delay: hold, is_shortened: false };
                recorder.call_ended(record, call, &deferral);
                recorder.retry_after_hold(record, &deferral);
                attempt.free_key();
                attempt.waiter.recall.check()
            }
            Repeat::Conflict => {
                recorder.retry(record, call, RetryCause::Conflict, delay);
                attempt.waiter.idle(Until::Drain, sleep(delay)).await
            }
            Repeat::Outage => {
                recorder.retry(record, call, RetryCause::Outage, delay);
                attempt.waiter.idle(Until::Drain, sleep(delay)).await
            }
            Repeat::Abort => {
                recorder.retry_after_abort(record, call);
                Ok(())
            }
            Repeat::FailedStart => {
                recorder.retry(record, call, RetryCause::NotStarted, delay);
                attempt.free_key();
                let room = self.settings.handler.wait_for_room();
                attempt.waiter.idle(Until::PauseOrDrain, room).await.map(drop)
            }
            Repeat::FailedBatch => {
                recorder.retry(record, call, RetryCause::Batch, delay);
                // Forget the version, so that the separate call counts as a first try and a canary
                // can get it.
                record.version = None;
                Ok(())
            }
        }
    }

    /// Decides after a call that isn't repeated, usually by the subscription's retry policy.
    fn decide_after_last_call(
        &self,
        CallEnd { mut call, ending }: CallEnd,
        hold: Option<Duration>,
        is_to_blame: bool,
        attempt: &mut Attempt<'_>,
    ) -> Decision {
        if let Ending::Interrupted(cause) = &ending {
            call.report.result = Err(fault_after_last_interruption(cause, is_to_blame));
        }

        let decision = match (ending, hold) {
            (Ending::Unpublished(why), _) => return self.decide_unpublished(&why, attempt),
            (Ending::Unrepeatable, _) => {
                let fault = call.fault().map(|fault| (fault.kind, fault.detail.clone()));
                let (kind, detail) = fault.unwrap_or((FaultKind::Error, String::new()));
                Decision::Reject(Reason::DeliveryError, RejectionCause::Fault(kind, detail))
            }
            // A redrive that meets a hold fails, whatever the policy says.
            (Ending::Finished { .. }, Some(delay)) => {
                Decision::Release { delay, is_shortened: false }
            }
            // A shortcut, because `info` reads the clocks.
            (Ending::Finished { .. }, None) if call.is_ack() => Decision::Ack,
            (
                Ending::Finished { .. }
                | Ending::Interrupted(_)
                | Ending::Aborted
                | Ending::NotStarted
                | Ending::BatchFailed(_),
                _,
            ) => {
                let policy = &self.subscription.settings.policy;
                decide(&call.report.result, &attempt.incoming.info(), policy, random_jitter())
            }
        };
        self.recorder.call_ended(&mut attempt.record, call, &decision);
        decision
    }

    /// Returns `None` if the message must start over, after waiting for that.
    pub(super) async fn decide_without_call(
        &self,
        why: NoCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<Option<Decision>, Recalled> {
        match why {
            // An earlier delivery has committed, but may have been cut off before it published
            // everything. Publish the messages that its mark contains (T-2).
            NoCall::Marked(mark) => {
                let published = self.caller.committer.publish_stored(mark, attempt).await?;
                Ok(Some(self.decide_published(published, attempt)))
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
                Ok(None)
            }
            NoCall::LockUnconfirmed => Ok(None),
            NoCall::LeftBatch => {
                attempt.may_join_batch = false;
                Ok(None)
            }
            NoCall::BatchCancelled => attempt.waiter.recall.check().map(|()| None),
            NoCall::CrashesHosts(reason, cause) => Ok(Some(Decision::Reject(reason, cause))),
        }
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
    fn decide_unpublished(&self, why: &TextError, attempt: &mut Attempt<'_>) -> Decision {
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

fn fault_after_last_interruption(cause: &Interruption, is_to_blame: bool) -> Fault {
    let (kind, what, why) = match cause {
        Interruption::Conflict(why) => {
            (FaultKind::Error, "the transaction keeps conflicting with others", why)
        }
        Interruption::Outage(why) | Interruption::Disk(why) if is_to_blame => {
            (FaultKind::Error, "the transaction keeps failing although the database works", why)
        }
        // Blame the host, because that kind of fault doesn't count towards a rejection. The message
        // must not be rejected: its last commit may have succeeded, with only the answer lost.
        Interruption::Outage(why) | Interruption::Disk(why) => {
            (FaultKind::Host, "the database keeps failing during the transaction", why)
        }
    };
    Fault::new(kind, format!("{what}: {why}"))
}
