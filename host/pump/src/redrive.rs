//! Redrives a dead letter directly to handlers, without the subscription's source.
//!
//! The caller is a redrive job. The job renews the dead letter's lease, and removes the dead letter
//! if the redrive succeeds (D-1).
//!
//! If a message has several bindings, the store remembers which of them are done.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::copy::names;
use pumphouse_contract::host_headers::redrive_header;
use pumphouse_contract::routing::{BindingState, MessageKey};
use pumphouse_contract::{Decision, LeaseBudget, Message, RejectionCause};
use tokio::time::{sleep, timeout};

use crate::binding::{Attempt, Binding};
use crate::context::Context;
use crate::incoming::Incoming;
use crate::lanes::Place;
use crate::limits::Slot;
use crate::record::attempt::AttemptRecord;
use crate::router::{Route, route};
use crate::waiter::{Recall, Recalled, Waiter};

/// The minimum time limit for redriving one message to one handler. If the handler's deadline and
/// the lease's margin add up to more, that sum is the limit (D-6).
const MIN_TIME_LIMIT: Duration = Duration::from_secs(30);
/// How often to check whether an ordering key is free.
const LANE_INTERVAL: Duration = Duration::from_millis(10);

/// Which handlers get a redriven message (D-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recipients<'a> {
    /// The handler with this full name, even if the message doesn't match its `when` condition.
    Handler(&'a str),
    /// The handlers whose conditions match, except those that were done with the original message.
    Unfinished,
    /// The handlers that the operator has chosen, if they match and aren't done.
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
    /// The handler's transaction is committed, but not all its messages were published (T-6).
    Committed(String),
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
const OVER_QUOTA: RedriveError = RedriveError::Host(
    "the tenant has reached a monthly limit; wait for the next month, or have the operator raise it",
);
const REMOVED: RedriveError = RedriveError::Host("its handler was removed from the subscription");
const UNMATCHED: RedriveError = RedriveError::Host(
    "it matches the `when` of no handler; change the configuration, or discard it",
);
const STORE_FAILED: RedriveError = RedriveError::Unknown(
    "the store failed; some handlers may have done their work, and another redrive may call them again",
);

pub(crate) async fn redrive(
    context: &Context,
    message: Message,
    to: Recipients<'_>,
) -> Result<(), RedriveError> {
    let _delays_shutdown = context.tasks.token();
    let message = Arc::new(message);
    let incoming = Incoming::redriven(&context.subscription, &message);

    let route = match to {
        Recipients::Handler(name) => {
            Route::One(context.bindings.iter().find(|it| it.name() == name).ok_or(REMOVED)?)
        }
        Recipients::Unfinished => route(context, &incoming),
        Recipients::Named { handlers, .. } => route(context, &incoming).only(handlers),
    };
    match route {
        Route::Unmatched { .. } => Err(UNMATCHED),
        Route::One(binding) => redrive_to(context, binding, &message).await,
        Route::Several(bindings) => {
            let key = key_of(context, &message, to);
            redrive_to_unfinished(context, &bindings, &message, key).await
        }
    }
}

/// The key under which the store lists the handlers that are done with this message. For
/// `Unfinished`, it uses the original's id, because the list was written under that id before the
/// message became a dead letter.
fn key_of(context: &Context, message: &Message, to: Recipients<'_>) -> MessageKey {
    let id = match (to, redrive_header(&message.headers, names::REDRIVEN_FROM)) {
        (Recipients::Unfinished, Some(original_id)) => original_id,
        (Recipients::Named { id, .. }, _) => id,
        _ => &message.id,
    };
    MessageKey::new(context.subscription.routing.scope.clone(), id, message)
}

/// Calls each binding that the store doesn't list as done, and adds it to that list if it
/// acknowledges. If several bindings fail, returns only one of the errors. Returns `Duplicate` only
/// if every binding that was tried has skipped the message as a duplicate.
async fn redrive_to_unfinished(
    context: &Context,
    bindings: &[&Binding],
    message: &Arc<Message>,
    key: MessageKey,
) -> Result<(), RedriveError> {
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
        if let (Ok(()), Some(states)) = (&result, states) {
            states.save(&key, name, BindingState::Done).await.or(Err(STORE_FAILED))?;
        }
        results.push(result.map_err(|error| match error {
            RedriveError::Handler(text) => {
                RedriveError::Handler(context.subscription.about(name, &text))
            }
            RedriveError::Committed(text) => {
                RedriveError::Committed(context.subscription.about(name, &text))
            }
            RedriveError::Host(_) | RedriveError::Unknown(_) | RedriveError::Duplicate => error,
        }));
    }

    let (duplicates, mut others): (Vec<_>, Vec<_>) =
        results.into_iter().partition(|result| matches!(result, Err(RedriveError::Duplicate)));
    if !duplicates.is_empty() && others.is_empty() {
        // The dead letter stays, so keep the store's list of finished handlers too.
        return Err(RedriveError::Duplicate);
    }
    // Prefer a `Committed` error to all others. The job then notes in the index of dead letters
    // that a transaction is committed, so that no later redrive repeats it (T-7).
    others.sort_by_key(|result| !matches!(result, Err(RedriveError::Committed(_))));
    others.into_iter().collect::<Result<(), _>>()?;

    if let Some(states) = states {
        states.forget(key);
    }
    Ok(())
}

/// Calls one handler once, with the subscription's limits, order and deduplication.
async fn redrive_to(
    context: &Context,
    binding: &Binding,
    message: &Arc<Message>,
) -> Result<(), RedriveError> {
    let deadline = binding.settings().deadline;
    let lease = LeaseBudget { deadline, ..context.subscription.settings.lease };
    let time_limit = lease.length().max(MIN_TIME_LIMIT) + context.limits.max_rate_wait();

    let turn = timeout(time_limit, wait_for_turn(context, binding, message));
    let turn = context.signals.drain.run_until_cancelled(turn).await.ok_or(STOPPING)?;
    let (_place, mut slot) = turn.or(Err(BUSY))?;
    if context.used_up_quota().is_some() {
        return Err(OVER_QUOTA);
    }

    let incoming = Incoming::redriven(&context.subscription, message);
    let recall = Recall::new(context.name(), &context.signals, &[]);
    let mut waiter = Waiter { recall, slot: &mut slot };
    let mut attempt = binding.new_attempt(&incoming, &mut waiter);
    let result = timeout(time_limit, handle(context, binding, &mut attempt)).await;

    // The redrive may have been cut short after its commit, for example because a destination
    // didn't confirm the handler's outgoing messages. The error must then mention the commit, or
    // the next redrive might repeat the transaction (T-7).
    let has_committed = attempt.record.has_committed;
    match result {
        Err(_) | Ok(Err(RedriveError::Host(_) | RedriveError::Unknown(_))) if has_committed => {
            let why = "a destination didn't confirm them in time".to_owned();
            Err(RedriveError::Committed(RejectionCause::Committed(why).to_string()))
        }
        Err(_) => Err(if context.health.has_outage() { OUTAGE } else { TIMED_OUT }),
        Ok(result) => result,
    }
}

/// Whether every recipient that has a database has this message's mark there, so that a redrive
/// would repeat no transaction. False if no recipient has a database. `None` if a database doesn't
/// answer.
///
/// With `Unfinished`, all handlers count as recipients, because any of them may have committed.
pub(crate) async fn has_mark(
    context: &Context,
    message: &Message,
    to: Recipients<'_>,
) -> Option<bool> {
    let message = Arc::new(message.clone());
    let redriven = Incoming::redriven(&context.subscription, &message);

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

/// Waits until the limits allow a call, and no other message with this ordering key is in progress.
/// Returns the message's place in the key's lane, if it needs one, and its slot. Cancel-safe.
///
/// It polls until the lane is empty, instead of queueing in it. Otherwise, the source's messages
/// would have to wait behind the redrive.
async fn wait_for_turn(
    context: &Context,
    binding: &Binding,
    message: &Message,
) -> (Option<Place>, Slot) {
    let mut slot = Slot::default();
    context.limits.wait_for_rate().await;
    binding.limits().expect_call(&mut slot);

    loop {
        context.hold().wait_until_over().await;
        binding.limits().acquire(&mut slot).await;
        match context.enter_lane(message) {
            // Free the permits, because the message ahead in the lane may need them to finish.
            Some(place) if !place.has_turn() => slot.free_shared(),
            place => return (place, slot),
        }
        sleep(LANE_INTERVAL).await;
    }
}

async fn handle(
    context: &Context,
    binding: &Binding,
    attempt: &mut Attempt<'_>,
) -> Result<(), RedriveError> {
    let message = attempt.record.incoming.message;
    let _in_progress = context.progress.begin(message, context.now());

    let decision = match binding.handle(attempt).await {
        Ok(decision) => decision,
        Err(Recalled) if attempt.record.unfinished_call_since.is_some() => {
            binding.recorder().call_aborted(message);
            Decision::RELEASE_NOW
        }
        // The call has ended, but its mark isn't written.
        Err(Recalled) if attempt.record.call.is_some() => return Err(ABORTED),
        Err(Recalled) => return Err(STOPPING),
    };
    binding.recorder().attempt_ended(&mut attempt.record, &decision, None);

    match decision {
        Decision::Ack if attempt.record.mark_may_be_of_other_message => {
            Err(RedriveError::Duplicate)
        }
        Decision::Ack => {
            let record = &attempt.record;
            binding.recorder().confirmed(record.incoming, &decision, record.called_version());
            Ok(())
        }
        // Only an acknowledgement is a success (D-4).
        _ => Err(describe_failure(&attempt.record, &decision)),
    }
}

fn describe_failure(record: &AttemptRecord<'_>, decision: &Decision) -> RedriveError {
    let Some(call) = &record.call else {
        return if matches!(decision, Decision::Release { .. }) { ABORTED } else { STOPPING };
    };

    let text = match (call.fault(), decision) {
        (Some(fault), _) => RejectionCause::Fault(fault.kind, fault.detail.clone()).to_string(),
        (None, Decision::Reject(reason, RejectionCause::Handler(text))) => {
            format!("handler rejected it ({reason}): {text}")
        }
        (None, _) => "handler deferred it".to_owned(),
    };
    if record.has_unpublished_commit {
        RedriveError::Committed(text)
    } else {
        RedriveError::Handler(text)
    }
}
