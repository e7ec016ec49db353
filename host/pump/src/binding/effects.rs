//! Commits a call's transaction, and then publishes its messages. `docs/how-it-works/delivery.md` says what a
//! crash leaves behind at each step.
//!
//! To avoid deadlocks, a message acquires resources in this order: key, slot, rate limits,
//! connection, mark, instance. It ends its transaction before it waits again for a resource earlier
//! in that list.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::activity::CallRecord;
use pumphouse_contract::decide::COMMITTED_MARKER;
use pumphouse_contract::ports::{
    BoxFuture, CommitError, Effects, Event, Interruption, Operation, Outbox, ParentSpan,
    ProcessSpan, RetryCause, StoredMark,
};
use pumphouse_contract::store::IdHash;
use pumphouse_contract::{
    Backoff, CallReport, Count, Decision, Fault, FaultKind, Jitter, Outcome, Reason,
    RejectionCause, full_backoff,
};
use tokio::time::{sleep, timeout};

use super::canary::{MAX_NEW_DESTINATION_RETRIES, add_canary_prefix, strip_canary_prefix};
use super::database::OpenTransaction;
use super::publisher::PublishFailure;
use super::{
    Attempt, Binding, Detour, Input, MustRelease, TimedReport, deduplicate, random_jitter,
    wait_for_others,
};
use crate::effects::pending::PendingMessages;
use crate::health::OUTAGE_RETRY_DELAY;
use crate::outbox::{self, CallOutbox};

const PUBLISH_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(100),
    max: Duration::from_secs(5),
    jitter: Jitter::Equal,
};

/// Extra time for the commit, and again for publishing, once the message must be released.
const GRACE: Duration = Duration::from_secs(1);

/// The transaction and the outbox of one call. Dropping it rolls back and publishes nothing.
pub(super) struct CallEffects {
    transaction: Option<OpenTransaction>,
    outbox: Option<Arc<CallOutbox>>,
}

impl CallEffects {
    /// The references that the sandbox uses during the call.
    pub(super) fn lend(effects: Option<&Self>, span: Option<Arc<dyn ProcessSpan>>) -> Effects {
        let span = span.map(|span| span as Arc<dyn ParentSpan>);
        let Some(Self { transaction, outbox }) = effects else {
            return Effects { span, ..Effects::default() };
        };
        if let (Some(outbox), Some(span)) = (outbox, &span) {
            outbox.set_trace(span.context());
        }

        Effects {
            outbox: outbox.clone().map(|outbox| outbox as Arc<dyn Outbox>),
            transaction: transaction.as_ref().map(|transaction| transaction.lend() as _),
            span,
        }
    }
}

/// Why the database, and not the handler's answer, decides what happens next.
pub(super) enum DatabaseDetour {
    /// An earlier call has committed a mark that stops the message.
    Marked(StoredMark),
    /// No transaction could begin.
    Unavailable,
    /// The transaction of this call failed, and another call may succeed.
    Interrupted(Interruption, Box<TimedReport>),
    /// The transaction is committed, but its messages can't be published, for this reason.
    Unpublishable(String),
}

impl Binding {
    /// Waits until the duplicates that came earlier have ended their transactions.
    pub(super) async fn wait_for_duplicates(
        &self,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<(), MustRelease> {
        if let Some(database) = &self.database {
            let key = deduplicate::identity(&self.settings, input).into_owned();
            let guard = wait_for_others(input, &mut attempt.slot, database.lock_key(key)).await?;
            attempt.key_guard = Some(guard);
        }
        Ok(())
    }

    /// Returns the future that prepares the effects of a call, or `None` if the handler is granted
    /// none. The future doesn't borrow `input`, so it can be passed to `input`'s `wait_` methods.
    /// Cancel-safe.
    pub(super) fn begin_effects<I: Input>(
        &self,
        input: &I,
    ) -> Option<BoxFuture<'_, Result<Box<CallEffects>, Detour>>> {
        let new_outbox = || Arc::new(self.new_outbox(input, deduplicate::id_hash(input)));
        let outbox = self.publisher.has_destinations().then(new_outbox);
        if outbox.is_none() && self.database.is_none() {
            return None;
        }

        let mark = deduplicate::mark(&self.settings, input);
        Some(Box::pin(async move {
            let transaction = match &self.database {
                Some(database) => Some(database.begin(mark).await?),
                None => None,
            };
            Ok(Box::new(CallEffects { transaction, outbox }))
        }))
    }

    /// Commits and publishes if the handler has acknowledged, and rolls back if not (P-1, T-1). If
    /// the database or a destination refuses the handler's work, the `ack` becomes a fault, or a
    /// detour if the transaction is already committed.
    pub(super) async fn end_effects(
        &self,
        CallEffects { transaction, outbox }: CallEffects,
        (mut report, took): TimedReport,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<CallReport, Detour> {
        let interrupted = |interruption, report| {
            Detour::from(DatabaseDetour::Interrupted(interruption, Box::new((report, took))))
        };

        if !matches!(report.result, Ok(Outcome::Ack)) {
            if let Err(Fault { kind: FaultKind::Deadline, detail, .. }) = &mut report.result
                && let Some(wait) = transaction.as_ref().and_then(OpenTransaction::lock_wait)
            {
                let deadline = self.settings.deadline;
                *detail = format!("the deadline of {deadline:?} passed while the call {wait}");
            }

            let interruption = match transaction.and_then(OpenTransaction::roll_back) {
                Some(interruption) => Some(interruption),
                None => self.outage_behind_deadline(&report, input).await?,
            };
            return match interruption {
                Some(interruption) => Err(interrupted(interruption, report)),
                None => Ok(report),
            };
        }

        let mut messages = outbox.map(|outbox| outbox.take()).unwrap_or_default();
        if !messages.is_empty()
            && let Some(first) = self.find_earlier_duplicate(input, attempt).await?
        {
            self.new_outbox(input, first).replace_identities(&mut messages);
        }

        if let (Some(database), Some(transaction)) = (&self.database, transaction) {
            let stored = if self.has_marks() { outbox::encode(&messages) } else { Bytes::new() };
            let span = input.delivery_span().start_child(Operation::Commit);
            let stored = if attempt.is_canary { add_canary_prefix(stored) } else { stored };

            let time_left = self.settings.deadline.saturating_sub(took);
            match wait_with_grace(input, transaction.commit(stored, time_left, span)).await? {
                Ok(()) => {
                    attempt.has_committed = true;
                    database.record_commit();
                }
                Err(CommitError::Interrupted(interruption)) => {
                    return Err(interrupted(interruption, report));
                }
                Err(CommitError::Refused(why)) => {
                    let detail = format!("the transaction can't be committed: {why}");
                    report.result = Err(Fault::new(FaultKind::Error, detail));
                    return Ok(report);
                }
            }
        }

        match self.publish(PendingMessages::new(messages), input, attempt).await? {
            Ok(()) => {}
            Err(why) if self.database.is_some() => {
                return Err(DatabaseDetour::Unpublishable(why).into());
            }
            Err(why) => report.result = Err(Fault::new(FaultKind::Error, why)),
        }
        Ok(report)
    }

    /// Checks the database if the call has missed its deadline. Noticing that a server is silent
    /// takes a while, so the deadline may have come first (T-4).
    async fn outage_behind_deadline(
        &self,
        report: &CallReport,
        input: &mut impl Input,
    ) -> Result<Option<Interruption>, MustRelease> {
        match (&self.database, &report.result) {
            (Some(database), Err(fault)) if fault.kind == FaultKind::Deadline => {
                wait_with_grace(input, database.find_outage()).await
            }
            _ => Ok(None),
        }
    }

    /// Fails with [`DatabaseDetour::Marked`] if the message has a mark. Used before a message is
    /// rejected without a call.
    pub(super) async fn look_for_mark(
        &self,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<(), Detour> {
        let mark = deduplicate::mark(&self.settings, input);
        if let (Some(database), Some(mark)) = (&self.database, mark) {
            attempt.slot.lend();
            drop(input.wait_before_call(database.begin(Some(mark))).await??);
        }
        Ok(())
    }

    /// Returns the decision, or `None` when it is time to try the message again.
    pub(super) async fn follow_detour(
        &self,
        detour: DatabaseDetour,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<Option<Decision>, MustRelease> {
        let delay = match detour {
            DatabaseDetour::Marked(stored) => {
                return self.publish_stored(stored, input, attempt).await.map(Some);
            }
            DatabaseDetour::Unpublishable(why) => {
                return Ok(Some(self.give_up_publishing(&why, input, attempt)));
            }
            DatabaseDetour::Unavailable => OUTAGE_RETRY_DELAY,
            DatabaseDetour::Interrupted(interruption, call) => {
                match self.count_interruption(&interruption, input, attempt).await? {
                    Ok(delay) => {
                        self.record_interrupted(interruption, *call, delay, input, attempt);
                        self.limits.add_received(1);
                        delay
                    }
                    Err(fault) => {
                        let (report, took) = *call;
                        let report = CallReport { result: Err(fault), hold: None, ..report };
                        let decision = self.decide(&report, input, attempt);
                        self.record_call(report, took, &decision, input, attempt);
                        return Ok(Some(decision));
                    }
                }
            }
        };

        attempt.slot.lend();
        input.wait_before_call(sleep(delay)).await?;
        Ok(None)
    }

    /// Shows a call that will be repeated in the trace, the metrics and the tail.
    fn record_interrupted(
        &self,
        interruption: Interruption,
        (CallReport { usage, output, .. }, took): TimedReport,
        delay: Duration,
        input: &impl Input,
        attempt: &mut Attempt,
    ) {
        let (cause, why) = match interruption {
            Interruption::Conflict(why) => (RetryCause::Conflict, why),
            Interruption::Outage(why) | Interruption::Disk(why) => (RetryCause::Outage, why),
        };
        self.record_retry(cause, input, attempt);
        self.settings.observer.record(Event::CallInterrupted { took, usage });

        let fault = Some((FaultKind::Host, format!("the transaction was interrupted: {why}")));
        attempt.call = Some(CallRecord { took, fault, output });
        self.show_in_tail(input, attempt, Outcome::Defer(Some(delay)));
        attempt.call = None;
    }

    /// Finishes the work of an earlier call, without calling the handler (T-2).
    async fn publish_stored(
        &self,
        mut stored: StoredMark,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<Decision, MustRelease> {
        attempt.is_canary = strip_canary_prefix(&mut stored.messages);
        attempt.is_duplicate = stored.id != deduplicate::id_hash(input);
        let outbox = self.new_outbox(input, stored.id);
        let published = match outbox.restore(stored.messages) {
            Ok(()) => self.publish(PendingMessages::new(outbox.take()), input, attempt).await?,
            Err(why) => Err(why),
        };

        if let Err(why) = published {
            return Ok(self.give_up_publishing(&why, input, attempt));
        }
        self.settings.observer.record(Event::Duplicate);
        Ok(Decision::Ack)
    }

    /// Publishes until every message is confirmed (P-2), however long a destination is unavailable
    /// (P-7). The inner error says why a destination refuses a message, or why a canary's new
    /// destination doesn't work.
    async fn publish(
        &self,
        pending: PendingMessages,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<Result<(), String>, MustRelease> {
        if self.database.is_some() {
            // The transaction has ended, so the next message can have its key and its connection.
            attempt.forget_transaction();
            attempt.slot.end_call();
        }

        input.start_span(&self.name);
        let span = input.delivery_span().get().cloned();

        if !attempt.is_canary {
            self.publisher.require_destinations(&pending);
        }

        let mut waiting_canary = None;
        let mut failures = Count(0);
        loop {
            let published = self.publisher.publish_unconfirmed(&pending, span.as_deref());
            let result = wait_with_grace(input, published).await;
            attempt.published = pending.confirmed().into();
            match result? {
                Ok(()) => return Ok(Ok(())),
                Err(PublishFailure::Refused(why)) => return Ok(Err(why)),
                Err(PublishFailure::Outage) => {}
                Err(PublishFailure::NewDestination(why)) => {
                    if failures.0 >= MAX_NEW_DESTINATION_RETRIES {
                        return Ok(Err(why));
                    }
                    waiting_canary.get_or_insert_with(|| self.waiting_canary_calls.token());
                }
            }

            // Other subscriptions must not wait for this outage.
            attempt.slot.lend();
            attempt.suspect_lock = None;

            // A drain ends this wait, because a reload may have replaced the destination.
            input.wait_before_call(sleep(PUBLISH_BACKOFF.after(failures, random_jitter()))).await?;
            failures = Count(failures.0.saturating_add(1));
        }
    }

    /// Decides about a message whose transaction is committed, but whose messages can't be
    /// published (T-6).
    fn give_up_publishing(&self, why: &str, input: &impl Input, attempt: &mut Attempt) -> Decision {
        let (kind, reason) = (FaultKind::Host, Reason::DeliveryError);
        let detail = if attempt.is_duplicate {
            format!("it is a duplicate, and the messages of its original can't be published: {why}")
        } else {
            format!("{COMMITTED_MARKER}{why}")
        };

        // Without a mark, each further delivery would repeat the transaction.
        let decision = if self.has_marks() && self.subscription.sinks.for_reason(reason).is_none() {
            let policy = &self.subscription.settings.policy;
            let delay = full_backoff(&input.info(), policy, random_jitter());
            Decision::Release { delay, is_shortened: false }
        } else {
            Decision::Reject(reason, RejectionCause::Fault(kind, detail.clone()))
        };

        let report = CallReport::fault(Fault::new(kind, detail));
        self.record_call(report, Duration::ZERO, &decision, input, attempt);
        decision
    }

    /// `first` is the message that began the work: this one, or an earlier duplicate (P-3).
    fn new_outbox(&self, input: &impl Input, first: IdHash) -> CallOutbox {
        // Unlike an id, a key in a header stands for new work if it returns after its `ttl`.
        let key = deduplicate::identity(&self.settings, input);
        let is_id = IdHash::of(&key) == first;
        let identity = if is_id { key } else { format!("{key} {}", first.0).into() };
        self.publisher.new_outbox(input.message().clone(), &identity)
    }

    fn has_marks(&self) -> bool {
        self.settings.has_marks_in_database()
    }
}

/// Waits for a step that follows a call. If the message must be released, the step still gets
/// [`GRACE`] to finish, because giving up would repeat work that is nearly done.
async fn wait_with_grace<F: Future>(
    input: &mut impl Input,
    step: F,
) -> Result<F::Output, MustRelease> {
    let mut step = pin!(step);
    match input.wait_during_call(&mut step).await {
        Ok(output) => Ok(output),
        Err(MustRelease) => timeout(GRACE, step).await.or(Err(MustRelease)),
    }
}
