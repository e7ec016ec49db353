//! `pumphouse status`: shows the subscriptions and handlers of a running host, or of all hosts
//! that share its store.

mod plans;

use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use pumphouse_admin::{AttentionItem, AttentionLevel, Handler, Readiness, Status, Subscription};
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::names::{short_digest, tenant_of};
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_telemetry::Escaped;
use serde::Serialize;
use serde_json::json;

use crate::args;
use crate::commands::timeline;
use crate::exit::{Exit, print};
use crate::output::render::{count, escape};
use crate::output::table::Column::{Left, Right};
use crate::output::table::{Column, table};
use crate::remote::client::{Client, encode};
use crate::remote::hosts::{self, LIMITS_NOTE};

/// The value of `NotReady::condition` for a handler.
const HAS_PROBLEM: &str = "problem";

/// The text shows this many of the items that need attention.
const MAX_ITEMS: usize = 20;

/// The fields that the status of a single subscription omits.
const HOST_FIELDS: [&str; 3] = ["version", "configuration_problem", "unread_queues"];

const WAITING_UNKNOWN: &str = "
WAITING is - if the broker didn't report it. These brokers show their backlog elsewhere:
  Pub/Sub   subscription/num_undelivered_messages in Cloud Monitoring
  RocketMQ  mqadmin consumerProgress -n NAME_SERVER -g GROUP";

pub(crate) fn status(arguments: &args::Status) -> Result<Exit> {
    let client = Client::find(&arguments.host);
    let select = |status: Status| match &arguments.subscription {
        Some(name) => only_subscription(status, name),
        None => Ok(status),
    };
    let in_name = arguments.subscription.as_deref().and_then(split_tenant_subscription);
    let tenant = arguments.tenant.as_deref().or(in_name.map(|(_, tenant)| tenant));
    let of_tenant = tenant.map(|name| format!("&tenant={}", encode(name))).unwrap_or_default();

    let local_status = |client: &Client| {
        let subscription = arguments.subscription.as_deref().unwrap_or_default();
        client.local_status_with(subscription)
    };

    if arguments.ready {
        // Health checks expect 1 for every failure, also for an invalid configuration.
        let client = client.map_err(|error| anyhow!("not ready: {error:#}"))?;
        let mut status = select(local_status(&client)?)?;
        if tenant.is_none() {
            plans::remove_for_operator(&client, &mut status)?;
        }
        let not_ready = not_ready(client.readiness()?.status, status);
        return Ok(show_readiness(&not_ready, arguments.json));
    }

    let client = client?;
    if arguments.last_hour {
        let mut status = select(local_status(&client)?)?;
        let omitted = if arguments.json { None } else { plans::shorten(&mut status) };
        let names = status.subscriptions.into_iter().map(|it| it.name);
        let exit = timeline::show(&client, &Vec::from_iter(names), arguments.json)?;
        if let Some(omitted) = omitted {
            print(format!("\n{omitted} Choose one with --subscription, or list all with --json."));
        }
        return Ok(exit);
    }

    let path = format!("/status?waiting=true&attention=true{of_tenant}");
    let mut status = select(client.get(&path)?)?;
    if !arguments.json {
        let omitted = plans::shorten(&mut status);
        show(&status);
        if let Some(omitted) = omitted {
            print(format!("\n{omitted} Choose one with --tenant, or list all with --json."));
        }
        return Ok(Exit::Done);
    }

    let mut json = json!(status);
    if let (Some(_), Some(fields)) = (&arguments.subscription, json.as_object_mut()) {
        // `only_subscription` has cleared the host's problems. Omit those fields, because empty
        // ones would claim that the host has none.
        fields.retain(|name, _| !HOST_FIELDS.contains(&name.as_str()));
    }
    print(json);
    Ok(Exit::Done)
}

pub(super) fn find_subscription<'a>(status: &'a Status, name: &str) -> Result<&'a Subscription> {
    let found = status.subscriptions.iter().find(|subscription| subscription.name == name);
    found.ok_or_else(|| anyhow!("unknown subscription {name:?}; `pumphouse status` lists them"))
}

/// The part of the status that is about one subscription and its handlers.
fn only_subscription(mut status: Status, name: &str) -> Result<Status> {
    let subscription = find_subscription(&status, name)?;
    let own_handler = subscription.handler.clone();
    let tenant = tenant_of(&own_handler).to_owned();
    let handlers: Vec<_> = subscription.bindings.iter().map(|it| it.handler.clone()).collect();
    let is_selected = |about: &String| about == name || handlers.contains(about);

    status.subscriptions.retain(|subscription| subscription.name == name);
    status.handlers.retain(|handler| handlers.contains(&handler.name));
    status.workers.failures.retain(|failure| failure.tenant == tenant);
    status.workers.shortages.retain(|shortage| shortage.tenant == tenant);
    if let Some(items) = &mut status.attention {
        items.retain(|item| match (&item.subscription, &item.handler) {
            (Some(about), _) | (None, Some(about)) => is_selected(about) || *about == own_handler,
            (None, None) => item.tenant.as_ref() == Some(&tenant),
        });
    }
    for host in status.hosts.iter_mut().flatten() {
        host.problems.retain(|problem| problem.about.as_ref().is_none_or(is_selected));
    }
    Ok(Status { configuration_problem: None, unread_queues: Vec::new(), ..status })
}

#[derive(Serialize)]
struct NotReady {
    name: String,
    condition: String,
    problem: Option<String>,
}

/// Lists everything that makes `status --ready` fail. That is more than `/readyz` checks, which
/// ignores a broken subscription, handler or configuration file. A script that waits for a
/// deployment must notice those too.
fn not_ready(readiness: Readiness, status: Status) -> Vec<NotReady> {
    let mut entries = Vec::new();
    let mut add = |name: &str, condition: &str, problem| {
        entries.push(NotReady { name: escape(name), condition: escape(condition), problem });
    };

    if readiness != Readiness::Ready {
        add("host", "not ready", json!(readiness).as_str().map(str::to_owned));
    }
    if status.configuration_problem.is_some() {
        add("configuration", "rejected", status.configuration_problem);
    }
    if status.store_problem.is_some() {
        add("shared store", "unavailable", status.store_problem);
    }

    for subscription in status.subscriptions {
        if !subscription.healthy {
            add(&subscription.name, &subscription.condition, subscription.problem);
        } else if subscription.awaits_first_success {
            let problem = "no message has succeeded with its handler's version yet";
            add(&subscription.name, "unproven", Some(problem.to_owned()));
        }
    }
    for handler in status.handlers.into_iter().filter(|it| it.problem.is_some()) {
        add(&handler.name, HAS_PROBLEM, handler.problem);
    }
    entries
}

fn show_readiness(not_ready: &[NotReady], as_json: bool) -> Exit {
    let is_ready = not_ready.is_empty();
    if as_json {
        print(json!({ "ready": is_ready, "not_ready": not_ready }));
    } else {
        print(if is_ready { "ready" } else { "not ready" });
        for NotReady { name, condition, problem } in not_ready {
            print(match condition.as_str() {
                HAS_PROBLEM | "running" => format!("  {name} has a problem"),
                condition => format!("  {name} is {condition}"),
            });
            let problem = problem.as_deref().unwrap_or_default();
            problem.lines().for_each(|line| print(format!("    {}", Escaped(line))));
        }
    }

    if is_ready { Exit::Done } else { Exit::Failed }
}

fn show(status: &Status) {
    if let Some(problem) = &status.store_problem {
        print(format!("only this host is shown: {}\n", Escaped(problem)));
    }
    for warning in &status.workers.warnings {
        print(format!("{}\n", Escaped(warning)));
    }

    // With several hosts, a separate table says which host has which problem.
    let with_problems = status.hosts.is_none();
    print(subscriptions(&status.subscriptions, with_problems));
    show_unfinished(&status.subscriptions);
    show_handlers(&status.handlers, with_problems);
    show_canaries(&status.handlers);
    show_failures(status);
    for warning in describe_warnings(&status.subscriptions) {
        print(format!("\n{warning}"));
    }
    if let Some(hosts) = &status.hosts {
        print(format!("\n{}\n\n{LIMITS_NOTE}", hosts::describe(hosts)));
    }
    show_attention(status.attention.as_deref().unwrap_or_default());
}

fn show_attention(items: &[AttentionItem]) {
    if !items.is_empty() {
        print("\nNEEDS ATTENTION");
    }
    for AttentionItem { level, subject, text, detail, command, .. } in items.iter().take(MAX_ITEMS)
    {
        let level = if *level == AttentionLevel::Error { "error" } else { "warning" };
        let command = match command.join(" ") {
            arguments if arguments.is_empty() => arguments,
            arguments => format!("; run `pumphouse {arguments}`"),
        };
        print(escape(&format!("{level}: {subject} {text}{command}")));
        let detail = detail.as_deref().unwrap_or_default();
        detail.lines().for_each(|line| print(format!("  {}", Escaped(line))));
    }
    if items.len() > MAX_ITEMS {
        print(format!("and {} more; --json lists all", items.len() - MAX_ITEMS));
    }
}

/// One line for each warning, which names all its subscriptions.
pub(super) fn describe_warnings(subscriptions: &[Subscription]) -> Vec<String> {
    let mut names_by_warning = BTreeMap::<_, Vec<_>>::new();
    for Subscription { name, warnings, .. } in subscriptions {
        for warning in warnings {
            names_by_warning.entry(warning).or_default().push(escape(name));
        }
    }
    names_by_warning
        .into_iter()
        .map(|(warning, names)| format!("warning: {}: {}", names.join(", "), Escaped(warning)))
        .collect()
}

fn subscriptions(entries: &[Subscription], with_problems: bool) -> String {
    let mut columns = vec![
        Left("SUBSCRIPTION"),
        Left("STATE"),
        Right("RATE"),
        Right("WAITING"),
        Right("IN FLIGHT"),
        Right("CONCURRENCY"),
        Right("HANDLED"),
        Right("DEFERRED"),
        Right("FAILED"),
        Right("REJECTED"),
        Left("HANDLER"),
    ];
    if with_problems {
        columns.push(Left("PROBLEM"));
    }
    let rows: Vec<_> = entries.iter().flat_map(subscription_rows).collect();
    let mut table = table(&columns, &rows);

    let notes = entries.iter().filter_map(Subscription::explain_concurrency);
    let notes = Vec::from_iter(notes.map(|note| escape(&note)));
    if !notes.is_empty() {
        table = format!("{table}\n\n{}", notes.join("\n"));
    }
    // Some brokers never report how many messages wait, and a note says so. Add it only if a
    // healthy subscription lacks that number. An unhealthy one more likely lacks it because of its
    // problem.
    let is_unknown = entries.iter().any(|entry| entry.waiting.is_none() && entry.healthy);
    if is_unknown { format!("{table}\n{WAITING_UNKNOWN}") } else { table }
}

/// The subscription's row. If its messages don't all go to one handler, an indented row with each
/// handler's counts follows.
fn subscription_rows(subscription: &Subscription) -> Vec<Vec<String>> {
    const COLUMNS_BEFORE_COUNTS: usize = 6;

    let Subscription { handler, bindings, unmatched, .. } = subscription;
    let is_split = is_all_handlers(handler);
    let mut rows = vec![vec![
        escape(&subscription.name),
        escape(&subscription.condition),
        format_rate(subscription.messages_per_second),
        subscription.waiting.map_or("-".to_owned(), |waiting| waiting.to_string()),
        subscription.in_flight.to_string(),
        subscription.concurrency.map(|calls| calls.to_string()).unwrap_or_default(),
        subscription.handled.to_string(),
        subscription.deferred.to_string(),
        subscription.failed.to_string(),
        subscription.rejected.to_string(),
        if is_split { count(bindings.len() as u64, "handler") } else { escape(handler) },
        escape(subscription.problem.as_deref().unwrap_or_default()),
    ]];
    if !is_split {
        return rows;
    }

    for binding in bindings {
        let counts = [binding.handled, binding.deferred, binding.failed, binding.rejected];
        let mut row = vec![format!("  {}", Escaped(&binding.handler))];
        row.resize(COLUMNS_BEFORE_COUNTS, String::new());
        row.extend(counts.map(|count| count.to_string()));
        rows.push(row);
    }
    if *unmatched > 0 {
        rows.push(vec![format!("  ({unmatched} unmatched)")]);
    }
    rows
}

fn show_unfinished(subscriptions: &[Subscription]) {
    let columns =
        [Left("SUBSCRIPTION"), Left("OLDEST UNFINISHED MESSAGE"), Right("AGE"), Left("KEY")];
    show_table(&columns, subscriptions, |subscription| {
        let oldest = subscription.oldest_unfinished.as_ref()?;
        Some(vec![
            escape(&subscription.name),
            escape(&oldest.id),
            format!("{} s", oldest.age_seconds),
            escape(oldest.key.as_deref().unwrap_or_default()),
        ])
    });
}

fn show_handlers(handlers: &[Handler], with_problems: bool) {
    let mut columns = vec![Left("HANDLER"), Left("VERSION"), Left("COMPILING")];
    if with_problems {
        columns.push(Left("PROBLEM"));
    }
    show_table(&columns, handlers, |handler| {
        Some(vec![
            escape(&handler.name),
            escape(short_digest(&handler.digest)),
            escape(short_digest(handler.compiling.as_deref().unwrap_or_default())),
            escape(handler.problem.as_deref().unwrap_or_default()),
        ])
    });
}

fn show_canaries(handlers: &[Handler]) {
    let columns = [
        Left("HANDLER"),
        Left("CANARY"),
        Right("SHARE"),
        Right("HANDLED"),
        Right("FAILED"),
        Right("INCONCLUSIVE"),
        Left("FIRST ERROR"),
    ];
    show_table(&columns, handlers, |handler| {
        let canary = handler.canary.as_ref()?;
        Some(vec![
            escape(&handler.name),
            escape(short_digest(&canary.digest)),
            format!("{}%", canary.percent),
            canary.counts.succeeded.to_string(),
            canary.counts.failed.to_string(),
            canary.counts.inconclusive.to_string(),
            escape(canary.counts.first_failure.as_ref().map_or("", |failure| &failure.error)),
        ])
    });
}

fn show_failures(status: &Status) {
    let columns = [Left("HANDLER"), Left("FAILED AT"), Right("TIMES"), Left("LAST ERROR")];
    show_table(&columns, &status.handlers, |Handler { name, last_error, .. }| {
        let error = last_error.as_ref()?;
        Some(vec![escape(name), escape(&error.at), error.times.to_string(), escape(&error.detail)])
    });

    let requests = status.handlers.iter().flat_map(|handler| {
        handler.failed_requests.iter().map(move |request| (&handler.name, request))
    });
    let columns = [Left("HANDLER"), Left("LAST AT"), Right("TIMES"), Left("FAILURE")];
    show_table(&columns, &Vec::from_iter(requests), |(name, it)| {
        Some(vec![escape(name), escape(&it.at), it.times.to_string(), escape(&it.detail)])
    });

    let columns = [Left("TENANT"), Left("WORKER FAILED AT"), Right("TIMES"), Left("REASON")];
    show_table(&columns, &status.workers.failures, |failure| {
        let tenant = match &failure.host {
            Some(host) => escape(&format!("{} on {host}", failure.tenant)),
            None => escape(&failure.tenant),
        };
        Some(vec![tenant, escape(&failure.at), failure.times.to_string(), escape(&failure.detail)])
    });
}

/// Prints a table of the entries for which `row` returns cells, or nothing if there are no such
/// entries. If a row has more cells than there are columns, the last ones are omitted.
fn show_table<T>(columns: &[Column], entries: &[T], row: impl Fn(&T) -> Option<Vec<String>>) {
    let rows: Vec<_> = entries.iter().filter_map(row).collect();
    if !rows.is_empty() {
        print(format!("\n{}", table(columns, &rows)));
    }
}

/// Formats messages per second. Rounds a rate of 10 or more to a whole number.
fn format_rate(rate: f64) -> String {
    format!("{}/s", if rate < 10.0 { rate } else { rate.round() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_waits_for_everything_that_does_not_work() {
        let subscription = |name: &str, healthy, condition: &str, problem| Subscription {
            name: name.into(),
            healthy,
            condition: condition.into(),
            problem,
            ..Subscription::default()
        };
        let handler =
            |name: &str, problem| Handler { name: name.into(), problem, ..Handler::default() };
        let status = Status {
            configuration_problem: Some("unknown key".into()),
            subscriptions: vec![
                subscription("good", true, "running", None),
                subscription("paused", true, "paused", None),
                subscription("new", false, "starting", None),
                subscription("stuck", false, "running", Some("can't delete".into())),
                Subscription {
                    awaits_first_success: true,
                    ..subscription("deployed", true, "running", None)
                },
                Subscription {
                    notices: [("lacks memory".into(), String::new())].into(),
                    ..subscription("trimmed", true, "running", None)
                },
            ],
            handlers: vec![handler("a/good", None), handler("a/bad", Some("no file".into()))],
            ..Status::default()
        };

        let entries = not_ready(Readiness::Stopping, status);
        let names: Vec<_> = entries.iter().map(|entry| &*entry.name).collect();
        assert_eq!(names, ["host", "configuration", "new", "stuck", "deployed", "a/bad"]);
    }

    #[test]
    fn a_note_says_where_to_find_an_unknown_backlog() {
        let entry = |waiting| Subscription { waiting, healthy: true, ..Subscription::default() };
        assert!(subscriptions(&[entry(None)], true).contains("Cloud Monitoring"));
        assert!(!subscriptions(&[entry(Some(0))], true).contains("Cloud Monitoring"));
    }
}
