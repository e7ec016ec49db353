//! `pumphouse tenants`: shows the usage of a running host's tenants, or of one tenant's handlers.
//! Also adds, suspends, resets, restores or erases a tenant.

use std::collections::BTreeSet;

use anyhow::Result;
use pumphouse_admin::{HandlerDetails, HandlerList, SignupRequest, Tenant, TenantList, UsageJson};
use serde::de::DeserializeOwned;
use serde_json::json;
use ureq::http::Method;

use super::usage;
use crate::args::{TenantCommand, TenantUsage, Tenants};
use crate::exit::{Exit, print};
use crate::output::render::{escape, size};
use crate::output::table::{Column, table};
use crate::remote::client::{Client, encode};
use crate::remote::hosts::{LIMITS_NOTE, is_shared};

/// Number of entries per request.
const PAGE: usize = 1_000;
/// The most tenants in a table.
const MAX_ROWS: usize = 100;

pub(crate) fn tenants(arguments: &Tenants) -> Result<Exit> {
    let client = Client::find(&arguments.host)?;
    match &arguments.command {
        None => return show_usage(&client, arguments),
        Some(TenantCommand::Usage(own)) => {
            // Both options can also stand before the word `usage`.
            let tenant = own.tenant.clone().or_else(|| arguments.tenant.clone());
            usage::show(
                &client,
                &TenantUsage { tenant, json: own.json || arguments.json, ..*own },
            )?;
        }
        Some(TenantCommand::Add { tenant, plan }) => {
            let request = SignupRequest { plan: plan.clone() };
            client.put(&format!("/v1/tenants/{}", encode(tenant)), &request)?;
            print(format!("{tenant} is on the plan {plan}"));
        }
        Some(TenantCommand::Suspend { tenant }) => {
            client.send(Method::POST, &format!("/v1/tenants/{}/suspend", encode(tenant)))?;
            print(format!("{tenant} is suspended; `pumphouse tenants restore {tenant}` ends that"));
        }
        Some(TenantCommand::Reset { tenant }) => reset(&client, tenant)?,
        Some(TenantCommand::Restore { tenant }) => {
            client.send(Method::POST, &format!("/v1/tenants/{}/restore", encode(tenant)))?;
            print(format!(
                "{tenant} is restored; if it was removed from the configuration, it may need new tokens"
            ));
        }
        Some(TenantCommand::Erase { tenant }) => {
            client.send(Method::DELETE, &format!("/v1/tenants/{}/data", encode(tenant)))?;
            print(format!("the data of {tenant} is erased; messages at external brokers stay"));
        }
    }
    Ok(Exit::Done)
}

fn reset(client: &Client, tenant: &str) -> Result<()> {
    client.send(Method::POST, &format!("/v1/tenants/{}/reset", encode(tenant)))?;
    print(format!("{tenant} is reset: the host ended its workers and deleted its compiled code"));
    print("its handlers are compiled again, and interrupted messages are delivered again");
    if is_shared(client)? {
        print("the other hosts follow within seconds, or as soon as they reach the store");
    }
    print("if you suspect an escape from the sandbox, replace the tenant's secrets now");
    print("a host without isolation also needs a restart, an empty cache and all secrets replaced");
    Ok(())
}

fn show_usage(client: &Client, arguments: &Tenants) -> Result<Exit> {
    let (mut has_more, mut has_plans) = (false, false);
    let (heading, rows, json) = if let Some(tenant) = &arguments.tenant {
        let path = format!("/v1/handlers?limit={PAGE}&tenant={}", encode(tenant));
        let all = read_pages(client, &path, |page: HandlerList| (page.handlers, page.next))?;
        ("HANDLER", Vec::from_iter(all.iter().map(handler_row)), json!({ "handlers": all }))
    } else {
        let path =
            format!("/v1/tenants?search={}", encode(arguments.search.as_deref().unwrap_or("")));
        let all = if arguments.json {
            let path = format!("{path}&limit={PAGE}");
            read_pages(client, &path, |page: TenantList| (page.tenants, page.next))?
        } else {
            let tenants;
            (tenants, has_more) = read_first_tenants(client, &path)?;
            tenants
        };
        has_plans = all.iter().any(|tenant| tenant.plan.is_some());
        ("TENANT", Vec::from_iter(all.iter().map(tenant_row)), json!({ "tenants": all }))
    };
    if arguments.json {
        print(json);
        return Ok(Exit::Done);
    }

    let columns = [
        Column::Left(heading),
        Column::Right("CALLS"),
        Column::Right("FAULTS"),
        Column::Right("CPU"),
        Column::Right("WAITED"),
        Column::Right("MEMORY"),
        Column::Left("NOTES"),
    ];
    print(table(&columns, &rows));
    if has_plans {
        print(
            "\nA tenant on a plan starts at zero whenever the host loads it. For a bill, use `pumphouse tenants usage`.",
        );
    }
    if has_more {
        print("\nThere are more tenants. Find one with --search, or list all with --json.");
    }

    if is_shared(client)? {
        print(format!(
            "\nThis is the usage on this host only. `pumphouse tenants usage` adds up all hosts.\n{LIMITS_NOTE}"
        ));
    }
    Ok(Exit::Done)
}

/// The tenants for a table, those that need attention first, and whether there are more.
fn read_first_tenants(client: &Client, path: &str) -> Result<(Vec<Tenant>, bool)> {
    let read = |filter| client.get::<TenantList>(&format!("{path}&limit={MAX_ROWS}{filter}"));
    let (mut tenants, others) = (read("&attention=true")?.tenants, read("")?);

    let urgent = BTreeSet::from_iter(tenants.iter().map(|tenant| tenant.name.clone()));
    tenants.extend(others.tenants.into_iter().filter(|tenant| !urgent.contains(&tenant.name)));
    let has_more = others.next.is_some() || tenants.len() > MAX_ROWS;
    tenants.truncate(MAX_ROWS);
    Ok((tenants, has_more))
}

/// Reads all pages of a list. `split` returns a page's entries, and where the next page starts.
fn read_pages<Page: DeserializeOwned, Entry>(
    client: &Client,
    path: &str,
    split: fn(Page) -> (Vec<Entry>, Option<String>),
) -> Result<Vec<Entry>> {
    let mut all = Vec::new();
    let mut after = String::new();
    loop {
        let (entries, next) = split(client.get(&format!("{path}&after={}", encode(&after)))?);
        all.extend(entries);
        match next {
            Some(next) if next > after => after = next,
            Some(_) | None => return Ok(all),
        }
    }
}

fn tenant_row(tenant: &Tenant) -> Vec<String> {
    let mut notes = Vec::from_iter(tenant.plan.iter().map(|plan| format!("plan {}", escape(plan))));
    if !matches!(&*tenant.state, "active" | "") {
        notes.push(escape(&tenant.state).to_string());
    }
    let paused = tenant.is_paused.then_some("paused");
    notes.extend(tenant.condition.as_deref().or(paused).map(|it| escape(it).to_string()));
    if let Some(backlog @ 1..) = tenant.backlog {
        notes.push(format!("{backlog} in its backlog"));
    }
    notes.extend(usage_notes(&tenant.usage));
    if let Some(resource) = &tenant.waits_for {
        notes.push(format!("waits for {}", escape(resource).replace('-', " ")));
    }
    if tenant.throttled {
        notes.push("throttled".to_owned());
    }
    if tenant.problems > 0 {
        notes.push(format!("{} new versions rejected", tenant.problems));
    }
    row(&tenant.name, &tenant.usage, &notes)
}

fn handler_row(handler: &HandlerDetails) -> Vec<String> {
    let mut notes = usage_notes(&handler.usage);
    if handler.problem.is_some() {
        notes.push("new version rejected".to_owned());
    }
    row(&handler.name, &handler.usage, &notes)
}

fn row(name: &str, usage: &UsageJson, notes: &[String]) -> Vec<String> {
    vec![
        name.to_owned(),
        usage.calls.to_string(),
        usage.faults.values().sum::<u64>().to_string(),
        format!("{:.1}s", usage.cpu_seconds),
        format!("{:.1}s", usage.wait_seconds),
        size(usage.memory_peak_bytes),
        notes.join(", "),
    ]
}

fn usage_notes(usage: &UsageJson) -> Vec<String> {
    let describe = |(limit, trips)| format!("{trips} times over limits.{limit}");
    let mut notes: Vec<_> = usage.limit_trips.iter().map(describe).collect();
    if usage.log_dropped > 0 {
        notes.push(format!("{} log lines dropped", usage.log_dropped));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_says_what_the_tenant_waits_for() {
        let tenant = Tenant { waits_for: Some("open-files".into()), ..Tenant::default() };
        assert_eq!(tenant_row(&tenant).last().unwrap(), "waits for open files");
    }

    #[test]
    fn a_row_shows_the_usage_and_what_needs_attention() {
        let usage = UsageJson {
            calls: 12,
            faults: [("memory".into(), 2), ("trap".into(), 1)].into(),
            limit_trips: [("memory".into(), 2)].into(),
            cpu_seconds: 1.5,
            memory_peak_bytes: 1_572_864,
            log_dropped: 7,
            ..UsageJson::default()
        };
        let tenant = Tenant {
            name: "acme".into(),
            throttled: true,
            problems: 1,
            usage,
            ..Tenant::default()
        };
        let notes =
            "2 times over limits.memory, 7 log lines dropped, throttled, 1 new versions rejected";
        assert_eq!(tenant_row(&tenant), ["acme", "12", "3", "1.5s", "0.0s", "1.5MiB", notes]);
    }
}
