//! Calls a handler, in two steps: [`Caller::prepare`] waits for everything that the call needs, and
//! [`Caller::call`] runs it. Between them, the crash guard counts the call in the store.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::copy::{for_handler, is_dead_letter};
use pumphouse_contract::ports::{Call, Event, Handler, Invocation, ParentSpan, RunningCanary};
use pumphouse_contract::{CallReport, Fault};

use super::attempt::Attempt;
use super::call_end::{CallEnd, NoCall};
use super::canary::{Role, describe_failure, describe_unpublished};
use super::commit::Committer;
use super::store::StoreClient;
use crate::carryover::Carryover;
use crate::effects::CallEffects;
use crate::limits::rate::CallPermit;
use crate::limits::{BindingLimits, Slot};
use crate::record::Recorder;
use crate::record::attempt::{AttemptRecord, TimedReport};
use crate::record::log::{self, FirstTime};
use crate::settings::Subscription;
use crate::waiter::{Recalled, Until, Waiter};

/// If a message waits longer than this for its call, it checks that it still has its key's lock.
/// The lock expires if this host can't reach the store, and another host may then handle a
/// duplicate.
const MAX_UNCONFIRMED_WAIT: Duration = Duration::from_secs(5);

/// How often one delivery waits for instances to start again. An outage is one wait, however long it
/// lasts. But a bad message could loop forever if each of its calls made the next start fail, for
/// example because a server limits the rate of logins.
const MAX_FAILED_STARTS: u8 = 3;

/// A call that can start immediately.
pub(super) struct PreparedCall {
    /// A free instance, or why the handler can't be called.
    instance: Result<Box<dyn Call>, Box<Fault>>,
    /// `None` if the handler is granted neither destinations nor a database.
    effects: Option<Box<CallEffects>>,
    role: Role,
}

pub(super) struct Caller {
    pub(super) handler: Arc<dyn Handler>,
    pub(super) subscription: Arc<Subscription>,
    pub(super) limits: BindingLimits,
    pub(super) committer: Committer,
    pub(super) store: Arc<StoreClient>,
    pub(super) carryover: Arc<Carryover>,
    pub(super) recorder: Arc<Recorder>,
    pub(super) unexpected_dead_letter: FirstTime,
}

impl Caller {
    /// Waits for the limits, a transaction and an instance.
    pub(super) async fn prepare(
        &self,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<PreparedCall, NoCall>, Recalled> {
        let prepared = {
            let Attempt { incoming, record, waiter: Waiter { recall, slot }, .. } = &mut *attempt;
            let prepared = pin!(async {
                let permits = self.wait_for_limits(slot, incoming.is_redriven()).await;
                self.acquire_instance(permits, slot, record).await
            });
            recall.run(Until::PauseOrDrain, prepared).await?
        };

        if prepared.is_ok()
            && let (Some(lock), Some(locked_at)) = (&attempt.key_lock, attempt.key_locked_at)
            && locked_at.elapsed() > MAX_UNCONFIRMED_WAIT
            && !Box::pin(self.store.confirm(lock)).await
        {
            return Ok(Err(NoCall::LockUnconfirmed));
        }
        Ok(prepared)
    }

    /// Waits until holds, concurrency limits and rate limits allow a call. Cancel-safe.
    async fn wait_for_limits(&self, slot: &mut Slot, is_redriven: bool) -> Vec<CallPermit<'_>> {
        // A redrive has just waited for the hold. Waiting again would use up the time limit of its
        // call.
        let is_held = || !is_redriven && self.carryover.hold.is_active();

        self.limits.expect_call(slot);
        loop {
            if is_held() {
                slot.free_shared();
                Box::pin(self.carryover.hold.wait_until_over()).await;
            }

            self.limits.acquire(slot).await;
            let permits = self.limits.wait_to_call(slot).await;
            if !is_held() {
                return permits;
            }
        }
    }

    /// Begins the transaction, chooses the version, and waits for its instance. The permits of the
    /// rate limits are spent last, so that calls start evenly spaced. Cancel-safe.
    async fn acquire_instance(
        &self,
        permits: Vec<CallPermit<'_>>,
        slot: &mut Slot,
        record: &mut AttemptRecord<'_>,
    ) -> Result<PreparedCall, NoCall> {
        let mut effects = None;
        if self.committer.has_grants() {
            effects = Some(Box::new(Box::pin(self.committer.begin(record.incoming)).await?));
        }

        // Choose the version this late, because the handler or its secrets may be replaced while
        // the message waits.
        let role = self.choose_role(record);
        let version = record.version.insert(match &role {
            Role::Canary(canary) => canary.version.clone(),
            Role::Baseline(_) | Role::Ordinary => self.handler.version(),
        });

        let ready = match record.aborted_at_size {
            Some(bytes) => version.ready_to_repeat(bytes),
            None => version.ready(),
        };
        let instance = ready.await.map_err(Box::new);
        slot.start_call(permits);
        Ok(PreparedCall { instance, effects, role })
    }

    fn choose_role(&self, record: &AttemptRecord<'_>) -> Role {
        // A canary gets one try. Later ones would only repeat its failure and its effects.
        let is_first_try = record.version.is_none() && record.incoming.may_be_first_delivery();
        if !is_first_try {
            return Role::Ordinary;
        }
        let Some(canary) = self.handler.canary() else { return Role::Ordinary };

        // After a reload has changed the grant, it takes a moment to roll the canary back (T-8).
        if self.committer.has_manual_transactions() {
            return Role::Ordinary;
        }

        // Send the canary no more messages while it can't publish. Each would commit its
        // transaction, and might then be rejected.
        if canary.accepts(record.incoming.message) && !self.committer.is_canary_waiting() {
            Role::Canary(canary)
        } else {
            Role::Baseline(canary) // the active version runs, and the canary is compared with it
        }
    }

    /// Calls the handler, commits and publishes, and starts the hold that the handler asks for.
    pub(super) async fn call(
        &self,
        prepared: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<CallEnd, Recalled> {
        self.recorder.observer.record(Event::CallStarted);
        let role = prepared.role.clone();

        attempt.record.unfinished_call_since = Some(self.subscription.clock.mono());
        let end = match &role {
            Role::Canary(canary) => Box::pin(self.run_canary(canary, prepared, attempt)).await?,
            Role::Baseline(_) | Role::Ordinary => self.run(prepared, attempt).await?,
        };
        attempt.record.unfinished_call_since = None;

        let CallEnd::Finished(call) = &end else { return Ok(end) };
        if let Role::Baseline(canary) = role {
            canary.recorder.record_active(call.is_ack());
        }
        if let Some(hold) = call.report.hold {
            self.carryover.hold_for(hold, self.subscription.clock.mono());
            if let Some(tell_other_hosts) = &self.subscription.on_hold {
                tell_other_hosts(hold);
            }
        }

        match end {
            CallEnd::Finished(call) if call.fault().is_some_and(|it| !it.kind.is_host_fault()) => {
                Ok(Box::pin(self.examine_fault(call, attempt)).await)
            }
            end => Ok(end),
        }
    }

    /// Runs one call of one version, with its commit and its publishing.
    async fn run(
        &self,
        prepared: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<CallEnd, Recalled> {
        let clock = &self.subscription.clock;
        self.recorder.start_span(&mut attempt.record);
        let invocation = self.invocation(&attempt.record, prepared.effects.as_deref());

        let started = clock.mono();
        let report = match prepared.instance {
            Ok(instance) => attempt.waiter.work(instance.run(invocation)).await?,
            Err(fault) => CallReport::fault(*fault),
        };
        let call = TimedReport { report, took: clock.mono().since(started) };

        if call.report.was_aborted {
            return Ok(CallEnd::Aborted(call)); // dropping the effects rolls back
        }
        let Some(effects) = prepared.effects else { return Ok(CallEnd::Finished(call)) };
        let is_canary = matches!(prepared.role, Role::Canary(_));
        Box::pin(self.committer.commit_and_publish(*effects, call, is_canary, attempt)).await
    }

    /// Finds out whether a failed call has failed because of its message. A redriven message stays a
    /// dead letter in any case.
    async fn examine_fault(&self, call: TimedReport, attempt: &mut Attempt<'_>) -> CallEnd {
        if let Some(version) = attempt.record.version.clone()
            && !attempt.incoming.is_redriven()
            && !attempt.record.has_committed
            && attempt.failed_starts < MAX_FAILED_STARTS
            // After a recall, the fault counts as usual.
            && attempt.waiter.work(version.fails_to_start()).await.unwrap_or(false)
        {
            attempt.failed_starts += 1;
            return CallEnd::NotStarted(call);
        }
        CallEnd::Finished(call)
    }

    fn invocation(&self, record: &AttemptRecord<'_>, effects: Option<&CallEffects>) -> Invocation {
        let Subscription { name, source, source_name, settings, .. } = &*self.subscription;
        let origin = self.subscription.origin();
        let message = for_handler(record.incoming.message, origin, settings.reads_dead_letters);

        // If the subscription isn't configured to read dead letters, the handler gets one as an
        // ordinary message. Warn about that once (C-7).
        if !settings.reads_dead_letters
            && is_dead_letter(&message.headers)
            && self.unexpected_dead_letter.is_first()
        {
            log::unexpected_dead_letter(name);
        }

        let span = record.span.get().map(|span| span.clone() as Arc<dyn ParentSpan>);
        Invocation {
            message,
            source: source_name.clone(),
            subscription: name.clone(),
            count: record.incoming.count,
            event_source: source.event_source(),
            lambda_metadata: record.incoming.lambda_metadata(),
            // A lease that can't be extended could end during the call. Calls with a rate limit
            // would pile up while they wait, and then start in a burst.
            may_start_late: source.capabilities().extends_lease
                && self.subscription.rate_limiters.is_empty(),
            effects: effects.unwrap_or(&CallEffects::default()).for_sandbox(span),
        }
    }

    /// Calls a canary and scores it. If the canary doesn't acknowledge, calls the active version
    /// too, and returns that second result.
    async fn run_canary(
        &self,
        canary: &RunningCanary,
        prepared: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<CallEnd, Recalled> {
        let (score, message) = (&canary.recorder, attempt.incoming.message);
        let began_in_outage = score.is_active_failing();

        let mut call = match self.run(prepared, attempt).await? {
            CallEnd::Finished(call) => call,
            // The active version can't take over, because it would repeat the transaction.
            CallEnd::Unpublished(why) => {
                score.record_failure(describe_unpublished(&why, message));
                return Ok(CallEnd::Unpublished(why));
            }
            // That says nothing about the canary. The next try goes to the active version.
            end @ (CallEnd::Interrupted(..)
            | CallEnd::Aborted(_)
            | CallEnd::NotStarted(_)
            | CallEnd::NoCall(_)) => {
                return Ok(end);
            }
        };

        let Some(failure) = describe_failure(&call.report.result, message) else {
            score.record_success();
            call.report.hold = None; // a hold would stop the whole subscription
            return Ok(CallEnd::Finished(call));
        };
        let fault = call.fault().map(|fault| fault.kind);
        self.recorder.retry_after_canary(&attempt.record, &failure, fault);

        // Blame the canary only if the active version handles this message, and wasn't failing on
        // other messages. Otherwise, an outage that affects both may have ended between the two
        // calls.
        let is_excused = began_in_outage
            || score.is_active_failing()
            || fault.is_some_and(|kind| kind.is_host_fault());

        let second = self.run_after_canary(attempt).await;
        let is_handled = second.as_ref().is_ok_and(CallEnd::is_ack);
        score.record_active(is_handled);

        if is_handled && !is_excused {
            score.record_failure(failure);
        } else {
            score.record_inconclusive();
        }
        second
    }

    /// The active version's call continues the canary's. It keeps the slot, and no pause, hold or
    /// drain stops it. But it counts towards the rate limits, which protect the services that both
    /// versions call.
    async fn run_after_canary(&self, attempt: &mut Attempt<'_>) -> Result<CallEnd, Recalled> {
        let Attempt { record, waiter: Waiter { recall, slot }, .. } = attempt;
        let prepared = async {
            let permits = self.limits.wait_to_call(slot).await;
            self.acquire_instance(permits, slot, record).await
        };

        match recall.run(Until::Abort, prepared).await? {
            Ok(prepared) => self.run(prepared, attempt).await,
            Err(why) => Ok(CallEnd::NoCall(why)),
        }
    }
}
