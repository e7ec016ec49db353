//! `pumphouse tenants`: shows the usage of a running host's tenants, or of one tenant's handlers.
//! Also restores or erases a removed tenant.

use anyhow::Result;
use serde_json::{Value, json};
use ureq::http::Method;

use crate::args::{TenantCommand, Tenants};
use crate::exit::{Exit, print};
use crate::output::table::{Column, table};
use crate::remote::client::{Client, encode};
use crate::remote::hosts::{LIMITS_NOTE, is_shared};

/// Number of entries per request.
const PAGE: usize = 1_000;

pub(crate) fn tenants(arguments: &Tenants) -> Result<Exit> {
    let client = Client::find(&arguments.host)?;
    match &arguments.command {
        None => return show_usage(&client, arguments),
        Some(TenantCommand::Restore { tenant }) => {
            client.send(Method::POST, &format!("/v1/tenants/{}/restore", encode(tenant)))?;
            print(format!(
                "{tenant} is restored; `pumphouse tokens list` shows whether it needs new tokens"
            ));
        }
        Some(TenantCommand::Erase { tenant }) => {
            client.send(Method::DELETE, &format!("/v1/tenants/{}/data", encode(tenant)))?;
            print(format!("the data of {tenant} is erased; messages in its queues stay"));
        }
    }
    Ok(Exit::Done)
}

fn show_usage(client: &Client, arguments: &Tenants) -> Result<Exit> {
    let (list, path) = match &arguments.tenant {
        Some(tenant) => {
            ("handlers", format!("/v1/handlers?limit={PAGE}&tenant={}", encode(tenant)))
        }
        None => ("tenants", format!("/v1/tenants?limit={PAGE}")),
    };

    let all = pages(client, &path, list)?;
    if arguments.json {
        print(json!({ list: all }));
        return Ok(Exit::Done);
    }

    let name = Column::Left(if list == "handlers" { "HANDLER" } else { "TENANT" });
    let columns = [
        name,
        Column::Right("CALLS"),
        Column::Right("FAULTS"),
        Column::Right("CPU"),
        Column::Right("WAITED"),
        Column::Right("MEMORY"),
        Column::Left("NOTES"),
    ];
    print(table(&columns, &all.iter().map(row).collect::<Vec<_>>()));

    if is_shared(client)? {
        print(format!("\nThis is the usage on this host only.\n{LIMITS_NOTE}"));
    }
    Ok(Exit::Done)
}

/// Reads all pages of a list.
fn pages(client: &Client, path: &str, list: &str) -> Result<Vec<Value>> {
    let mut all = Vec::new();
    let mut after = String::new();
    loop {
        let page: Value = client.get(&format!("{path}&after={}", encode(&after)))?;
        all.extend(page.get(list).and_then(Value::as_array).cloned().unwrap_or_default());
        match page.get("next").and_then(Value::as_str) {
            Some(next) if next > after.as_str() => after = next.to_owned(),
            Some(_) | None => return Ok(all),
        }
    }
}

fn row(entry: &Value) -> Vec<String> {
    let usage = |name: &str| entry.pointer(&format!("/usage/{name}"));
    let number = |name: &str| usage(name).and_then(Value::as_u64).unwrap_or_default();
    let seconds =
        |name: &str| format!("{:.1}s", usage(name).and_then(Value::as_f64).unwrap_or_default());
    let faults = usage("faults").and_then(Value::as_object).into_iter().flatten();
    let faults: u64 = faults.filter_map(|(_, faults)| faults.as_u64()).sum();
    let name = entry.get("name").and_then(Value::as_str).unwrap_or_default();

    vec![
        name.to_owned(),
        number("calls").to_string(),
        faults.to_string(),
        seconds("cpu_seconds"),
        seconds("wait_seconds"),
        size(number("memory_peak_bytes")),
        notes(entry),
    ]
}

fn notes(entry: &Value) -> String {
    let trips = entry.pointer("/usage/limit_trips").and_then(Value::as_object);
    let trips = trips
        .into_iter()
        .flatten()
        .map(|(limit, trips)| format!("{trips} times over limits.{limit}"));

    let throttled = entry.get("throttled").and_then(Value::as_bool).unwrap_or_default();
    let problem =
        entry.get("problem").and_then(Value::as_str).map(|_| "new version rejected".to_owned());
    let problems = entry.get("problems").and_then(Value::as_u64).filter(|problems| *problems > 0);
    let problems = problems.map(|problems| format!("{problems} new versions rejected"));
    let dropped = entry.pointer("/usage/log_dropped").and_then(Value::as_u64);
    let dropped =
        dropped.filter(|lines| *lines > 0).map(|lines| format!("{lines} log lines dropped"));
    let throttled = throttled.then(|| "throttled".to_owned());
    let all: Vec<String> =
        trips.chain(dropped).chain(throttled).chain(problem).chain(problems).collect();
    all.join(", ")
}

fn size(bytes: u64) -> String {
    let units = [("GiB", 1_u64 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    match units.into_iter().find(|(_, unit)| bytes >= *unit) {
        Some((name, unit)) => format!("{}.{}{name}", bytes / unit, bytes % unit * 10 / unit),
        None => format!("{bytes}B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_the_usage_and_what_needs_attention() {
        let entry = json!({
            "name": "acme", "throttled": true, "problems": 1,
            "usage": {
                "calls": 12, "faults": { "memory": 2, "trap": 1 }, "limit_trips": { "memory": 2 },
                "cpu_seconds": 1.5, "memory_peak_bytes": 1_572_864, "log_dropped": 7,
            },
        });
        let notes =
            "2 times over limits.memory, 7 log lines dropped, throttled, 1 new versions rejected";
        assert_eq!(row(&entry), ["acme", "12", "3", "1.5s", "0.0s", "1.5MiB", notes]);
    }
}
