//! `pumphouse status`: shows the subscriptions and handlers of a running host, or of all hosts
//! that share its store.

use anyhow::{Result, anyhow};
use pumphouse_contract::names::{short_digest, tenant_of};
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_telemetry::Escaped;
use serde_json::{Map, Value, json};

use crate::args::Status;
use crate::commands::timeline;
use crate::exit::{Exit, print};
use crate::output::render::{count, list, text};
use crate::output::table::Column::{Left, Right};
use crate::output::table::{Column, table};
use crate::remote::client::Client;
use crate::remote::hosts::{self, LIMITS_NOTE, LOCAL_STATUS};

// The tables: each column with the path of its value.
const SUBSCRIPTIONS: &[(Column, &str)] = &[
    (Left("SUBSCRIPTION"), "name"),
    (Left("STATE"), "condition"),
    (Right("RATE"), "messages_per_second"),
    (Right("WAITING"), "waiting"),
    (Right("IN FLIGHT"), "in_flight"),
    (Right("CONCURRENCY"), "concurrency"),
    (Right("HANDLED"), "handled"),
    (Right("DEFERRED"), "deferred"),
    (Right("FAILED"), "failed"),
    (Right("REJECTED"), "rejected"),
    (Left("HANDLER"), "handler"),
    (Left("PROBLEM"), "problem"),
];
const HANDLERS: &[(Column, &str)] = &[
    (Left("HANDLER"), "name"),
    (Left("VERSION"), "digest"),
    (Left("COMPILING"), "compiling"),
    (Left("PROBLEM"), "problem"),
];
const CANARIES: &[(Column, &str)] = &[
    (Left("HANDLER"), "name"),
    (Left("CANARY"), "canary/digest"),
    (Right("SHARE"), "canary/percent"),
    (Right("HANDLED"), "canary/counts/succeeded"),
    (Right("FAILED"), "canary/counts/failed"),
    (Right("INCONCLUSIVE"), "canary/counts/inconclusive"),
    (Left("FIRST ERROR"), "canary/counts/first_failure/error"),
];
const ROLLED_BACK: &[(Column, &str)] =
    &[(Left("HANDLER"), "name"), (Left("WHY ITS CANARY WAS ROLLED BACK"), "canary_error")];
const ERRORS: &[(Column, &str)] = &[
    (Left("HANDLER"), "name"),
    (Left("FAILED AT"), "last_error/at"),
    (Right("TIMES"), "last_error/times"),
    (Left("LAST ERROR"), "last_error/detail"),
];
const FAILED_WORKERS: &[(Column, &str)] = &[
    (Left("TENANT"), "tenant"),
    (Left("WORKER FAILED AT"), "at"),
    (Right("TIMES"), "times"),
    (Left("REASON"), "detail"),
];
const QUEUES: &[(Column, &str)] =
    &[(Left("QUEUE"), "name"), (Right("WAITING"), "waiting"), (Left("NOTE"), "is_destination")];

/// The condition of a handler that isn't ready.
const HAS_PROBLEM: &str = "problem";

const WAITING_UNKNOWN: &str = "
WAITING is - if the broker didn't report it. These brokers show their backlog elsewhere:
  Pub/Sub   subscription/num_undelivered_messages in Cloud Monitoring
  RocketMQ  mqadmin consumerProgress -n NAME_SERVER -g GROUP";

pub(crate) fn status(arguments: &Status) -> Result<Exit> {
    let client = Client::find(&arguments.host);
    let select = |status: Value| match &arguments.subscription {
        Some(name) => only_subscription(&status, name),
        None => Ok(status),
    };

    if arguments.ready {
        // Health checks expect 1 for every failure, also for an invalid configuration.
        let client = client.map_err(|error| anyhow!("not ready: {error:#}"))?;
        let status = select(client.get(LOCAL_STATUS)?)?;
        return Ok(show_readiness(&not_ready(&client.readiness()?, &status), arguments.json));
    }

    let client = client?;
    if arguments.last_hour {
        let status = select(client.get(LOCAL_STATUS)?)?;
        let names = list(&status, "subscriptions").iter().map(|it| text(it, "name"));
        return timeline::show(&client, &Vec::from_iter(names), arguments.json);
    }

    let response = select(client.get("/status?waiting=true")?)?;
    if arguments.json {
        print(&response);
        return Ok(Exit::Done);
    }

    show(&response);
    Ok(Exit::Done)
}

fn show(status: &Value) {
    // With several hosts, a separate table says which host has which problem.
    let hosts = list(status, "hosts");
    let with_problems = hosts.is_empty();

    if let Some(problem) = status.get("store_problem").and_then(Value::as_str) {
        print(format!("only this host is shown: {}\n", Escaped(problem)));
    }
    if let Some(problem) = status.get("configuration_problem").and_then(Value::as_str) {
        print(format!(
            "the configuration file has errors, and an earlier one is in use: {problem}\n"
        ));
    }

    let workers = status.get("workers").unwrap_or(&Value::Null);
    for warning in list(workers, "warnings").iter().filter_map(Value::as_str) {
        print(format!("{}\n", Escaped(warning)));
    }

    print(subscriptions(list(status, "subscriptions"), with_problems));
    let handlers = list(status, "handlers");
    let handlers_with = |field: &str| -> Vec<Value> {
        let has_field = |handler: &&Value| handler.get(field).is_some_and(|it| !it.is_null());
        handlers.iter().filter(has_field).cloned().collect()
    };
    for (columns, entries) in [
        (HANDLERS, handlers),
        (CANARIES, &handlers_with("canary")),
        (ROLLED_BACK, &handlers_with("canary_error")),
        (ERRORS, &handlers_with("last_error")),
        (FAILED_WORKERS, list(workers, "failures")),
        (QUEUES, list(status, "unread_queues")),
    ] {
        if !entries.is_empty() {
            print(format!("\n{}", section(columns, entries, with_problems)));
        }
    }

    for name in handlers.iter().filter(|it| is_undeployed(it)).map(|it| text(it, "name")) {
        print(format!("\n{name} has no version yet; its messages wait for `pumphouse deploy`"));
    }

    if !hosts.is_empty() {
        print(format!("\n{}\n\n{LIMITS_NOTE}", hosts::describe(hosts)));
    }
}

fn is_undeployed(handler: &Value) -> bool {
    ["digest", "component", "compiling", "problem"].iter().all(|key| text(handler, key).is_empty())
}

pub(super) fn find_subscription<'a>(status: &'a Value, name: &str) -> Result<&'a Value> {
    let found = list(status, "subscriptions").iter().find(|entry| text(entry, "name") == name);
    found.ok_or_else(|| anyhow!("unknown subscription {name:?}; `pumphouse status` lists them"))
}

/// The part of the status that is about one subscription and its handlers.
fn only_subscription(status: &Value, name: &str) -> Result<Value> {
    let subscription = find_subscription(status, name)?;
    // An older host has `handler`, but no `handlers`.
    let bindings = list(subscription, "handlers").iter().chain([subscription]);
    let names: Vec<_> = bindings.map(|binding| text(binding, "handler")).collect();
    let handlers = list(status, "handlers").iter().filter(|it| names.contains(&text(it, "name")));

    let mut part = Map::new();
    part.insert("subscriptions".into(), json!([subscription]));
    part.insert("handlers".into(), json!(Vec::from_iter(handlers)));
    if let Some(problem) = status.get("store_problem") {
        part.insert("store_problem".into(), problem.clone());
    }

    if let Some(mut workers) = status.get("workers").cloned() {
        let handler = text(subscription, "handler");
        if let Some(failures) = workers.get_mut("failures").and_then(Value::as_array_mut) {
            failures.retain(|failure| text(failure, "tenant") == tenant_of(&handler));
        }
        part.insert("workers".into(), workers);
    }

    let mut hosts = list(status, "hosts").to_vec();
    for problems in hosts.iter_mut().filter_map(|host| host.get_mut("problems")?.as_array_mut()) {
        problems.retain(|problem| {
            let about = text(problem, "about");
            about.is_empty() || about == name || names.contains(&about)
        });
    }
    if !hosts.is_empty() {
        part.insert("hosts".into(), hosts.into());
    }
    Ok(part.into())
}

/// Everything that a deployment should wait for. That is more than the host's own readiness.
fn not_ready(readiness: &Value, status: &Value) -> Vec<Value> {
    let entry = |name: &str, condition: &str, problem: Option<&Value>| json!({ "name": name, "condition": condition, "problem": problem });
    let mut entries = Vec::new();

    let host = text(readiness, "status");
    if host != "ready" {
        entries.push(entry("host", "not ready", Some(&host.into())));
    }
    if let Some(problem) = status.get("configuration_problem").filter(|it| it.is_string()) {
        entries.push(entry("configuration", "rejected", Some(problem)));
    }
    if let Some(problem) = status.get("store_problem") {
        entries.push(entry("shared store", "unavailable", Some(problem)));
    }

    for subscription in list(status, "subscriptions") {
        if subscription.get("healthy") != Some(&Value::Bool(true)) {
            let condition = text(subscription, "condition");
            let problem = subscription.get("problem");
            entries.push(entry(&text(subscription, "name"), &condition, problem));
        }
    }

    for handler in list(status, "handlers") {
        if let Some(problem) = handler.get("problem").filter(|it| it.is_string()) {
            entries.push(entry(&text(handler, "name"), HAS_PROBLEM, Some(problem)));
        }
    }
    entries
}

fn show_readiness(not_ready: &[Value], as_json: bool) -> Exit {
    let is_ready = not_ready.is_empty();
    if as_json {
        print(json!({ "ready": is_ready, "not_ready": not_ready }));
    } else {
        print(if is_ready { "ready" } else { "not ready" });
        for entry in not_ready {
            let name = text(entry, "name");
            print(match &*text(entry, "condition") {
                HAS_PROBLEM | "running" => format!("  {name} has a problem"),
                condition => format!("  {name} is {condition}"),
            });
            let problem = entry.get("problem").and_then(Value::as_str).unwrap_or_default();
            problem.lines().for_each(|line| print(format!("    {}", Escaped(line))));
        }
    }

    if is_ready { Exit::Done } else { Exit::Failed }
}

fn subscriptions(entries: &[Value], with_problems: bool) -> String {
    let is_unknown = entries.iter().any(|entry| text(entry, "waiting").is_empty());
    let rows: Vec<_> = entries.iter().flat_map(subscription_rows).collect();
    let mut table = section(SUBSCRIPTIONS, &rows, with_problems);

    let notes: Vec<_> = entries.iter().filter_map(concurrency_note).collect();
    if !notes.is_empty() {
        table = format!("{table}\n\n{}", notes.join("\n"));
    }
    if is_unknown { format!("{table}\n{WAITING_UNKNOWN}") } else { table }
}

/// The subscription's row. Unless one handler gets all messages, indented rows split its counts.
fn subscription_rows(subscription: &Value) -> Vec<Value> {
    if !is_all_handlers(&text(subscription, "handler")) {
        return vec![subscription.clone()];
    }

    let bindings = list(subscription, "handlers");
    let mut total = subscription.clone();
    if let Some(handler) = total.get_mut("handler") {
        *handler = count(bindings.len() as u64, "handler").into();
    }

    let mut rows = vec![total];
    rows.extend(bindings.iter().map(binding_row));
    if let Some(unmatched @ 1..) = subscription.get("unmatched").and_then(Value::as_u64) {
        rows.push(json!({ "name": format!("  ({unmatched} unmatched)") }));
    }
    rows
}

fn binding_row(binding: &Value) -> Value {
    let mut row = binding.as_object().cloned().unwrap_or_default();
    row.remove("handler");
    row.insert("name".into(), format!("  {}", text(binding, "handler")).into());
    row.into()
}

/// Names the limit that is lower than the subscription's own `concurrency`, if there is one.
fn concurrency_note(subscription: &Value) -> Option<String> {
    let [name, calls, key] =
        ["name", "concurrency", "concurrency_limited_by"].map(|path| text(subscription, path));
    (!key.is_empty()).then(|| format!("{key} limits the concurrency of {name} to {calls}"))
}

fn section(columns: &[(Column, &str)], entries: &[Value], with_problems: bool) -> String {
    let columns = columns.iter().filter(|(_, path)| with_problems || *path != "problem");
    let (columns, paths): (Vec<Column>, Vec<&str>) = columns.copied().unzip();
    let rows = entries.iter().map(|entry| paths.iter().map(|path| cell(entry, path)).collect());
    table(&columns, &rows.collect::<Vec<_>>())
}

fn cell(entry: &Value, path: &str) -> String {
    match (path, &*text(entry, path)) {
        ("digest" | "compiling" | "canary/digest", digest) => short_digest(digest).to_owned(),
        ("canary/percent", percent) => format!("{percent}%"),
        ("messages_per_second", rate) => rate.parse().map(format_rate).unwrap_or_default(),
        ("waiting", "") if entry.get(path).is_some() => "-".to_owned(),
        ("tenant", tenant) if entry.get("host").is_some() => {
            format!("{tenant} on {}", text(entry, "host"))
        }
        ("is_destination", "true") => "see `pumphouse dead-letters`".to_owned(),
        ("is_destination", _) => "not in the configuration".to_owned(),
        (_, text) => text.to_owned(),
    }
}

/// Only a low rate needs its fraction.
fn format_rate(rate: f64) -> String {
    format!("{}/s", if rate < 10.0 { rate } else { rate.round() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_waits_for_everything_that_does_not_work() {
        let status = json!({
            "configuration_problem": "unknown key",
            "subscriptions": [
                { "name": "good", "healthy": true, "condition": "running", "problem": null },
                { "name": "paused", "healthy": true, "condition": "paused", "problem": null },
                { "name": "new", "condition": "starting", "problem": null },
                { "name": "stuck", "condition": "running", "problem": "can't delete" },
            ],
            "handlers": [{ "name": "a/good", "problem": null }, { "name": "a/bad", "problem": "no file" }],
        });

        let entries = not_ready(&json!({ "status": "stopping" }), &status);
        let names: Vec<_> = entries.iter().map(|entry| text(entry, "name")).collect();
        assert_eq!(names, ["host", "configuration", "new", "stuck", "a/bad"]);
    }

    #[test]
    fn a_note_says_where_to_find_an_unknown_backlog() {
        assert!(subscriptions(&[json!({ "waiting": null })], true).contains("Cloud Monitoring"));
        assert!(!subscriptions(&[json!({ "waiting": 0 })], true).contains("Cloud Monitoring"));
    }
}
