//! Says whether a pump works, and why not.

use std::time::Duration;

use pumphouse_contract::ports::{Condition, SubscriptionStatus};

use crate::context::Context;

/// A pump is stalled if nothing moves for the handler's deadline plus this.
const MAX_EXTRA_WAIT: Duration = Duration::from_mins(2);

pub(crate) fn current(context: &Context) -> SubscriptionStatus {
    let (condition, problem) = match context.health.status() {
        stopping @ (Condition::Draining | Condition::Stopped, _) => stopping,
        _ if context.pause.is_paused() => (Condition::Paused, None),
        (Condition::Running, _) => condition_while_running(context),
        // After a reload, a hold may delay the first receive.
        (Condition::Starting, _) if context.binding.hold().is_active() => {
            condition_while_running(context)
        }
        other => other,
    };

    let version = context.subscription.handler.version();
    SubscriptionStatus {
        name: context.name().to_owned(),
        condition,
        problem,
        in_flight: context.progress.in_flight(),
        oldest_in_progress: context.progress.oldest(context.now()),
        handler: version.name().to_owned(),
        activity: context.binding.activity().snapshot(version.digest()),
    }
}

/// The condition and the problem of a pump whose broker answers.
fn condition_while_running(context: &Context) -> (Condition, Option<String>) {
    if let Some(problem) = context.binding.transaction_problem() {
        return (Condition::Waiting, Some(problem));
    }
    if context.binding.breaker().is_open() {
        let problem = "the handler fails for nearly every message";
        return (Condition::Probing, Some(problem.to_owned()));
    }

    let long_hold =
        context.binding.hold().problem(context.binding.activity().handled.get(), context.now());
    if context.binding.hold().is_active() {
        return (Condition::Held, long_hold);
    }

    let stuck = context.stalls.stuck_message(context.now());
    let stuck = context.binding.suspect_problem().or(stuck);
    let stall = long_hold.or_else(|| context.stalls.stall_reason(context.now()));
    match stall.or_else(|| blocked_reason(context)) {
        // A stuck message is the more specific cause.
        Some(stall) => (Condition::Stalled, stuck.or(Some(stall))),
        None => (Condition::Running, stuck),
    }
}

/// Why the pump settles or receives nothing at all, if it is blocked.
fn blocked_reason(context: &Context) -> Option<String> {
    let max_wait = context.subscription.settings.lease.deadline.saturating_add(MAX_EXTRA_WAIT);
    if context.now().since(context.stalls.last_removal()) <= max_wait {
        return None;
    }

    let oldest = context.progress.oldest(context.now()).unwrap_or_default();
    if oldest > max_wait {
        let seconds = oldest.as_secs();
        return Some(format!("a message has been in progress for {seconds} s"));
    }

    let idle = context.now().since(context.health.last_receive());
    (idle > max_wait).then(|| {
        let seconds = idle.as_secs();
        format!(
            "nothing was received for {seconds} s, probably because the tenant's limits are used up"
        )
    })
}
