//! Combines the reports of one or several hosts into one status.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::canary::CanaryCounts;
use pumphouse_contract::ports::{Condition, EffectiveConcurrency, HandlerStatus};
use pumphouse_contract::routing::is_all_handlers;

use super::concurrency::Concurrency;
use crate::hosts::report::{HostReport, SubscriptionReport};
use crate::hosts::reports::{Reports, is_paused};
use crate::json::{
    CanaryStatus, FailedWorker, Handler, Subscription, TenantShortage, WorkerReport, bindings,
    failed_requests, last_error,
};

/// The subscriptions of all living hosts, with their counts added up. `depths` (the number of
/// messages in each source) and `concurrency` come from this host.
pub(crate) fn subscriptions(
    all: &Reports,
    depths: &BTreeMap<String, u64>,
    concurrency: &BTreeMap<String, EffectiveConcurrency>,
) -> Vec<Subscription> {
    let hosts = all.living();
    let names: BTreeSet<_> = hosts.iter().flat_map(|host| host.subscriptions.keys()).collect();
    let total = |name: &String| {
        let reports: Vec<_> = hosts.iter().filter_map(|it| it.subscriptions.get(name)).collect();
        let mut total =
            subscription(name, &reports, depths.get(name).copied(), concurrency.get(name))?;
        if !all.is_store_shared {
            // If a subscription has only one handler, heartbeats omit that handler's counts, and
            // `total` has the subscription's counts in their place. A single host's report never
            // goes through a heartbeat, so use its real counts.
            total.bindings.clone_from(&reports.first()?.bindings);
        }
        Some(total)
    };
    names.into_iter().filter_map(total).collect()
}

fn subscription(
    name: &str,
    reports: &[&SubscriptionReport],
    depth: Option<u64>,
    concurrency: Option<&EffectiveConcurrency>,
) -> Option<Subscription> {
    let shown = reports.iter().min_by_key(|report| rank(report))?;
    let sum = |count: fn(&SubscriptionReport) -> u64| reports.iter().map(|it| count(it)).sum();
    let in_flight: usize = reports.iter().map(|it| it.in_flight).sum();
    let rate: f64 = reports.iter().map(|it| it.messages_per_second).sum();

    // Each host has its own embedded queues, so add up their depths. Any other source is shared by
    // all hosts, so this host's measurement already covers it.
    let embedded_depth = reports.iter().filter_map(|it| it.embedded_depth).reduce(|a, b| a + b);
    let depth = depth.map(|depth| embedded_depth.unwrap_or(depth));
    let waiting = depth.map(|all| all.saturating_sub(in_flight as u64));
    let ages = reports.iter().filter_map(|it| it.oldest_in_progress_seconds);

    // A subscription with several handlers reports `TENANT/*` as its handler. While a new
    // configuration rolls out, some hosts may still report a single handler. Show `TENANT/*` as
    // soon as any host reports it.
    let with_list = reports.iter().find(|it| is_all_handlers(&it.handler));

    // If several hosts have the same notice, keep the details of this host, which comes first.
    let notices = reports.iter().rev().flat_map(|it| it.notices.clone()).collect();

    let found = reports.iter().filter_map(|it| it.concurrency).max_by_key(|it| it.limit);
    let is_busy = |max| waiting != Some(0) && reports.iter().any(|it| it.in_flight * 2 > max);
    let concurrency =
        concurrency.map(|it| Concurrency::new(it, found, is_busy)).unwrap_or_default();

    Some(Subscription {
        name: name.to_owned(),
        healthy: shown.healthy,
        condition: shown.condition.clone(),
        problem: shown.problem.clone(),
        notices,
        awaits_first_success: reports.iter().any(|it| it.awaits_first_success),
        warnings: Vec::new(),
        // Without rounding, 0.1 and 0.2 would add up to 0.30000000000000004.
        messages_per_second: (rate * 10.0).round() / 10.0,
        handled: sum(|it| it.handled),
        deferred: sum(|it| it.deferred),
        failed: sum(|it| it.failed),
        rejected: sum(|it| it.rejected),
        waiting,
        in_flight,
        concurrency: concurrency.messages,
        concurrency_limited_by: concurrency.limited_by,
        concurrency_held_by: concurrency.held_by,
        oldest_in_progress_seconds: ages.reduce(f64::max),
        oldest_unfinished: reports.iter().filter_map(|it| it.oldest_unfinished.clone()).max(),
        handler: with_list.unwrap_or(shown).handler.clone(),
        bindings: bindings::total(reports.iter().flat_map(|it| it.bindings())),
        unmatched: sum(|it| it.unmatched),
    })
}

/// Orders the hosts' reports of one subscription. The status shows the condition from the report
/// with the lowest rank. So a problem on any host is shown, one host that starts or stops doesn't
/// hide `running`, and `paused` appears only if all hosts have paused.
fn rank(report: &SubscriptionReport) -> u8 {
    if report.problem.is_some() {
        0
    } else if report.condition == Condition::Running.label() {
        1
    } else if !is_paused(report) {
        2
    } else {
        3
    }
}

/// A handler of this host, with the problems and errors of all hosts. If the hosts run different
/// canaries, the result has the newest one, with its counts added up over all hosts.
pub(crate) fn handler(status: HandlerStatus, hosts: &[&HostReport]) -> Handler {
    let name = &status.name;
    let reports = || hosts.iter().filter_map(|host| host.handlers.get(name));
    let latest = canaries(name, hosts).max_by_key(|canary| canary.number);

    Handler {
        name: name.clone(),
        digest: status.digest,
        compiling: status.compiling,
        component: status.component,
        problem: reports().find_map(|it| it.problem.clone()),
        last_error: last_error::combine(reports().filter_map(|it| it.last_error.as_ref())),
        failed_requests: failed_requests::combine(reports().flat_map(|it| &it.failed_requests)),
        canary: latest.map(|latest| CanaryStatus {
            counts: canary_counts(name, latest.number, hosts),
            ..latest.clone()
        }),
        canary_error: reports().find_map(|it| it.canary_error.clone()),
    }
}

/// Adds up the hosts' counts for the canary that has this number in the handler's history. Ignores
/// a host that still reports an earlier canary.
pub(super) fn canary_counts(handler: &str, number: u64, hosts: &[&HostReport]) -> CanaryCounts {
    let mut total = CanaryCounts::default();
    for canary in canaries(handler, hosts).filter(|canary| canary.number == number) {
        total.add(&canary.counts);
    }
    total
}

fn canaries<'a>(
    handler: &'a str,
    hosts: &'a [&'a HostReport],
) -> impl Iterator<Item = &'a CanaryStatus> {
    hosts.iter().filter_map(move |host| host.handlers.get(handler)?.canary.as_ref())
}

/// Combines the worker reports of several hosts, and adds their names.
pub(crate) fn workers(hosts: &[&HostReport]) -> WorkerReport {
    let mut total = WorkerReport::default();
    for HostReport { name, workers, .. } in hosts {
        total.warnings.extend(workers.warnings.iter().map(|text| format!("on {name}, {text}")));
        for shortage in &workers.shortages {
            total.shortages.push(TenantShortage { host: Some(name.clone()), ..shortage.clone() });
        }
        for failure in &workers.failures {
            total.failures.push(FailedWorker { host: Some(name.clone()), ..failure.clone() });
        }
    }
    total
}
