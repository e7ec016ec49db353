//! Tells operators what has happened to messages.
//!
//! Each attempt has one [`AttemptRecord`]. The [`Recorder`] reports it, with the decision, to the
//! metrics, the log, the trace, `pumphouse tail`, the binding's health, and the counts that the
//! status shows. It reports in three separate steps, because during an outage hours can pass
//! between them:
//!
//! 1. [`Recorder::call_ended`]: the handler has answered or failed.
//! 2. [`Recorder::attempt_ended`]: the binding has decided, and any dead letter has been sent.
//! 3. [`Recorder::confirmed`]: the broker or the store has made the decision final.
//!
//! `subscription.rs` records what concerns no single handler, such as telling the broker to remove
//! or release a message. Single requests, such as a commit or the publishing of a dead letter, are
//! reported where they are made.

pub(crate) mod activity;
pub(crate) mod attempt;
pub(crate) mod log;
pub(crate) mod oldest;
pub(crate) mod removals;
pub(crate) mod results;
pub(crate) mod spans;
pub(crate) mod subscription;
pub(crate) mod tail;

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::activity::{CallRecord, DeliveryRecord};
use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::health::Results;
use pumphouse_contract::ports::{
    Action, DeliveryResult, Event, Handler, Observer, Ordering, RetryCause, SpanSubject, Version,
};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    CallReport, Decision, Fault, FaultKind, Message, Mono, Outcome, Rejection,
};

use self::activity::ActivityRecorder;
use self::attempt::{AttemptRecord, TimedReport};
use self::log::{MAX_TEXT_BYTES, short_id};
use self::results::{Unfinished, UnfinishedKind};
use self::spans::DeliverySpan;
use self::subscription::SubscriptionRecorder;
use crate::incoming::Incoming;
use crate::settings::{BindingSettings, Subscription};
use crate::verdict::STALLED_AFTER_SECONDS;

/// A handler that defers a new message for longer schedules it, and doesn't wait out an outage.
const MAX_OUTAGE_DELAY: Duration = Duration::from_mins(15);

/// Records the attempts of one binding. A pump has one more, for messages that match no binding.
pub(crate) struct Recorder {
    /// The handler's full name, or `TENANT/*` for unmatched messages.
    pub(crate) name: Arc<str>,
    pub(crate) observer: Arc<dyn Observer>,
    pub(crate) activity: Arc<ActivityRecorder>,
    /// `None` for unmatched messages.
    handler: Option<Arc<dyn Handler>>,
    parent: Arc<SubscriptionRecorder>,
}

impl Recorder {
    pub(crate) fn new(
        parent: &Arc<SubscriptionRecorder>,
        binding: Option<&BindingSettings>,
    ) -> Self {
        let (name, observer) = match binding {
            Some(binding) => (binding.handler_name(), &binding.observer),
            None => (parent.subscription.all_handlers(), &parent.subscription.observer),
        };
        let activity = parent.carryover.activity_of(&name);
        match binding {
            Some(binding) => activity.results.set_version(&*binding.handler.version()),
            None => activity.results.clear(), // a reload may have repaired the filters
        }

        Self {
            activity,
            name,
            observer: observer.clone(),
            handler: binding.map(|binding| binding.handler.clone()),
            parent: parent.clone(),
        }
    }

    /// Counts and logs the call that has led to this decision, and adds it to the record.
    pub(crate) fn call_ended(
        &self,
        record: &mut AttemptRecord<'_>,
        call: TimedReport,
        decision: &Decision,
    ) {
        if let Ok(Outcome::Defer(_)) = call.report.result {
            self.activity.deferred.increment();
        }
        if let Some(fault) = call.fault()
            && let Some(version) = self.version(record)
        {
            let now = self.subscription().clock.wall();
            let times = self.activity.record_fault(fault, version.digest(), now);
            log::fault(fault, times, &*version, || record.log_span());
        }

        self.observer.record(Event::CallEnded {
            message_id: &record.incoming.message.id,
            decision,
            fault: call.fault().map(|fault| fault.kind),
            count: record.incoming.count,
            took: call.took,
            usage: call.report.usage,
        });
        record.call = Some(call);
    }

    /// Records a call that was aborted because its message's lease was lost. It counts as a fault
    /// of the host.
    pub(crate) fn call_lost_lease(
        &self,
        record: &mut AttemptRecord<'_>,
        started: Mono,
        decision: &Decision,
    ) {
        let detail = "the call was aborted, because its message's lease could not be extended";
        let report = CallReport::fault(Fault::new(FaultKind::Host, detail));
        let took = self.subscription().clock.mono().since(started);
        self.call_ended(record, TimedReport { report, took }, decision);
    }

    /// Records a call that a shutdown has aborted.
    pub(crate) fn call_aborted(&self, message: &Message) {
        log::call_aborted(&self.subscription().name, message);
        self.observer.record(Event::CallAborted);
    }

    /// Records the end of an attempt. `action` is what the decision means at the source: a
    /// rejection becomes a removal if its dead letter is published, and a release if not. It is
    /// `None` for a redrive, where a dead letter goes to its handler without the source.
    pub(crate) fn attempt_ended(
        &self,
        record: &mut AttemptRecord<'_>,
        decision: &Decision,
        action: Option<Action>,
    ) {
        if record.call.is_none() {
            self.count_without_call(record, decision);
        }
        if let Some(Action::Release(delay)) = action
            && let Decision::Release { is_shortened: true, .. } = decision
        {
            self.observer.record(Event::DelayShortened);
            self.parent.delay_shortened(record, delay);
        }
        // A failed redrive doesn't count against the binding's health, because it says nothing
        // about the source's messages.
        if let Some(action) = action {
            self.record_unfinished_attempt(record, decision, action);
            // This message doesn't wait for its hold, but all others do.
            let hold = record.call.as_ref().and_then(|it| it.report.hold);
            if *decision != Decision::Ack
                && hold >= Some(Duration::from_secs(STALLED_AFTER_SECONDS))
            {
                self.record_hold(record, hold);
            }
        }
        self.end_span(record, decision);

        self.show_in_tail(record, || match (decision, action) {
            (_, Some(Action::Release(delay))) => Outcome::Defer(Some(delay)),
            (Decision::Release { .. }, _) => Outcome::Defer(None),
            // A redriven message that is skipped as a duplicate stays a dead letter, so don't show
            // it as acknowledged.
            (Decision::Ack, None) if record.mark_may_be_of_other_message => Outcome::Defer(None),
            (Decision::Ack, _) => Outcome::Ack,
            (Decision::Reject(reason, cause), _) => {
                let description = shorten(&cause.to_string(), MAX_TEXT_BYTES);
                Outcome::Reject(Rejection { reason: *reason, description })
            }
        });
    }

    /// Counts a message as handled or rejected. Call it only after the broker or the store has
    /// confirmed the decision, because until then the message may come back.
    pub(crate) fn confirmed(
        &self,
        incoming: &Incoming<'_>,
        decision: &Decision,
        called: Option<&Arc<dyn Version>>,
    ) {
        self.activity.record_done(decision);
        if *decision != Decision::Ack || self.is_for_unmatched() {
            return;
        }
        let is_success = match called {
            // The first test spares most messages a look at the current version.
            Some(it) => self.activity.results.is_of_version(&**it) || self.is_current(Some(&**it)),
            // A skipped duplicate doesn't show that the handler works. But a skipped retry is the
            // end of a message that may have counted as failed.
            None => !incoming.may_be_first_delivery(),
        };
        if is_success {
            self.record_success(incoming);
        }
    }

    /// For the recorder of unmatched messages, a success is a message that has found a handler.
    pub(crate) fn record_success(&self, incoming: &Incoming<'_>) {
        let now = self.subscription().clock.wall();
        self.activity.results.record_success(
            &incoming.message.id,
            incoming.may_be_first_delivery(),
            now,
        );
    }

    /// Records that the broker didn't confirm a decision, so that the message comes back.
    pub(crate) fn not_removed(&self, incoming: &Incoming<'_>, error: &str, retry_in: Duration) {
        let cause = format!("the broker didn't remove a message: {error}");
        self.record_unfinished(incoming, None, UnfinishedKind::Failed, &cause, Some(retry_in));
    }

    /// The recent results of the handler's current version.
    pub(crate) fn results(&self) -> Results {
        self.follow_version();
        self.activity.results.get(&self.name, self.subscription().clock.wall())
    }

    /// Reports a call that will be repeated after a hold. Sends the call to `tail` and the trace,
    /// and then clears it from the record. A hold can be long, so the next call gets a new span.
    pub(crate) fn retry_after_hold(&self, record: &mut AttemptRecord<'_>, decision: &Decision) {
        self.record_hold(record, record.call.as_ref().and_then(|it| it.report.hold));
        self.end_span(record, decision);
        self.show_in_tail(record, || Outcome::Defer(None));

        record.span = DeliverySpan::default();
        record.call = None;
        record.published.clear();
    }

    /// Reports a call that will be repeated, because the host has aborted it for lack of memory or
    /// connections.
    pub(crate) fn retry_after_abort(&self, record: &mut AttemptRecord<'_>, call: TimedReport) {
        if let Some(fault) = call.fault()
            && let Some(version) = self.version(record)
        {
            log::call_repeated(fault, &*version, || record.log_span());
        }
        self.retry(record, call, RetryCause::Shortage, Duration::ZERO);
    }

    /// Reports a call that will be repeated after `delay`. It doesn't count as a failure.
    pub(crate) fn retry(
        &self,
        record: &mut AttemptRecord<'_>,
        call: TimedReport,
        cause: RetryCause,
        delay: Duration,
    ) {
        add_retry_to_span(record, cause);
        self.observer.record(Event::CallInterrupted { took: call.took, usage: call.report.usage });

        record.call = Some(call);
        self.show_in_tail(record, || Outcome::Defer(Some(delay)));
        record.call = None;
    }

    /// Reports that a canary has failed a message, which now goes to the active version.
    pub(crate) fn retry_after_canary(
        &self,
        record: &AttemptRecord<'_>,
        failure: &CanaryFailure,
        fault: Option<FaultKind>,
    ) {
        if let Some(canary) = self.version(record) {
            log::canary_failed(failure, fault, &*canary, || record.log_span());
        }
        add_retry_to_span(record, RetryCause::Canary);
    }

    /// Starts the attempt's span in the trace, unless it has already started.
    pub(crate) fn start_span(&self, record: &mut AttemptRecord<'_>) {
        let incoming = record.incoming;
        let subject = SpanSubject::Message(incoming.message, incoming.count);
        record.span.start(self.subscription(), &self.name, subject);
    }

    /// The version that got the message, or the current one if the message didn't get that far.
    /// `None` for an unmatched message.
    pub(crate) fn version(&self, record: &AttemptRecord<'_>) -> Option<Arc<dyn Version>> {
        record.version.clone().or_else(|| Some(self.handler.as_ref()?.version()))
    }

    fn count_without_call(&self, record: &AttemptRecord<'_>, decision: &Decision) {
        if self.is_for_unmatched() && record.incoming.decode_error().is_none() {
            self.observer.record(Event::Unmatched);
        }
        match *decision {
            Decision::Ack if self.is_for_unmatched() => {}
            Decision::Ack => self.observer.record(Event::Duplicate),
            Decision::Reject(reason, _) => {
                self.observer.record(Event::RejectedWithoutCall { reason })
            }
            // `SubscriptionRecorder` counts the releases without a call.
            Decision::Release { .. } => {}
        }
    }

    /// Counts the attempt against the binding's health, unless the message is done.
    fn record_unfinished_attempt(
        &self,
        record: &AttemptRecord<'_>,
        decision: &Decision,
        action: Action,
    ) {
        use UnfinishedKind::{Delayed, Failed, Released};

        let result = record.call.as_ref().map(|call| &call.report.result);
        let (kind, cause) = match (decision, result) {
            (Decision::Ack, _) => return,
            (Decision::Release { .. }, Some(Ok(Outcome::Defer(Some(delay)))))
                if *delay > MAX_OUTAGE_DELAY && record.incoming.may_be_first_delivery() =>
            {
                return;
            }
            (_, Some(Err(Fault { kind, detail, .. }))) => {
                (Failed, format!("handler failed ({kind}): {detail}"))
            }
            (Decision::Reject(_, cause), _) => (Failed, format!("a message was rejected: {cause}")),
            (_, Some(Ok(Outcome::Defer(delay)))) => {
                let kind = if delay.is_some() { Delayed } else { Failed };
                (kind, "the handler deferred a message".to_owned())
            }
            _ => (Released, "a message was released without an answer from the handler".to_owned()),
        };

        let retry_in = if let Action::Release(delay) = action { Some(delay) } else { None };
        self.record_unfinished(record.incoming, record.version.as_deref(), kind, &cause, retry_in);
    }

    fn record_hold(&self, record: &AttemptRecord<'_>, hold: Option<Duration>) {
        let id = short_id(record.incoming.message);
        let cause = format!("message {id} asked for a hold, which `pumphouse resume` ends");
        let called = record.version.as_deref();
        self.record_unfinished(record.incoming, called, UnfinishedKind::Held, &cause, hold);
    }

    fn record_unfinished(
        &self,
        incoming: &Incoming<'_>,
        called: Option<&dyn Version>,
        kind: UnfinishedKind,
        cause: &str,
        retry_in: Option<Duration>,
    ) {
        if !self.is_current(called) {
            return;
        }

        let Subscription { source, clock, .. } = self.subscription();
        let is_ordered = source.capabilities().ordering == Ordering::Key;
        let blocks_key = is_ordered && incoming.message.ordering_key.is_some();
        let unfinished = Unfinished {
            message_id: &incoming.message.id,
            kind,
            blocks_others: blocks_key || kind == UnfinishedKind::Held,
            is_first_delivery: incoming.may_be_first_delivery(),
            retry_in,
            cause: shorten(cause, MAX_TEXT_BYTES),
        };
        self.activity.results.record_unfinished(unfinished, clock.wall());
    }

    /// Whether a call's result counts for the health. That of a canary doesn't, nor that of a call
    /// which has outlasted a deployment.
    fn is_current(&self, called: Option<&dyn Version>) -> bool {
        self.follow_version();
        called.is_none_or(|called| self.activity.results.is_of_version(called))
    }

    fn follow_version(&self) {
        if let Some(handler) = &self.handler {
            self.activity.results.set_version(&*handler.version());
        }
    }

    fn end_span(&self, record: &mut AttemptRecord<'_>, decision: &Decision) {
        // A duplicate gets a span although it had no call. No span is started here for a message
        // that returns to its source without a call, or for one that matches no handler.
        if !matches!(decision, Decision::Release { .. }) && !self.is_for_unmatched() {
            self.start_span(record);
        }
        let Some(span) = record.span.get() else { return };

        match (&record.call, self.version(record)) {
            (Some(call), Some(version)) => {
                let fault = call.fault().map(|fault| fault.kind);
                span.end(DeliveryResult::Called { decision, fault, version: version.digest() });
            }
            _ => span.end(DeliveryResult::NotCalled(decision)),
        }
    }

    fn show_in_tail(&self, record: &AttemptRecord<'_>, outcome: impl FnOnce() -> Outcome) {
        let Subscription { name, tail, clock, .. } = self.subscription();
        if !tail.is_watching(name) {
            return;
        }

        let call = record.call.as_ref().map(|call| CallRecord {
            took: call.took,
            batch_size: record.batch_size,
            fault: call.fault().map(|fault| (fault.kind, fault.detail.clone())),
            output: call.report.output.clone(),
        });
        tail.push(DeliveryRecord {
            at: clock.wall(),
            subscription: name.clone(),
            handler: self.name.clone(),
            message_id: short_id(record.incoming.message),
            version: self.version(record).map(|it| it.digest().to_owned()).unwrap_or_default(),
            count: record.incoming.count,
            outcome: outcome(),
            call,
            published: record.published.iter().take(tail::MAX_PUBLISHED).cloned().collect(),
            published_count: record.published.len(),
        });
    }

    pub(crate) fn is_for_unmatched(&self) -> bool {
        self.handler.is_none()
    }

    fn subscription(&self) -> &Subscription {
        &self.parent.subscription
    }
}

fn add_retry_to_span(record: &AttemptRecord<'_>, cause: RetryCause) {
    if let (Some(span), Some(version)) = (record.span.get(), &record.version) {
        span.record_retry(cause, version.digest());
    }
}
