//! `pumphouse status --last-hour`: shows what each subscription has done, minute by minute.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use pumphouse_admin::{MAX_SERIES, TimelineChart, TimelineSeries};
use pumphouse_store::timeline::{minute_of, start_of};
use pumphouse_telemetry::Escaped;

use crate::exit::{Exit, print};
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;
use crate::remote::client::{Client, encode};

/// A host with many subscriptions is read in several requests. If a new minute begins between two
/// requests, their charts don't line up. So the command reads everything again, up to this many
/// attempts.
const MAX_ATTEMPTS: usize = 3;

/// The lowest bar means that the minute had no outcomes.
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

pub(super) fn show(client: &Client, subscriptions: &[String], as_json: bool) -> Result<Exit> {
    let hour = read(client, subscriptions)?;
    if as_json {
        print(serde_json::to_string(&hour)?);
        return Ok(Exit::Done);
    }

    print(describe_subscriptions(&hour));
    if let Some(deployments) = describe_deployments(&hour) {
        print(format!("\n{deployments}"));
    }
    Ok(Exit::Done)
}

/// Reads the subscriptions in batches, which must all cover the same minutes.
fn read(client: &Client, subscriptions: &[String]) -> Result<TimelineChart> {
    let get = |names: &[String]| -> Result<TimelineChart> {
        client.get(&format!("/v1/activity?subscriptions={}", encode(&names.join(","))))
    };

    for _ in 0..MAX_ATTEMPTS {
        let mut batches = subscriptions.chunks(MAX_SERIES);
        let mut hour = get(batches.next().unwrap_or_default())?;
        let others = batches.map(get).collect::<Result<Vec<_>>>()?;

        if others.iter().all(|other| other.start == hour.start) {
            hour.subscriptions.extend(others.into_iter().flat_map(|other| other.subscriptions));
            return Ok(hour);
        }
    }
    bail!("reading all subscriptions took too long; choose one with --subscription")
}

fn describe_subscriptions(hour: &TimelineChart) -> String {
    let columns = [
        Left("SUBSCRIPTION"),
        Right("HANDLED"),
        Right("DEFERRED"),
        Right("FAILED"),
        Right("REJECTED"),
        Left("LAST HOUR"),
    ];

    let rows = hour.subscriptions.iter().map(|(name, series)| {
        let mut row = vec![Escaped(name).to_string()];
        row.extend(outcomes(series).map(|minutes| minutes.iter().sum::<u64>().to_string()));
        row.push(sparkline(series));
        row
    });
    table(&columns, &rows.collect::<Vec<_>>())
}

/// A table of the deployments that the sparklines mark. `None` if there are none.
fn describe_deployments(hour: &TimelineChart) -> Option<String> {
    let shown = hour.subscriptions.values().flat_map(|series| &series.deployments);
    let handlers: BTreeSet<_> = shown.map(|mark| &mark.handler).collect();

    let marks = hour.total.deployments.iter().filter(|mark| handlers.contains(&mark.handler));
    let rows = Vec::from_iter(marks.map(|mark| {
        let start = start_of(minute_of(hour.start) + mark.minute as i64).rfc3339();
        let at = start.replace(":00.000Z", "Z");
        [&at, &mark.handler, &mark.version].map(|text| Escaped(text).to_string()).to_vec()
    }));

    let columns = [Left("DEPLOYED (|)"), Left("HANDLER"), Left("VERSION")];
    (!rows.is_empty()).then(|| table(&columns, &rows))
}

fn outcomes(series: &TimelineSeries) -> [&[u64]; 4] {
    [&series.handled, &series.deferred, &series.failed, &series.rejected]
}

/// One bar for each minute's outcomes, and a `|` before each minute with a deployment.
fn sparkline(series: &TimelineSeries) -> String {
    let sum = |minute: usize| outcomes(series).iter().filter_map(|it| it.get(minute)).sum::<u64>();
    let sums = Vec::from_iter((0..series.handled.len()).map(sum));
    let max = sums.iter().copied().fold(1, u64::max);

    let mut line = String::new();
    for (minute, sum) in sums.into_iter().enumerate() {
        if series.deployments.iter().any(|mark| mark.minute == minute) {
            line.push('|');
        }
        let height = sum.saturating_mul(BARS.len() as u64 - 1).div_ceil(max);
        line.extend(BARS.get(height as usize));
    }
    line
}

#[cfg(test)]
mod tests {
    use pumphouse_admin::DeploymentMark;

    use super::*;

    #[test]
    fn a_sparkline_shows_even_a_single_message() {
        let mark = DeploymentMark { minute: 2, handler: String::new(), version: String::new() };
        let series = TimelineSeries {
            handled: vec![0, 1, 400, 300],
            failed: vec![0, 0, 0, 400],
            deployments: vec![mark],
            ..TimelineSeries::default()
        };
        assert_eq!(sparkline(&series), "▁▂|▅█");
    }
}
