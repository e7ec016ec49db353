//! Computes the status of a subscription: whether its messages get done, and if not, why.
//!
//! This is the only definition of health: `pumphouse status`, the web UI, the metric and its alert
//! show the condition and the problem from here. `verdict.rs` judges each binding's messages.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::health::Results;
use pumphouse_contract::ports::{Activity, BindingStatus, Condition, SubscriptionStatus};

use crate::binding::Binding;
use crate::context::Context;
use crate::record::results::seconds;
use crate::settings::Subscription;
use crate::verdict::{self, STALLED_AFTER_SECONDS, Verdict};

/// A pump counts as stalled if it makes no progress for as long as its handlers' deadlines, plus
/// this time.
const MAX_EXTRA_WAIT: Duration = Duration::from_mins(2);

/// Before the first success, a message in progress for this long may be about to time out.
const SLOW_CALL: Duration = Duration::from_secs(1);

/// What the recent messages of all hosts say.
#[derive(Default)]
struct Judgement {
    /// `Failing` or `Stalled`, and why.
    problem: Option<(Condition, String)>,
    notices: BTreeMap<String, String>,
    awaits_first_success: bool,
    /// This host's part, if the others need it.
    results: Vec<Results>,
}

pub(crate) fn current(context: &Context) -> SubscriptionStatus {
    let Judgement { problem: verdict, mut notices, awaits_first_success, results } = judge(context);
    notices.extend(other_notices(context));

    let quota = context.used_up_quota();
    if let Some(key) = quota {
        let detail =
            "its messages wait until the month ends in UTC, or the operator raises the limit";
        notices.insert(format!("has reached its tenant's limits.{key}"), detail.to_owned());
    }

    let about = |handler: &str, text: &str| context.subscription.about(handler, text);
    let (condition, problem) = match context.health.status(about) {
        stopping @ (Condition::Draining | Condition::Stopped, _) => stopping,
        _ if context.signals.pause.is_paused() => (Condition::Paused, None),
        _ if quota.is_some() => (Condition::OverQuota, None),
        (Condition::Running, _) => condition_while_running(context, verdict),
        (Condition::Starting, _) if is_first_receive_delayed(context) => {
            condition_while_running(context, verdict)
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
        notices,
        awaits_first_success: awaits_first_success
            && !matches!(condition, Condition::Paused | Condition::OverQuota),
        results,
        in_flight: context.progress.in_flight(),
        concurrency: context.limits.found_concurrency(),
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
        || context.carryover.retired_in_flight() >= context.limits.concurrency.limit()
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

fn judge(context: &Context) -> Judgement {
    let recorders = context.bindings.iter().map(|it| it.recorder()).chain([&context.unmatched]);
    let own = Vec::from_iter(recorders.clone().map(|recorder| recorder.results()));
    let others = context.carryover.other_results.lock();
    let now = seconds(context.subscription.clock.wall());

    let (mut judgement, mut has_any_success) = (Judgement::default(), false);
    for (recorder, results) in recorders.zip(&own) {
        let Results { handler, version, .. } = results;
        let same = others.iter().filter(|it| it.handler == *handler && it.version == *version);
        let hosts = Vec::from_iter(same.chain([results]));
        let verdict = verdict::judge(&hosts, now);
        if recorder.is_for_unmatched() {
            judgement.add(verdict, context, |text| text.to_owned());
            continue;
        }
        judgement.add(verdict, context, |text| context.subscription.about(handler, text));

        let has_success = hosts.iter().any(|it| !it.successes.is_empty());
        let has_messages =
            verdict::has_tried(&hosts, now) || recorder.activity.results.expects_messages(now);
        judgement.awaits_first_success |= has_messages && !has_success;
        has_any_success |= has_success;
    }
    let has_slow_call = context.progress.oldest(context.now()) >= Some(SLOW_CALL);
    judgement.awaits_first_success |= has_slow_call && !has_any_success;

    // Successes matter only next to failures, so the usual report stays small.
    if own.iter().chain(&*others).any(Results::has_unfinished) {
        judgement.results = own;
    }
    judgement
}

impl Judgement {
    /// Keeps the first verdict of each kind. `about` adds the handler's name to a text.
    fn add(&mut self, verdict: Verdict, context: &Context, about: impl Fn(&str) -> String) {
        match verdict {
            Verdict::Failing(text) => {
                _ = self.problem.get_or_insert((Condition::Failing, about(&text)))
            }
            Verdict::Stalled(text) => {
                _ = self.problem.get_or_insert((Condition::Stalled, about(&text)))
            }
            Verdict::SomeFail(text) => {
                let Subscription { sinks, source, .. } = &*context.subscription;
                let notice = match sinks.may_discard() && !source.routes_rejections() {
                    true => "has failing messages, and discards those that are rejected",
                    false => "has failing messages",
                };
                self.notices.entry(notice.to_owned()).or_insert_with(|| about(&text));
            }
            Verdict::Done => {}
        }
    }
}

/// What needs attention, although messages get done.
fn other_notices(context: &Context) -> impl Iterator<Item = (String, String)> {
    let notices = [
        ("has failing batches", first_problem(context, Binding::batch_problem)),
        ("gets no delivery counts", missing_count(context)),
        ("lacks memory", context.limits.memory.problem()),
        ("has a problem at its broker", context.subscription.source.notice()),
    ];
    notices.into_iter().filter_map(|(text, detail)| Some((text.to_owned(), detail?)))
}

/// The condition and the problem of a pump whose broker answers.
fn condition_while_running(
    context: &Context,
    verdict: Option<(Condition, String)>,
) -> (Condition, Option<String>) {
    let first = |problem_of| first_problem(context, problem_of);
    let start_problem = || first(|it| it.settings().handler.version().start_problem());
    if let Some(problem) = first(Binding::transaction_problem).or_else(start_problem) {
        return (Condition::Waiting, Some(problem));
    }

    let stuck = context.removals().stuck_message(context.now());
    let stuck =
        first(Binding::lock_problem).or_else(|| first(Binding::crash_guard_problem)).or(stuck);
    let (condition, problem) = match verdict {
        // A stuck message is the more specific cause.
        Some((condition, problem)) => (condition, stuck.or(Some(problem))),
        None if context.hold().is_active() => (Condition::Held, stuck),
        None => match blocked_reason(context) {
            Some(reason) => (Condition::Stalled, stuck.or(Some(reason))),
            None => (Condition::Running, stuck),
        },
    };

    // Report all of these problems together, because any of them may be the cause of another.
    let problems = [first(missing_grant), problem, context.subscription.source.problem()];
    let problems = problems.into_iter().flatten();
    (condition, problems.reduce(|first, second| format!("{first}; also, {second}")))
}

fn first_problem(context: &Context, problem_of: fn(&Binding) -> Option<String>) -> Option<String> {
    let describe = |it: &Binding| Some(context.subscription.about(it.name(), &problem_of(it)?));
    context.bindings.iter().find_map(describe)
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

/// Why the pump gets nothing done although no message fails: the source doesn't deliver, a message
/// doesn't finish, or the pump doesn't receive.
fn blocked_reason(context: &Context) -> Option<String> {
    if let Some(backlog) = context.health.backlog()
        && let seconds @ STALLED_AFTER_SECONDS.. = backlog.duration.as_secs()
    {
        return Some(format!(
            "the source has {} messages, but has delivered none for {seconds} s; another consumer or a deferred message with the same key may block them",
            backlog.messages
        ));
    }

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
