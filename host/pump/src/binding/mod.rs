//! One handler of a subscription, with its limits, deduplication, crash guard and effects.
//! A binding decides what happens to a message, but knows nothing of the broker's
//! receipts and leases. The leases here are those of keys in the state store.
//!
//! Start at [`Binding::handle`]. Rare paths are boxed so they don't enlarge every message's future.

mod attempt;
mod busy_keys;
mod canary;
mod crash_guard;
mod database;
mod deduplicate;
mod effects;
mod input;
mod interruptions;
mod publisher;
mod state_store;

use std::mem;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use pumphouse_contract::activity::{CallRecord, DeliveryRecord};
use pumphouse_contract::copy::{for_handler, is_dead_letter};
use pumphouse_contract::hold::retries_after_hold;
use pumphouse_contract::ports::{Call, Event, Invocation, Version};
use pumphouse_contract::{
    Admission, CallReport, Decision, Fault, JitterSample, Outcome, admit, decide,
};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

pub(crate) use self::attempt::Attempt;
use self::database::HandlerDatabase;
pub use self::database::commit_within;
use self::effects::{CallEffects, DatabaseDetour};
pub(crate) use self::input::{Input, MustRelease};
use self::publisher::Publisher;
use self::state_store::StateStore;
use crate::activity::ActivityRecorder;
use crate::carryover::Carryover;
use crate::health::Health;
use crate::limits::{BindingLimits, Limits, Slot};
use crate::log::{self, short_id};
use crate::rate_limiter::CallPermit;
use crate::settings::{BindingSettings, Deduplicate, Subscription};

/// Everything that a call needs.
struct PreparedCall {
    /// A call that can start, or why the handler can't be called.
    call: Result<Box<dyn Call>, Box<Fault>>,
    /// `None` if the handler is granted neither destinations nor a database.
    effects: Option<Box<CallEffects>>,
}

/// The report of a call, and its duration.
type TimedReport = (CallReport, Duration);

type TryResult = Result<Decision, Detour>;

/// Why one pass through [`Binding::handle`]'s loop ended without a decision.
enum Detour {
    /// See [`MustRelease`].
    Release,
    /// The handler wasn't called, because the store failed or a key's lease was lost.
    StartAgain,
    Database(Box<DatabaseDetour>),
}

impl From<MustRelease> for Detour {
    fn from(MustRelease: MustRelease) -> Self {
        Self::Release
    }
}

impl From<DatabaseDetour> for Detour {
    fn from(detour: DatabaseDetour) -> Self {
        Self::Database(Box::new(detour))
    }
}

/// If a message waits longer than this for its call, it checks that it still holds its key's lease.
/// Another host may have handled a duplicate while this one couldn't reach the store.
const MAX_UNCONFIRMED_WAIT: Duration = Duration::from_secs(5);

/// Calls one handler of a subscription and decides.
pub(crate) struct Binding {
    /// The handler's full name.
    name: Arc<str>,
    settings: BindingSettings,
    subscription: Arc<Subscription>,
    limits: Arc<Limits>,
    own_limits: BindingLimits,
    store: StateStore,
    database: Option<HandlerDatabase>,
    publisher: Publisher,
    /// Counts a canary's calls whose messages wait for a new destination.
    waiting_canary_calls: TaskTracker,
    activity: Arc<ActivityRecorder>,
    carryover: Arc<Carryover>,
    warned_dead_letter: AtomicBool,
    warned_missing_key: AtomicBool,
}

impl Binding {
    /// Checks a message, calls the handler and decides. A duplicate is acknowledged without a call.
    ///
    /// Keep the attempt until the message is settled: it makes duplicates wait.
    pub(crate) async fn handle<I: Input>(
        &self,
        input: &mut I,
        attempt: &mut Attempt,
    ) -> Result<Decision, MustRelease> {
        self.report_missing_key(input);
        if self.settings.has_marks_in_database() {
            Box::pin(self.wait_for_duplicates(input, attempt)).await?;
        }

        let decision = loop {
            let tried = match self.settings.deduplication_in_store() {
                Some(settings) if input.is_decodable() => {
                    Box::pin(self.call_unless_duplicate(settings, input, attempt)).await
                }
                Some(_) | None => self.admit_and_call(input, attempt).await,
            };
            let detour = match tried {
                Ok(decision) => break decision,
                Err(Detour::Release) => return Err(MustRelease),
                Err(Detour::StartAgain) => {
                    attempt.key_lease = None;
                    continue;
                }
                Err(Detour::Database(detour)) => detour,
            };
            if let Some(decision) = Box::pin(self.follow_detour(*detour, input, attempt)).await? {
                break decision;
            }
        };
        attempt.forget_transaction();
        Ok(decision)
    }

    /// Handles a message unless it's a duplicate, and marks it as handled (S-5).
    async fn call_unless_duplicate(
        &self,
        settings: &Deduplicate,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> TryResult {
        let name = &self.subscription.name;
        let (store, state) = (&self.store, &*settings.state);
        let key = deduplicate::key(settings, input.message());

        let lease = store.lease_unless_handled(state, &key);
        let Some(lease) = store.before_call(input, &mut attempt.slot, lease).await? else {
            attempt.is_duplicate = key.name != input.message().id;
            self.settings.observer.record(Event::Duplicate);
            return Ok(Decision::Ack);
        };
        attempt.key_lease = Some(lease);

        let decision = self.admit_and_call(input, attempt).await?;
        if let (Decision::Ack, Some(lease)) = (&decision, &mut attempt.key_lease) {
            let mark = store.mark(state, lease, settings.ttl);
            let marked = store.after_call(input, &mut attempt.slot, mark).await;
            marked.inspect_err(|MustRelease| log::unmarked(name, input.message()))?;
        }
        Ok(decision)
    }

    async fn admit_and_call(&self, input: &mut impl Input, attempt: &mut Attempt) -> TryResult {
        let unfinished_calls = 0; // only looked up for suspect messages
        if let Some(rejection) = self.check_admission(input, unfinished_calls) {
            return Ok(rejection);
        }
        if let Some(guard) = self.crash_guard_for(input) {
            return Box::pin(self.call_suspect(guard, input, attempt)).await;
        }

        let waiting_since = attempt.key_lease.as_ref().map(|_| Instant::now());
        let instance = self.wait_for_instance(input, attempt).await?;
        if let Some((since, lease)) = waiting_since.zip(attempt.key_lease.as_ref())
            && since.elapsed() > MAX_UNCONFIRMED_WAIT
            && !Box::pin(self.store.confirm(lease)).await
        {
            return Err(Detour::StartAgain);
        }
        self.call(instance, input, attempt).await
    }

    /// Returns a rejection if the message must not reach the handler.
    fn check_admission(&self, input: &impl Input, unfinished_calls: u32) -> Option<Decision> {
        match admit(input.decode_error(), unfinished_calls) {
            Admission::Call => None,
            Admission::Reject(reason, cause) => {
                self.settings.observer.record(Event::RejectedWithoutCall { reason });
                Some(Decision::Reject(reason, cause))
            }
        }
    }

    /// Waits until the handler can be called.
    async fn wait_for_instance<I: Input>(
        &self,
        input: &mut I,
        attempt: &mut Attempt,
    ) -> Result<PreparedCall, Detour> {
        // A canary gets one try. Later ones would only repeat its failure and its effects.
        let is_first_try = attempt.version.is_none() && input.is_first_delivery();
        let candidate = is_first_try.then(|| input.message().clone());
        let effects = self.begin_effects(input);

        let ready = pin!(async {
            let permits = self.wait_for_limits::<I>(&mut attempt.slot).await;
            let effects = OptionFuture::from(effects).await.transpose()?;

            // Not earlier: the handler or its secrets may be replaced during the wait.
            let call = self.choose_version(candidate.as_deref(), attempt).ready().await;
            permits.into_iter().for_each(CallPermit::start_call);
            Ok(PreparedCall { call: call.map_err(Box::new), effects })
        });
        input.wait_for_instance(ready).await?
    }

    /// Waits until holds, concurrency limits and rate limits allow a call. Cancel-safe.
    async fn wait_for_limits<I: Input>(&self, slot: &mut Slot) -> Vec<CallPermit<'_>> {
        // A redrive has just waited for the hold. Waiting again would use up the time limit of its
        // call.
        let is_held = || !I::IS_REDRIVEN && self.carryover.hold.is_active();
        loop {
            if is_held() {
                slot.lend();
                Box::pin(self.carryover.hold.wait_until_over()).await;
            }

            self.limits.prepare_call(&self.own_limits, slot).await;
            let permits = self.limits.wait_to_call().await;
            if !is_held() {
                return permits;
            }
        }
    }

    /// Calls the handler and decides.
    async fn call(
        &self,
        instance: PreparedCall,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> TryResult {
        self.settings.observer.record(Event::CallStarted);
        let ended = match attempt.trial.take() {
            None => self.run(instance, input, attempt).await,
            Some(trial) => Box::pin(self.run_in_trial(trial, instance, input, attempt)).await,
        };
        let (report, took) = match ended {
            Ok(ended) => ended,
            Err(Detour::Release) => return Ok(input.call_aborted()),
            Err(detour) => return Err(detour),
        };

        let decision = self.decide(&report, input, attempt);
        self.record_call(report, took, &decision, input, attempt);
        Ok(decision)
    }

    /// Runs one call. If the report says `ack`, the transaction is committed and the messages are
    /// published.
    async fn run(
        &self,
        instance: PreparedCall,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<TimedReport, Detour> {
        let clock = &self.subscription.clock;
        input.start_span(&self.name);
        let invocation = self.invocation(input, instance.effects.as_deref());

        let started = clock.mono();
        let report = match instance.call {
            Ok(call) => input.wait_during_call(call.run(invocation)).await?,
            Err(fault) => CallReport::fault(*fault),
        };
        let took = clock.mono().since(started);

        let Some(effects) = instance.effects else { return Ok((report, took)) };
        Ok((Box::pin(self.end_effects(*effects, (report, took), input, attempt)).await?, took))
    }

    fn invocation(&self, input: &impl Input, effects: Option<&CallEffects>) -> Invocation {
        let Subscription { name, source_name, settings, .. } = &*self.subscription;
        let origin = self.subscription.origin();
        let message = for_handler(input.message(), origin, settings.reads_dead_letters);

        // The handler gets a dead letter as an ordinary message (C-7).
        if !settings.reads_dead_letters
            && is_dead_letter(&message.headers)
            && !self.warned_dead_letter.swap(true, Ordering::Relaxed)
        {
            log::unexpected_dead_letter(name);
        }

        let span = input.delivery_span().get().cloned();
        let (source, subscription) = (source_name.clone(), name.clone());
        Invocation {
            message,
            source,
            subscription,
            count: input.count(),
            queue_arn: self.subscription.source.queue_arn(),
            effects: CallEffects::lend(effects, span),
        }
    }

    /// Applies the policy to the result of a call, and starts the hold that the handler asks for.
    fn decide(&self, report: &CallReport, input: &impl Input, attempt: &mut Attempt) -> Decision {
        if report.hold.is_none() && matches!(report.result, Ok(Outcome::Ack)) {
            return Decision::Ack; // `info()` would read the clocks, which an ack doesn't need
        }

        let Subscription { settings, on_hold, clock, .. } = &*self.subscription;
        // Read after the call, because its duration changes the message's age and maximum delay.
        let info = input.info();

        if let Some(hold) = report.hold {
            self.carryover.hold_for(hold, clock.mono());
            if let Some(on_hold) = on_hold {
                on_hold(hold);
            }
            if retries_after_hold(&report.result, hold, &info, &settings.policy) {
                attempt.retries_after_hold = true;
                return Decision::Release { delay: hold, is_shortened: false };
            }
        }

        attempt.uses_backoff = match &report.result {
            Ok(outcome) => matches!(outcome, Outcome::Defer(None)),
            Err(fault) => !fault.kind.is_host_fault(),
        };
        decide(&report.result, &info, &settings.policy, random_jitter())
    }

    fn record_call(
        &self,
        report: CallReport,
        took: Duration,
        decision: &Decision,
        input: &impl Input,
        attempt: &mut Attempt,
    ) {
        let (observer, clock) = (&self.settings.observer, &self.subscription.clock);
        let CallReport { result, usage, output, .. } = report;

        match &result {
            Ok(Outcome::Ack | Outcome::Reject(_)) => {}
            Ok(Outcome::Defer(_)) => self.activity().deferred.increment(),
            Err(fault) => {
                let version = self.version_of(attempt);
                let times = self.activity().record_fault(fault, version.digest(), clock.wall());
                log::fault(fault, times, &*version, || input.span());
            }
        }

        let fault = result.as_ref().err().map(|fault| fault.kind);
        observer.record(Event::CallEnded { decision, fault, count: input.count(), took, usage });

        let fault = result.err().map(|fault| (fault.kind, fault.detail));
        attempt.call = Some(CallRecord { took, fault, output });
    }

    /// Forgets a call that the handler ended with a hold, so that the message can be handled again.
    pub(crate) fn prepare_retry(&self, input: &impl Input, attempt: &mut Attempt) {
        attempt.key_lease = None;
        self.show_in_tail(input, attempt, Outcome::Defer(None));
        self.limits.add_received(1);

        attempt.call = None;
        attempt.retries_after_hold = false;
    }

    pub(crate) fn show_in_tail(&self, input: &impl Input, attempt: &mut Attempt, outcome: Outcome) {
        let Subscription { name, tail, clock, .. } = &*self.subscription;
        if tail.is_watching(name) {
            tail.push(DeliveryRecord {
                at: clock.wall(),
                subscription: name.clone(),
                handler: self.name.clone(),
                message_id: short_id(input.message()),
                version: self.version_of(attempt).digest().to_owned(),
                count: input.count(),
                outcome,
                call: attempt.call.take(),
                published: mem::take(&mut attempt.published).into(),
            });
        }
    }

    /// The version that got the message. The current one if the message didn't get that far.
    pub(crate) fn version_of(&self, attempt: &Attempt) -> Arc<dyn Version> {
        attempt.version.clone().unwrap_or_else(|| self.settings.handler.version())
    }

    /// Acquires the permits that a slot still needs for a call. Cancel-safe.
    pub(crate) async fn prepare_call(&self, slot: &mut Slot) {
        self.limits.prepare_call(&self.own_limits, slot).await;
    }

    /// Why suspect messages wait for the state store, if they do.
    pub(crate) fn suspect_problem(&self) -> Option<String> {
        self.store.suspect_problem()
    }

    /// Why messages wait to begin or repeat their transactions, if they do.
    pub(crate) fn transaction_problem(&self) -> Option<String> {
        self.database.as_ref()?.transaction_problem()
    }

    /// Says that calls wait for a lock in the handler's database, if they do.
    pub(crate) fn lock_problem(&self) -> Option<String> {
        Some(format!("a call {}", self.settings.grants.database.as_ref()?.lock_wait()?))
    }

    /// Waits until the store, the database and the destinations work, as far as messages need them.
    /// Cancel-safe.
    pub(crate) async fn wait_for_dependencies(&self) {
        self.store.wait_until_working().await;
        if let Some(database) = &self.database {
            database.wait_until_working().await;
        }
        self.publisher.wait_until_working().await;
    }

    pub(crate) fn new(
        settings: &BindingSettings,
        subscription: &Arc<Subscription>,
        limits: &Arc<Limits>,
        health: &Arc<Health>,
        carryover: &Arc<Carryover>,
    ) -> Self {
        let name = settings.handler_name();
        let call_limit = |max| carryover.call_limit_of(&name, max);

        Self {
            settings: settings.clone(),
            subscription: subscription.clone(),
            limits: limits.clone(),
            own_limits: BindingLimits::new(subscription, settings, call_limit),
            store: StateStore::new(subscription, settings, health.clone()),
            database: HandlerDatabase::new(subscription, settings, health),
            publisher: Publisher::new(subscription, settings, health),
            waiting_canary_calls: TaskTracker::new(),
            activity: carryover.activity_of(&name),
            carryover: carryover.clone(),
            warned_dead_letter: AtomicBool::new(false),
            warned_missing_key: AtomicBool::new(false),
            name,
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn settings(&self) -> &BindingSettings {
        &self.settings
    }

    pub(crate) fn activity(&self) -> &ActivityRecorder {
        &self.activity
    }
}

/// Waits for other messages. Lends the slot, because they may need it.
async fn wait_for_others<F: Future>(
    input: &mut impl Input,
    slot: &mut Slot,
    others: F,
) -> Result<F::Output, MustRelease> {
    let mut others = pin!(others);
    if let Some(output) = (&mut others).now_or_never() {
        return Ok(output);
    }

    slot.lend();
    input.wait_before_call(others).await
}

pub(crate) fn random_jitter() -> JitterSample {
    JitterSample::new(rand::random())
}
