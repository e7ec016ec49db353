//! Calls handlers with a redriven message, which doesn't come from the source (D-1).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::activity::CallRecord;
use pumphouse_contract::copy::names;
use pumphouse_contract::decide::COMMITTED_MARKER;
use pumphouse_contract::ports::Event;
use pumphouse_contract::routing::{BindingState, MessageKey};
use pumphouse_contract::{
    Count, Decision, DeliveryInfo, FaultKind, LeaseBudget, Message, Mono, Outcome, RejectionCause,
};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::Span;

use crate::binding::{Attempt, Binding, Input, MustRelease};
use crate::context::Context;
use crate::limits::Slot;
use crate::log;
use crate::router::{Route, route};
use crate::spans::DeliverySpan;
use crate::tail::rejection;

/// The time limit of one message, unless the handler's lease is longer (D-6).
const MIN_TIME_LIMIT: Duration = Duration::from_secs(30);
/// How often to check whether an ordering key is free.
const LANE_INTERVAL: Duration = Duration::from_millis(10);

/// Which handlers get a redriven message (D-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipients<'a> {
    /// The handler with this full name, whatever its condition says.
    Handler(&'a str),
    /// Those that match, except the ones that were done with the original message.
    Unfinished,
    /// Those that the operator has chosen, if they match and aren't done.
    Named {
        /// Their full names.
        handlers: &'a [String],
        /// The message id under which the store lists the handlers that are done.
        id: &'a str,
    },
}

/// Why a redriven message wasn't handled.
#[derive(Debug)]
pub enum RedriveError {
    /// The handler failed, deferred or rejected.
    Handler(String),
    /// The handler wasn't called.
    Host(&'static str),
    /// The handler may have done its work.
    Unknown(&'static str),
    /// The handler has handled another message with the same `deduplicate.key`.
    Duplicate,
}

const STOPPING: RedriveError = RedriveError::Host("the subscription is stopping; try again");
const ABORTED: RedriveError = RedriveError::Unknown(
    "the subscription stopped after the handler had started; it may have done its work, and another redrive calls it again",
);
const TIMED_OUT: RedriveError = RedriveError::Unknown(
    "the handler or the store is busy; the handler may have done its work, and another redrive calls it again",
);
const OUTAGE: RedriveError = RedriveError::Unknown(
    "the subscription waits for a store, database or destination; the handler may have done its work; try again when `pumphouse status` shows no problem",
);
const BUSY: RedriveError = RedriveError::Host("the handler or the store is busy; try again");
const REMOVED: RedriveError = RedriveError::Host("its handler was removed from the subscription");
const UNMATCHED: RedriveError = RedriveError::Host(
    "it matches the `when` of no handler; change the configuration, or discard it",
);
const STORE_FAILED: RedriveError = RedriveError::Unknown(
    "the store failed; some handlers may have done their work, and another redrive may call them again",
);

/// How a binding has finished with a redriven message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Finished {
    Handled,
    /// It has handled another message with the same `deduplicate.key`.
    Duplicate,
}

pub(crate) async fn redrive(
    context: &Context,
    message: Message,
    to: Recipients<'_>,
) -> Result<(), RedriveError> {
    let _delays_shutdown = context.tasks.token();
    let message = Arc::new(message);

    let route = match to {
        Recipients::Handler(name) => {
            Route::One(context.bindings.iter().find(|it| it.name() == name).ok_or(REMOVED)?)
        }
        Recipients::Unfinished => route(context, &message, false),
        Recipients::Named { handlers, .. } => route(context, &message, false).only(handlers),
    };
    let finished = match route {
        Route::Unmatched { .. } => return Err(UNMATCHED),
        Route::One(binding) => redrive_to(context, binding, &message).await?,
        Route::Shared(bindings) => {
            let key = key_of(context, &message, to);
            redrive_to_unfinished(context, &bindings, &message, key).await?
        }
    };
    if finished == Finished::Duplicate { Err(RedriveError::Duplicate) } else { Ok(()) }
}

/// The original's id finds the states that it had at its source.
fn key_of(context: &Context, message: &Message, to: Recipients<'_>) -> MessageKey {
    let id = match (to, message.headers.text(names::REDRIVEN_FROM)) {
        (Recipients::Unfinished, Some(original_id)) => original_id,
        (Recipients::Named { id, .. }, _) => id,
        _ => &message.id,
    };
    MessageKey::new(context.subscription.routing.scope.clone(), id, message)
}

/// Calls the bindings that the store doesn't list as done, and adds those that acknowledge. Returns
/// the first error.
async fn redrive_to_unfinished(
    context: &Context,
    bindings: &[&Binding],
    message: &Arc<Message>,
    key: MessageKey,
) -> Result<Finished, RedriveError> {
    let states = &context.subscription.routing.states;
    let saved = match states {
        Some(states) => states.load(&key).await.or(Err(STORE_FAILED))?,
        None => BTreeMap::new(),
    };

    let mut results = Vec::new();
    for binding in bindings {
        let name = binding.name();
        if saved.get(name) == Some(&BindingState::Done) {
            continue;
        }

        let result = redrive_to(context, binding, message).await;
        if let (Ok(Finished::Handled), Some(states)) = (&result, states) {
            states.save(&key, name, BindingState::Done).await.or(Err(STORE_FAILED))?;
        }
        results.push(result.map_err(|error| match error {
            RedriveError::Handler(text) => RedriveError::Handler(context.about(name, &text)),
            RedriveError::Host(_) | RedriveError::Unknown(_) | RedriveError::Duplicate => error,
        }));
    }

    let finished = results.into_iter().collect::<Result<Vec<_>, _>>()?;
    if finished.contains(&Finished::Duplicate) && !finished.contains(&Finished::Handled) {
        // The dead letter stays, so its states must stay too.
        return Ok(Finished::Duplicate);
    }
    if let Some(states) = states {
        states.forget(key);
    }
    Ok(Finished::Handled)
}

/// Calls one handler once, with the subscription's limits, order and deduplication.
async fn redrive_to(
    context: &Context,
    binding: &Binding,
    message: &Arc<Message>,
) -> Result<Finished, RedriveError> {
    let deadline = binding.settings().deadline;
    let lease = LeaseBudget { deadline, ..context.subscription.settings.lease };
    let time_limit = lease.length().max(MIN_TIME_LIMIT) + context.limits.max_rate_wait();

    let key = context.lane_of(message);
    let slot = timeout(time_limit, wait_for_turn(context, binding, key.as_deref()));
    let slot = context.drain.run_until_cancelled(slot).await.ok_or(STOPPING)?.or(Err(BUSY))?;

    let mut attempt = Attempt::new(slot);
    let result = timeout(time_limit, handle(context, binding, message.clone(), &mut attempt)).await;
    let has_committed = attempt.has_committed;
    drop(attempt);
    if let Some(key) = key {
        context.lanes.leave(&key, &None);
    }

    match result {
        Err(_) | Ok(Err(RedriveError::Host(_) | RedriveError::Unknown(_))) if has_committed => {
            let detail = format!("{COMMITTED_MARKER}a destination didn't confirm them in time");
            Err(RedriveError::Handler(RejectionCause::Fault(FaultKind::Host, detail).to_string()))
        }
        Err(_) => Err(if context.health.has_outage() { OUTAGE } else { TIMED_OUT }),
        Ok(result) => result,
    }
}

/// If the recipient isn't known, any handler with a database may have committed, so each needs a mark.
pub(crate) async fn has_mark(
    context: &Context,
    message: &Message,
    to: Recipients<'_>,
) -> Option<bool> {
    let (message, span) = (Arc::new(message.clone()), DeliverySpan::default());
    let redriven = Redriven { context, message, started: context.now(), span };

    let mut found = Vec::new();
    for binding in &context.bindings {
        let is_recipient = match to {
            Recipients::Handler(name) => name == binding.name(),
            Recipients::Named { handlers, .. } => handlers.iter().any(|it| it == binding.name()),
            Recipients::Unfinished => true,
        };
        if is_recipient && binding.settings().grants.database.is_some() {
            found.push(timeout(MIN_TIME_LIMIT, binding.has_mark(&redriven)).await.ok()??);
        }
    }
    Some(!found.is_empty() && !found.contains(&false))
}

/// Waits for a slot, and until no message with this ordering key is in progress. Cancel-safe.
async fn wait_for_turn(context: &Context, binding: &Binding, key: Option<&str>) -> Slot {
    context.limits.wait_for_rate().await;
    context.limits.add_received(1);

    loop {
        context.hold().wait_until_over().await;
        let mut slot = Slot::default();
        binding.prepare_call(&mut slot).await;
        if key.is_none_or(|key| context.lanes.try_enter(key)) {
            return slot;
        }

        drop(slot); // the message in progress may need it
        sleep(LANE_INTERVAL).await;
    }
}

async fn handle(
    context: &Context,
    binding: &Binding,
    message: Arc<Message>,
    attempt: &mut Attempt,
) -> Result<Finished, RedriveError> {
    let span = DeliverySpan::default();
    let mut redriven = Redriven { context, message, started: context.now(), span };
    let _in_progress = context.progress.begin(&redriven.message, redriven.started);

    let Ok(decision) = binding.handle(&mut redriven, attempt).await else {
        return Err(if attempt.call().is_some() { ABORTED } else { STOPPING });
    };
    binding.end_span(&decision, &mut redriven, attempt);

    let result = match attempt.call() {
        Some(call) => result_of_call(call, &decision),
        None => result_without_call(attempt, &decision),
    };
    let is_handled = matches!(result, Ok(Finished::Handled));
    if is_handled {
        binding.activity().record_done(&decision);
    }

    let outcome = match &decision {
        Decision::Ack if is_handled => Outcome::Ack,
        Decision::Reject(reason, cause) => rejection(*reason, cause),
        Decision::Ack | Decision::Release { .. } => Outcome::Defer(None),
    };
    binding.show_in_tail(&redriven, attempt, outcome);
    result
}

/// Only an acknowledgement is a success (D-4).
fn result_of_call(call: &CallRecord, decision: &Decision) -> Result<Finished, RedriveError> {
    let error = match (decision, &call.fault) {
        (Decision::Ack, _) => return Ok(Finished::Handled),
        (_, Some((kind, detail))) => RejectionCause::Fault(*kind, detail.clone()).to_string(),
        (Decision::Reject(reason, RejectionCause::Handler(text)), None) => {
            format!("handler rejected it ({reason}): {text}")
        }
        _ => "handler deferred it".to_owned(),
    };
    Err(RedriveError::Handler(error))
}

fn result_without_call(attempt: &Attempt, decision: &Decision) -> Result<Finished, RedriveError> {
    match decision {
        Decision::Ack if attempt.is_duplicate() => Ok(Finished::Duplicate),
        // An earlier call has handled this very message.
        Decision::Ack => Ok(Finished::Handled),
        Decision::Release { .. } => Err(ABORTED),
        Decision::Reject(..) => Err(STOPPING),
    }
}

/// A redriven message. It has no lease, and a pause doesn't affect it.
struct Redriven<'a> {
    context: &'a Context,
    message: Arc<Message>,
    started: Mono,
    span: DeliverySpan,
}

impl Input for Redriven<'_> {
    const IS_REDRIVEN: bool = true;

    fn message(&self) -> &Arc<Message> {
        &self.message
    }

    fn count(&self) -> Count {
        Count(0)
    }

    fn is_first_delivery(&self) -> bool {
        false
    }

    fn decode_error(&self) -> Option<&str> {
        None
    }

    /// The policy treats the message like a first delivery from the source.
    fn info(&self) -> DeliveryInfo {
        let capabilities = self.context.capabilities();
        let is_dead_letter = self.context.subscription.reads_as_dead_letter(&self.message);
        DeliveryInfo {
            count: self.count(),
            count_advances: capabilities.count_advances && !is_dead_letter,
            is_dead_letter,
            age: Some(self.context.now().since(self.started)),
            max_delay: capabilities.max_delay,
        }
    }

    fn span(&self) -> Span {
        log::span(self.context.name(), &self.message, self.count(), &self.span)
    }

    fn delivery_span(&self) -> &DeliverySpan {
        &self.span
    }

    fn start_span(&mut self, handler: &str) {
        let count = self.count();
        self.span.start(&self.context.subscription, handler, &self.message, count);
    }

    async fn wait_before_call<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease> {
        run_until(&self.context.drain, future).await
    }

    async fn wait_for_instance<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease> {
        run_until(&self.context.drain, future).await
    }

    async fn wait_during_call<F: Future>(&mut self, future: F) -> Result<F::Output, MustRelease> {
        run_until(&self.context.abort, future).await
    }

    fn call_aborted(&self) -> Decision {
        log::call_aborted(self.context.name(), &self.message, self.context.abort.is_cancelled());
        self.context.subscription.observer.record(Event::ReleasedWithoutCall);
        Decision::RELEASE_NOW
    }
}

/// Unlike `run_until_cancelled`, prefers a future that is ready.
async fn run_until<F: Future>(
    stop: &CancellationToken,
    future: F,
) -> Result<F::Output, MustRelease> {
    tokio::select! {
        biased;
        output = future => Ok(output),
        () = stop.cancelled() => Err(MustRelease),
    }
}
