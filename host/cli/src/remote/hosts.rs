//! Notes and tables that the commands print if several hosts share a store.

use std::collections::BTreeSet;

use anyhow::Result;
use pumphouse_admin::Host;

use crate::output::render::escape;
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;
use crate::remote::client::Client;

pub(crate) const LIMITS_NOTE: &str = "\
Limits such as concurrency and memory apply to each host. Only messages_rate, storage and
monthly, if you set them, apply to all hosts together.";

/// Whether the host shares its store.
pub(crate) fn is_shared(client: &Client) -> Result<bool> {
    Ok(client.local_status()?.hosts.is_some())
}

/// Names the hosts that haven't confirmed a change.
pub(crate) fn describe_unconfirmed(hosts: &BTreeSet<String>) -> String {
    let names: Vec<_> = hosts.iter().map(|name| escape(name)).collect();
    let names = if names.is_empty() { "the other hosts".to_owned() } else { names.join(", ") };
    format!(
        "the change is saved, but {names} did not confirm it; a host that can't reach the store \
         goes on as before, so stop it if it still runs"
    )
}

/// A table of the hosts in a status, followed by a table of their problems if there are any.
pub(crate) fn describe(hosts: &[Host]) -> String {
    let columns =
        [Left("HOST"), Left("VERSION"), Left("CONFIGURATION"), Right("HANDLED"), Left("NOTE")];
    let described = table(&columns, &hosts.iter().map(row).collect::<Vec<_>>());

    let mut problems = Vec::new();
    for host in hosts {
        problems.extend(host.problems.iter().map(|it| vec![escape(&host.name), escape(&it.text)]));
    }

    if problems.is_empty() {
        return described;
    }
    format!("{described}\n\n{}", table(&[Left("HOST"), Left("PROBLEM")], &problems))
}

fn row(host: &Host) -> Vec<String> {
    let note = if host.is_this_host {
        "this host".to_owned()
    } else if host.is_silent {
        format!("silent for {}s; not in the totals", host.last_seen_seconds)
    } else {
        String::new()
    };

    let [name, version, configuration] =
        [&host.name, &host.version, &host.configuration_digest].map(|text| escape(text));
    vec![name, version, configuration, host.handled.to_string(), note]
}
