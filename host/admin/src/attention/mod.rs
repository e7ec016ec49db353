//! Decides what needs attention. `pumphouse status` and the web UI only show the list.

mod dead_letters;
mod item;
mod subscriptions;
mod tenants;
#[cfg(test)]
mod tests;

use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_store::dead_letters::Summary;

use self::item::{count, duration, error, warning};
pub(crate) use self::subscriptions::with_backlog;
pub(crate) use self::tenants::{StuckTenants, of_blocked_tenants};
use crate::json::{AttentionItem as Item, Handler, Host, Status};
use crate::ports::TimelineChart;

/// Older failures of workers don't count.
const WORKER_FAILURE_AGE: Duration = Duration::from_mins(15);
/// Older failures of a handler's outgoing requests are only listed with the handler.
const FAILED_REQUEST_AGE: Duration = Duration::from_mins(2);

/// The items, errors first. `chart` has the last hour of the subscriptions [`with_backlog`].
pub(crate) fn find(
    status: &Status,
    summary: Result<&Summary, &str>,
    chart: Option<&TimelineChart>,
    now: Timestamp,
) -> Vec<Item> {
    let mut items = of_installation(status);
    items.extend(status.hosts.iter().flatten().filter_map(|host| of_host(host, status)));
    items.extend(status.handlers.iter().flat_map(|handler| of_handler(handler, status, now)));
    items.extend(of_workers(status, now));
    items.extend(status.subscriptions.iter().flat_map(|it| subscriptions::items(it, chart)));
    match summary {
        Ok(summary) => items.extend(dead_letters::items(summary)),
        Err(_) if status.store_problem.is_some() => {}
        Err(error) => {
            items.push(warning("store", "the dead letters", "can't be checked").detail(error))
        }
    }

    // Destinations of dead letters have their own items.
    for queue in status.unread_queues.iter().filter(|queue| !queue.is_destination) {
        let text = format!(
            "has {}, but no subscription reads this queue",
            count(queue.waiting, "message")
        );
        items.push(warning("queue", &queue.name, &text).command(&["peek", &queue.name]));
    }

    items.sort_by_key(|item| item.level);
    items
}

fn of_installation(status: &Status) -> Vec<Item> {
    let store = status.store_problem.iter().map(|problem| {
        error("store", "the shared store", "is unavailable, so only this host is shown")
            .detail(problem)
    });
    let configuration = status.configuration_problem.iter().map(|problem| {
        let text = "has errors, and an earlier one is in use";
        error("configuration", "the configuration file", text).detail(problem).command(&["check"])
    });
    store.chain(configuration).collect()
}

fn of_host(host: &Host, status: &Status) -> Option<Item> {
    if host.is_silent {
        let text = format!(
            "has been silent for {}, and isn't in the totals",
            duration(host.last_seen_seconds)
        );
        return Some(error("host", &host.name, &text));
    }

    // Subscriptions and handlers with a problem have their own items.
    let has_item = |name: &String| {
        status.subscriptions.iter().any(|it| it.name == *name && !it.healthy)
            || status.handlers.iter().any(|it| it.name == *name && it.problem.is_some())
    };
    let mut problems = host.problems.iter().filter(|it| !it.about.as_ref().is_some_and(has_item));
    let first = problems.next()?;
    let text = format!("has {}", count(1 + problems.count() as u64, "problem"));
    Some(warning("host", &host.name, &text).detail(&first.text))
}

fn of_handler(handler: &Handler, status: &Status, now: Timestamp) -> Vec<Item> {
    let Handler { name, problem, canary_error, failed_requests, .. } = handler;
    let mut items = Vec::new();
    if let Some(problem) = problem {
        items.push(error("handler", name, "has a problem").detail(problem));
    }
    if is_undeployed(handler, status) {
        let item = warning("undeployed", name, "has no version yet, so its messages wait");
        items.push(item.command(&["deploy", "--handler", name]));
    }
    if let Some(cause) = canary_error {
        items.push(warning("canary", name, "had a canary that was rolled back").detail(cause));
    }

    // A denied request is a problem of the handler's subscriptions, which have their own items.
    let mut requests = failed_requests.iter().filter(|it| !it.is_denied);
    if let Some(request) = requests.find(|it| is_recent(&it.at, FAILED_REQUEST_AGE, now)) {
        let text = format!("had {}", count(request.times, "failure"));
        items.push(warning("requests", name, &text).detail(&request.detail));
    }
    items.into_iter().map(|item| Item { handler: Some(name.clone()), ..item }).collect()
}

fn is_undeployed(handler: &Handler, status: &Status) -> bool {
    let Handler { name, digest, component, compiling, problem, .. } = handler;
    let has_nothing =
        digest.is_empty() && component.is_empty() && compiling.is_none() && problem.is_none();

    // A deployed handler has these empty fields too until the host has loaded it, which may wait
    // for the handler's database.
    let mut not_started =
        status.subscriptions.iter().filter(|it| matches!(&*it.condition, "starting" | "waiting"));
    has_nothing && !not_started.any(|it| it.bindings.iter().any(|binding| binding.handler == *name))
}

fn of_workers(status: &Status, now: Timestamp) -> impl Iterator<Item = Item> {
    let item = |kind, tenant: &String, host: &Option<String>, text: &str| {
        let on_host = host.as_ref().map(|host| format!(" on {host}")).unwrap_or_default();
        let item = warning(kind, &format!("tenant {tenant}"), &format!("{text}{on_host}"));
        Item { tenant: Some(tenant.clone()), ..item }
    };

    let failures = status.workers.failures.iter();
    let failures =
        failures.filter(move |it| is_recent(&it.at, WORKER_FAILURE_AGE, now)).map(move |it| {
            item("worker", &it.tenant, &it.host, "had a worker that failed").detail(&it.detail)
        });
    failures.chain(status.workers.shortages.iter().map(move |it| {
        let text = format!("waits for {}", it.waits_for.replace('-', " "));
        item("shortage", &it.tenant, &it.host, &text).detail(&it.advice)
    }))
}

fn is_recent(at: &str, max_age: Duration, now: Timestamp) -> bool {
    Timestamp::parse(at).is_some_and(|at| now.since(at) <= max_age)
}
