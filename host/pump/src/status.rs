//! Computes the status of a subscription: whether its *pump* (its receiving loop) works, and if
//! not, why. A *binding* is one of its handlers. A *hold* is a time without calls that a handler
//! has asked for.
//!
//! This is the only definition of health: `pumphouse status`, the web UI, the metric and its alert
//! show the condition and the problem from here. `record/results.rs` judges each binding's
//! messages.

use std::time::Duration;

use pumphouse_contract::ports::{Activity, BindingStatus, Condition, SubscriptionStatus};

use crate::binding::Binding;
use crate::context::Context;

/// A pump counts as stalled if it makes no progress for as long as its handlers' deadlines, plus
/// this time.
const MAX_EXTRA_WAIT: Duration = Duration::from_mins(2);

pub(crate) fn current(context: &Context) -> SubscriptionStatus {
    let about = |handler: &str, text: &str| context.subscription.about(handler, text);
    let (condition, problem) = match context.health.status(about) {
        stopping @ (Condition::Draining | Condition::Stopped, _) => stopping,
        _ if context.signals.pause.is_paused() => (Condition::Paused, None),
        (Condition::Running, _) => condition_while_running(context),
        (Condition::Starting, _) if is_first_receive_delayed(context) => {
            condition_while_running(context)
        }
        other => other,
    };

    let bindings: Vec<_> = context.bindings.iter().map(binding_status).collect();
    let handler = match &*bindings {
        [only] if context.subscription.has_single_handler() => only.handler.clone(),
        _ => context.unmatched.name.to_string(),
    };

    let errors = bindings.iter().filter_map(|binding| binding.activity.last_error.as_ref());
    let last_error = errors.max_by_key(|error| error.at).cloned();

    SubscriptionStatus {
        name: context.name().to_owned(),
        condition,
        problem,
        in_flight: context.progress.in_flight(),
        oldest_in_progress: context.progress.oldest(context.now()),
        oldest_unfinished: context.carryover.oldest_unfinished.get(context.now()),
        handler,
        activity: Activity {
            counts: context.carryover.totals(),
            last_error,
            ..Activity::default()
        },
        bindings,
        unmatched: context.unmatched.activity.counts().total(),
    }
}

/// Whether a new pump has a normal reason not to have received yet, so that it shouldn't show as
/// starting. After a reload, the first receive waits if a hold continues, or if the calls of
/// earlier pumps use up all of `concurrency`.
fn is_first_receive_delayed(context: &Context) -> bool {
    context.hold().is_active()
        || context.carryover.retired_in_flight() >= context.limits.concurrency()
}

fn binding_status(binding: &Binding) -> BindingStatus {
    let version = binding.settings().handler.version();
    let recorded = &binding.recorder().activity;
    let activity = Activity {
        counts: recorded.counts(),
        last_error: recorded.last_error(version.digest()),
        failed_requests: version.failed_requests(),
    };
    BindingStatus { handler: binding.name().to_owned(), activity }
}

/// The condition and the problem of a pump whose broker answers.
fn condition_while_running(context: &Context) -> (Condition, Option<String>) {
    let first_problem = |problem_of: fn(&Binding) -> Option<String>| {
        let describe = |it: &Binding| Some(context.subscription.about(it.name(), &problem_of(it)?));
        context.bindings.iter().find_map(describe)
    };

    let start_problem = || first_problem(|it| it.settings().handler.version().start_problem());
    if let Some(problem) = first_problem(Binding::transaction_problem).or_else(start_problem) {
        return (Condition::Waiting, Some(problem));
    }

    let failing = context.bindings.iter().find_map(|binding| failing_messages(context, binding));
    let long_hold = context.hold().problem(context.carryover.totals().handled, context.now());
    if context.hold().is_active() {
        let problem = long_hold.or(failing.map(|(_, problem)| problem));
        return (Condition::Held, problem.or_else(|| first_problem(missing_grant)));
    }

    let stuck = context.removals().stuck_message(context.now());
    let stuck = first_problem(Binding::crash_guard_problem).or(stuck);
    let stuck = first_problem(Binding::lock_problem).or(stuck);
    let stuck = stuck.or_else(|| missing_count(context));
    let stall = || Some((Condition::Stalled, long_hold.or_else(|| blocked_reason(context))?));
    let (condition, problem) = match failing.or_else(stall) {
        // A stuck message is the more specific cause.
        Some((condition, problem)) => (condition, stuck.or(Some(problem))),
        None => (Condition::Running, stuck),
    };

    // Report all of these problems together, because any of them may be the cause of another.
    let problems = first_problem(missing_grant).into_iter().chain(problem);
    let problems = problems.chain(first_problem(Binding::batch_problem));
    let problems = problems.chain(context.subscription.source.problem());
    let problems = problems.chain(context.limits.memory.problem());
    (condition, problems.reduce(|first, second| format!("{first}; also, {second}")))
}

fn failing_messages(context: &Context, binding: &Binding) -> Option<(Condition, String)> {
    let version = binding.settings().handler.version();
    let results = &binding.recorder().activity.results;
    let (condition, problem) = results.problem(version.digest(), context.now())?;
    Some((condition, context.subscription.about(binding.name(), &problem)))
}

/// Describes the latest request that was denied because the handler lacks a grant. That is a
/// problem even if all calls acknowledge, because many handlers only log their errors.
fn missing_grant(binding: &Binding) -> Option<String> {
    let requests = binding.settings().handler.version().failed_requests();
    let mut denials = requests.into_iter().filter(|request| request.is_denied);
    let latest = denials.next()?.detail;
    Some(match denials.count() {
        0 => latest,
        others => format!("{latest} (and {others} more among the handler's failed requests)"),
    })
}

fn missing_count(context: &Context) -> Option<String> {
    let problem = "the broker reports no delivery count, so max_deliveries has no effect; check that the source has the dead-letter policy in `native`";
    context.recorder.is_count_missing().then(|| problem.to_owned())
}

/// Why the pump is blocked, if it has removed no message for a long time: either a message doesn't
/// finish, or nothing is received.
fn blocked_reason(context: &Context) -> Option<String> {
    let settings = &context.subscription.settings;
    let deadline = settings.lease.deadline;
    // A message may wait for its batch, share its call, and then run alone.
    let for_batch = settings.batch.map(|batch| batch.wait.saturating_add(deadline));
    let max_wait =
        deadline.saturating_add(for_batch.unwrap_or_default()).saturating_add(MAX_EXTRA_WAIT);
    if context.now().since(context.removals().last_removal()) <= max_wait {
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
