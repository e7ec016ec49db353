//! What the commands say if several hosts share a store.

use std::collections::BTreeSet;

use anyhow::Result;
use pumphouse_telemetry::Escaped;
use serde_json::Value;

use crate::output::render::{list, text};
use crate::output::table::Column::Left;
use crate::output::table::table;
use crate::remote::client::Client;

/// The status of the host that answers. It doesn't ask the store.
pub(crate) const LOCAL_STATUS: &str = "/status?local=true";

pub(crate) const LIMITS_NOTE: &str = "\
messages_rate is for all hosts together. Concurrency, instances, memory, cpu and the other limits
apply to each host.";

/// Whether the host shares its store.
pub(crate) fn is_shared(client: &Client) -> Result<bool> {
    Ok(!list(&client.get(LOCAL_STATUS)?, "hosts").is_empty())
}

/// Names the hosts that haven't confirmed a change.
pub(crate) fn describe_unconfirmed(hosts: &BTreeSet<String>) -> String {
    let names: Vec<_> = hosts.iter().map(|name| Escaped(name).to_string()).collect();
    let names = if names.is_empty() { "the other hosts".to_owned() } else { names.join(", ") };
    format!(
        "the change is saved, but {names} did not confirm it; a host that can't reach the store \
         goes on as before, so stop it if it still runs"
    )
}

/// A table of the hosts in a status, and one of their problems if they have any.
pub(crate) fn describe(hosts: &[Value]) -> String {
    let columns = [Left("HOST"), Left("VERSION"), Left("CONFIGURATION"), Left("NOTE")];
    let described = table(&columns, &hosts.iter().map(row).collect::<Vec<_>>());

    let mut problems = Vec::new();
    for host in hosts {
        let to_row = |problem| vec![text(host, "name"), text(problem, "text")];
        problems.extend(list(host, "problems").iter().map(to_row));
    }

    if problems.is_empty() {
        return described;
    }
    format!("{described}\n\n{}", table(&[Left("HOST"), Left("PROBLEM")], &problems))
}

fn row(host: &Value) -> Vec<String> {
    let is = |field| host.get(field) == Some(&Value::Bool(true));
    let note = if is("is_this_host") {
        "this host".to_owned()
    } else if is("is_silent") {
        format!("silent for {}s; not in the totals", text(host, "last_seen_seconds"))
    } else {
        String::new()
    };

    vec![text(host, "name"), text(host, "version"), text(host, "configuration_digest"), note]
}
