//! Calls a handler, in two steps: [`Caller::prepare`] waits for everything that the call needs, and
//! [`Caller::call`] runs it. The steps are separate so that `crash_guard.rs` can record in between
//! that a call is about to start.
//!
//! A message that shares its call gets its [`PreparedCall`] from `batch.rs` instead. Every call
//! ends up in [`Caller::execute`], where a message that runs alone is a batch of one.
//!
//! A wait fails with `Recalled` if a pause, a shutdown or a lost lease cancels it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::batch::check_length;
use pumphouse_contract::concurrency::Trouble;
use pumphouse_contract::copy::{for_handler, is_dead_letter};
use pumphouse_contract::ports::{
    Batch, Call, Effects, Event, Handler, Invocation, ParentSpan, ProcessSpan,
};
use pumphouse_contract::{CallReport, Fault, FaultKind, Outcome};
use tokio::sync::oneshot;

use super::attempt::Attempt;
use super::call_end::{CallEnd, Ending, NoCall};
use super::commit::Committer;
use super::repeat::repeat_after;
use super::role::Role;
use super::store::StoreClient;
use super::undone_commit;
use crate::carryover::Carryover;
use crate::effects::CallEffects;
use crate::effects::transaction::OpenTransaction;
use crate::limits::rate::CallPermit;
use crate::limits::{BindingLimits, Slot};
use crate::outbox::CallOutbox;
use crate::record::Recorder;
use crate::record::attempt::{AttemptRecord, TimedReport};
use crate::record::log::{self, FirstTime};
use crate::settings::Subscription;
use crate::waiter::{Recall, Recalled, Until, Waiter};

/// A message's call that has everything it needs, and can start immediately.
pub(super) struct PreparedCall {
    role: Role,
    kind: CallKind,
}

enum CallKind {
    Alone(ReadyCall),
    Shared(SharedCall),
}

/// The resources that were acquired for a call.
pub(super) struct ReadyCall {
    /// A free instance, or why the handler can't be called.
    pub(super) instance: Result<Box<dyn Call>, Box<Fault>>,
    /// `None` if the handler has no database.
    pub(super) transaction: Option<Box<OpenTransaction>>,
}

/// A message's part in a call that the task of its batch makes.
pub(super) struct SharedCall {
    /// The number of messages in the batch.
    pub(super) size: usize,
    pub(super) outbox: Option<Arc<CallOutbox>>,
    /// Receives this message's part of the result. It closes without a value if the call is
    /// aborted, because of a shutdown or because any message of the batch has lost its lease.
    pub(super) answer: oneshot::Receiver<CallEnd>,
}

impl PreparedCall {
    pub(super) fn shared(role: Role, call: SharedCall) -> Self {
        Self { role, kind: CallKind::Shared(call) }
    }
}

/// Makes the calls of one handler of a subscription.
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
    /// Waits for the limits, a transaction and an instance. The inner error says why there is no
    /// call, for example because the message was already handled.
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
            && let Some(key) = &attempt.key_lock
            && !Box::pin(self.store.confirm(key)).await
        {
            return Ok(Err(NoCall::LockUnconfirmed));
        }
        Ok(prepared)
    }

    /// Waits until holds, concurrency limits and rate limits allow a call. Cancel-safe.
    async fn wait_for_limits(&self, slot: &mut Slot, is_redriven: bool) -> Vec<CallPermit<'_>> {
        // A redriven dead letter has already waited for the hold, in `redrive.rs`. Waiting again
        // here would use up the time limit of its call.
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

    /// Waits until holds and rate limits allow a message to join a batch (B-7). The batch itself
    /// waits for the concurrency limits.
    pub(super) async fn wait_for_rate(&self, attempt: &mut Attempt<'_>) -> Result<(), Recalled> {
        let Waiter { recall, slot } = &mut attempt.waiter;
        slot.free_shared();
        let allowed = async {
            self.carryover.hold.wait_until_over().await;
            let permits = self.limits.wait_to_call(slot).await;
            slot.start_call(permits);
        };
        recall.run(Until::PauseOrDrain, allowed).await
    }

    /// Begins the transaction, chooses the version, and waits for its instance. Only then tells the
    /// rate limits that the call starts. If it told them earlier, calls that had waited for an
    /// instance could start in a burst. Cancel-safe.
    pub(super) async fn acquire_instance(
        &self,
        permits: Vec<CallPermit<'_>>,
        slot: &mut Slot,
        record: &mut AttemptRecord<'_>,
    ) -> Result<PreparedCall, NoCall> {
        let mut transaction = None;
        if let Some(database) = &self.committer.database {
            transaction = Some(Box::new(Box::pin(database.begin(record.incoming)).await?));
        }

        // Choose the version this late, because the handler or its secrets may be replaced while
        // the message waits.
        let role = self.choose_role(record);
        let version = record.version.insert(self.version_for(&role));

        let ready = match record.aborted_at_size {
            Some(bytes) => version.ready_to_repeat(bytes),
            None => version.ready(),
        };
        let instance = ready.await.map_err(Box::new);
        slot.start_call(permits);
        Ok(PreparedCall { role, kind: CallKind::Alone(ReadyCall { instance, transaction }) })
    }

    /// Calls the handler, commits and publishes. The inner error says why the active version
    /// couldn't take a message that a canary has failed.
    pub(super) async fn call(
        &self,
        prepared: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<Result<CallEnd, NoCall>, Recalled> {
        self.recorder.observer.record(Event::CallStarted);
        let role = prepared.role.clone();
        let follows_failed_batch = attempt.failed_batch.is_some();

        attempt.record.unfinished_call_since = Some(self.subscription.clock.mono());
        let end = match &role {
            Role::Canary(canary) => Box::pin(self.run_canary(canary, prepared, attempt)).await?,
            Role::Baseline(_) | Role::Ordinary => Ok(self.run(prepared, attempt).await?),
        };
        attempt.record.unfinished_call_since = None;

        let mut end = match end {
            Ok(end) if end.is_finished() => end,
            other => return Ok(other),
        };
        // Record whether the active version works, for comparison with the canary. After a failed
        // batch, don't record the separate calls of its messages. Their successes would hide that
        // the active version fails on batches.
        if let Role::Baseline(canary) = role
            && !follows_failed_batch
        {
            canary.recorder.record_active(end.is_ack());
        }

        if end.call.fault().is_some_and(|it| !it.kind.is_host_fault())
            && Box::pin(self.has_failed_to_start(attempt)).await
        {
            end.ending = Ending::NotStarted;
        }
        Ok(Ok(end))
    }

    /// Runs one call of one version. If the handler acknowledges, commits its transaction and
    /// publishes its messages.
    pub(super) async fn run(
        &self,
        PreparedCall { role, kind }: PreparedCall,
        attempt: &mut Attempt<'_>,
    ) -> Result<CallEnd, Recalled> {
        let (mut end, outbox) = match kind {
            CallKind::Alone(ready) => self.run_alone(ready, &role, attempt).await?,
            CallKind::Shared(shared) => Box::pin(wait_for_answer(shared, attempt)).await?,
        };

        let Ending::Finished { has_committed } = end.ending else { return Ok(end) };
        attempt.record.has_committed |= has_committed && end.is_ack();

        if let Some(batch) = attempt.failed_batch.take()
            && end.is_ack()
            && attempt.record.version.as_ref().is_some_and(|it| it.digest() == batch.digest)
        {
            batch.record_message_ack();
        }
        if end.is_ack() && self.committer.has_grants() {
            let is_canary = matches!(role, Role::Canary(_));
            Box::pin(self.committer.publish_outbox(outbox, &mut end, is_canary, attempt)).await?;
        }
        Ok(end)
    }

    /// Makes a call with only this message. Also returns the message's outbox.
    async fn run_alone(
        &self,
        ReadyCall { instance, transaction }: ReadyCall,
        role: &Role,
        attempt: &mut Attempt<'_>,
    ) -> Result<(CallEnd, Option<Arc<CallOutbox>>), Recalled> {
        attempt.record.batch_size = 1;
        let (invocation, outbox) = self.describe(&mut attempt.record);
        let effects = CallEffects { transaction, outboxes: Vec::from_iter(outbox.clone()) };
        let span = attempt.record.span.get().cloned();

        let call =
            self.execute(instance, invocation.into(), effects, role, span, attempt.waiter.recall);
        let CallEnd { call: TimedReport { report, took }, ending } = call.await?;
        Ok((CallEnd { call: TimedReport { report: report.into_only(), took }, ending }, outbox))
    }

    /// Calls the handler with a batch, starts the hold that it asks for, and ends the transaction.
    /// `span` is the parent of the call's requests and statements.
    pub(super) async fn execute(
        &self,
        instance: Result<Box<dyn Call>, Box<Fault>>,
        mut batch: Batch,
        effects: CallEffects,
        role: &Role,
        span: Option<Arc<dyn ProcessSpan>>,
        recall: Recall<'_>,
    ) -> Result<CallEnd<Vec<Outcome>>, Recalled> {
        let (clock, is_canary) = (&self.subscription.clock, matches!(role, Role::Canary(_)));
        let span = span.map(|span| span as Arc<dyn ParentSpan>);
        effects.lend_to(&mut batch, span.as_ref());

        let (started, size) = (clock.mono(), batch.size());
        let report = match instance {
            Ok(instance) => recall.run(Until::Abort, instance.run_batch(batch)).await?,
            Err(fault) => CallReport::fault(*fault).into(),
        };
        let mut report = report.map_result(|result| check_length(result?, size));
        let took = clock.mono().since(started);

        // Ignore a canary's hold, because it would stop the active version too.
        if is_canary {
            report.hold = None;
        }
        if let Some(hold) = report.hold {
            self.start_hold(hold);
        }
        if report.hold.is_some() || report.trouble == Some(Trouble::Throttling) {
            self.limits.record_throttling(started, report.hold.unwrap_or_default(), clock.mono());
        }

        let mut ending = if report.was_aborted {
            Ending::Aborted // dropping the effects rolls back
        } else if effects.transaction.is_some() {
            let span = span.as_deref();
            Box::pin(self.committer.commit(effects, &mut report, took, is_canary, span, recall))
                .await?
        } else {
            Ending::Finished { has_committed: false }
        };
        if report.has_write_after_commit && !self.committer.repeats_writes() {
            undone_commit::prevent_repeat(&mut report, &mut ending, is_canary);
        }
        Ok(CallEnd { call: TimedReport { report, took }, ending })
    }

    fn start_hold(&self, hold: Duration) {
        self.carryover.hold.extend(hold);
        if let Some(tell_other_hosts) = &self.subscription.on_hold {
            tell_other_hosts(hold);
        }
    }

    /// Whether a call has failed only because the handler's instances don't start at all. Finding
    /// out starts an instance, so it is skipped if the call wouldn't be repeated anyway.
    async fn has_failed_to_start(&self, attempt: &mut Attempt<'_>) -> bool {
        let Some(version) = attempt.record.version.clone() else { return false };
        repeat_after(&Ending::NotStarted, &attempt.facts()).is_some()
            // If the check is cancelled, the fault counts as usual.
            && attempt.waiter.work(version.fails_to_start()).await.unwrap_or(false)
    }

    /// Prepares a message for a call, and starts its span. Returns the message as the handler gets
    /// it, and a new outbox if the handler may publish.
    pub(super) fn describe(
        &self,
        record: &mut AttemptRecord<'_>,
    ) -> (Invocation, Option<Arc<CallOutbox>>) {
        self.recorder.start_span(record);
        let outbox = self.committer.outbox_for(record.incoming);
        if let (Some(outbox), Some(context)) = (&outbox, record.span.context()) {
            outbox.set_trace(context);
        }
        (self.invocation(record), outbox)
    }

    fn invocation(&self, record: &AttemptRecord<'_>) -> Invocation {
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

        Invocation {
            message,
            source: source_name.clone(),
            subscription: name.clone(),
            count: record.incoming.count,
            event_source: source.event_source(),
            lambda_metadata: record.incoming.lambda_metadata(),
            // Starting late means waiting a moment for an idle instance. That is unsafe if the
            // lease can't be extended, because it could then end during the call. With a rate
            // limit, the waiting calls would pile up, and then start in a burst.
            may_start_late: source.capabilities().extends_lease
                && self.subscription.rate_limiters.is_empty(),
            effects: Effects::default(),
        }
    }
}

/// Waits for the call of a message's batch. Also returns the message's outbox.
async fn wait_for_answer(
    SharedCall { size, outbox, answer }: SharedCall,
    attempt: &mut Attempt<'_>,
) -> Result<(CallEnd, Option<Arc<CallOutbox>>), Recalled> {
    attempt.record.batch_size = size;
    if let Ok(answer) = answer.await {
        return Ok((answer, outbox));
    }

    // The batch was aborted. If a shutdown or this message's own lease is the cause, the check
    // below fails. Otherwise, another member has lost its lease, and this message can still run
    // alone.
    attempt.waiter.recall.check_for_abort().await?;
    let detail = "its batch was aborted, because the lease of another message ended";
    let report = CallReport::fault(Fault::new(FaultKind::Host, detail));
    let call = TimedReport { report, took: Duration::ZERO };
    Ok((CallEnd { call, ending: Ending::BatchFailed(None) }, None))
}
