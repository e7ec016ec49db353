//! `pumphouse tenants usage`: shows what the tenants have used in a period, on all hosts.

use anyhow::{Result, ensure};
use pumphouse_admin::{PeriodUsage, TenantUsage};
use pumphouse_contract::Timestamp;
use pumphouse_contract::metering::Day;
use serde_json::json;

use crate::args;
use crate::exit::print;
use crate::output::render::{escape, size};
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;
use crate::remote::client::{Client, encode};

pub(super) fn show(client: &Client, arguments: &args::TenantUsage) -> Result<()> {
    let PeriodUsage { since, until, tenants, .. } = read(client, arguments)?;
    if arguments.json {
        print(json!({ "since": since, "until": until, "tenants": tenants }));
        return Ok(());
    }

    let period = format!("since {since} and before {until} (UTC)");
    if tenants.is_empty() {
        print(format!("no usage {period}"));
        return Ok(());
    }
    let columns = [
        Left("TENANT"),
        Right("CALLS"),
        Right("CPU"),
        Right("REQUESTS"),
        Right("SENT"),
        Right("PUBLISHED"),
    ];
    print(format!("usage {period}\n"));
    print(table(&columns, &Vec::from_iter(tenants.iter().map(to_row))));
    Ok(())
}

/// Reads all pages.
fn read(client: &Client, arguments: &args::TenantUsage) -> Result<PeriodUsage> {
    let args::TenantUsage { tenant, since, until, .. } = arguments;
    let get = |since: Option<_>, until: Option<_>, after: Option<String>| {
        let days =
            [("since", since), ("until", until)].map(|(name, day)| (name, day.map(String::from)));
        let given = days.into_iter().chain([("tenant", tenant.clone()), ("after", after)]);
        let query = given.filter_map(|(name, value)| Some(format!("&{name}={}", encode(&value?))));
        client.get::<PeriodUsage>(&format!("/v1/usage?limit=1000{}", String::from_iter(query)))
    };

    let mut usage = get(since.map(to_day).transpose()?, until.map(to_day).transpose()?, None)?;
    while let Some(after) = usage.next.take() {
        // Repeat the first page's period, because the month may end meanwhile.
        let page = get(Some(usage.since), Some(usage.until), Some(after))?;
        usage.tenants.extend(page.tenants);
        usage.next = page.next;
    }
    Ok(usage)
}

fn to_day(time: Timestamp) -> Result<Day> {
    let day = Day::of(time);
    ensure!(
        day.start() == time,
        "the usage is kept for whole days in UTC; write a day, such as {day}"
    );
    Ok(day)
}

fn to_row(usage: &TenantUsage) -> Vec<String> {
    vec![
        escape(&usage.name),
        usage.calls.to_string(),
        format!("{:.1}s", usage.cpu_seconds),
        usage.requests.to_string(),
        size(usage.sent_bytes),
        size(usage.published_bytes),
    ]
}
