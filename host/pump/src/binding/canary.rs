//! Chooses the calls that a canary gets, and scores them. If a canary fails a message, the active
//! version gets it.

use std::sync::Arc;

use pumphouse_contract::Message;
use pumphouse_contract::ports::{RunningCanary, Version};

use super::attempt::Attempt;
use super::call::{Caller, PreparedCall};
use super::call_end::{CallEnd, Ending, NoCall};
use super::role::{Role, describe_failure, describe_unpublished};
use crate::record::attempt::AttemptRecord;
use crate::waiter::{Recalled, Until, Waiter};

impl Caller {
    pub(super) fn choose_role(&self, record: &AttemptRecord<'_>) -> Role {
        // A canary gets only a message's first try. A retry would only repeat the canary's failure
        // and its side effects.
        let is_first_try = record.version.is_none() && record.incoming.may_be_first_delivery();
        if is_first_try { self.role_of_first_try(record.incoming.message) } else { Role::Ordinary }
    }

    pub(super) fn role_of_first_try(&self, message: &Message) -> Role {
        let Some(canary) = self.handler.canary() else { return Role::Ordinary };

        // If the handler commits its own transactions, the host can't undo the work of a failed
        // canary, so the canary must get no messages. The host normally refuses such a canary. It
        // exists only briefly, if a reload switches to manual transactions during its trial (T-8).
        if self.committer.has_manual_transactions() {
            return Role::Ordinary;
        }

        // Give the canary no more messages while one of its calls waits for a destination that has
        // never worked. Each further message would commit its transaction, and then become a dead
        // letter if the destination still fails.
        if canary.accepts(message) && !self.committer.is_canary_waiting() {
            Role::Canary(canary)
        } else {
            Role::Baseline(canary) // the active version runs, and the canary is compared with it
        }
    }

    pub(super) fn version_for(&self, role: &Role) -> Arc<dyn Version> {
        match role {
            Role::Canary(canary) => canary.version.clone(),
            Role::Baseline(_) | Role::Ordinary => self.handler.version(),
        }
    }

    /// Calls a canary and scores it. If the canary doesn't acknowledge, calls the active version
    /// too, and returns that second result.
    pub(super) async fn run_canary(
        &self,
        canary: &RunningCanary,
        prepared: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<CallEnd, NoCall>, Recalled> {
        let (score, message) = (&canary.recorder, attempt.incoming.message);
        let began_in_outage = score.is_active_failing();
        let follows_failed_batch = attempt.failed_batch.is_some();

        let end = self.run(prepared, attempt).await?;
        let failure = describe_failure(&end.call.report.result, message);
        match &end.ending {
            Ending::Finished { .. } => {}
            // The active version can't take over, because it would repeat the transaction.
            Ending::Unpublished(why) => {
                score.record_failure(describe_unpublished(why, message));
                return Ok(Ok(end));
            }
            // It can't take over here either, because it would repeat the HTTP write.
            Ending::Unrepeatable => {
                if let Some(failure) = failure {
                    score.record_failure(failure);
                }
                return Ok(Ok(end));
            }
            // These endings aren't scored here, because the canary may not be their cause. After a
            // failed batch, the canary gets the message again, in a separate call. Any other repeat
            // goes to the active version.
            Ending::Interrupted(_)
            | Ending::Aborted
            | Ending::NotStarted
            | Ending::BatchFailed(_) => {
                return Ok(Ok(end));
            }
        }

        let Some(failure) = failure else {
            // A success after a failed batch doesn't count. Otherwise, the messages of one failed
            // batch could be enough to promote the canary.
            if !follows_failed_batch {
                score.record_success();
            }
            return Ok(Ok(end));
        };
        let fault = end.call.fault().map(|fault| fault.kind);
        self.recorder.retry_after_canary(&attempt.record, &failure, fault);

        // Blame the canary only if the active version acknowledges this message. Even that proves
        // nothing if the active version was failing on other messages during the canary's call: an
        // outage may have hit both versions, and ended between the two calls.
        let is_excused = began_in_outage
            || score.is_active_failing()
            || fault.is_some_and(|kind| kind.is_host_fault());

        let second = self.run_after_canary(attempt).await;
        let is_handled = matches!(&second, Ok(Ok(end)) if end.is_ack());
        score.record_active(is_handled);

        if is_handled && !is_excused {
            score.record_failure(failure);
        } else {
            score.record_inconclusive();
        }
        second
    }

    /// Calls the active version with a message that the canary didn't acknowledge. This second call
    /// is treated as part of the canary's call: it keeps the slot, and only an abort or a lost
    /// lease stops it. But the rate limits count it separately, because they protect the services
    /// that both versions call.
    async fn run_after_canary(
        &self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<CallEnd, NoCall>, Recalled> {
        let Attempt { record, waiter: Waiter { recall, slot }, .. } = attempt;
        let prepared = async {
            // If the canary's call was a batch, the batch had the permits, so the message needs its
            // own now.
            self.limits.acquire(slot).await;
            let permits = self.limits.wait_to_call(slot).await;
            self.acquire_instance(permits, slot, record).await
        };

        match recall.run(Until::Abort, prepared).await? {
            Ok(prepared) => self.run(prepared, attempt).await.map(Ok),
            Err(why) => Ok(Err(why)),
        }
    }
}
