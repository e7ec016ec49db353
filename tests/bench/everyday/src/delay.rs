//! Measures the time from the start of publishing until the handler's request reaches the service,
//! under light load and with the default limits. The service takes the time, because `Date.now()`
//! in the handler would be too coarse.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::contestant::{Contestant, POLL_INTERVAL};
use crate::report::{Cells, Change};
use crate::rows::{Broker, DEFAULT_CONCURRENCY, Entrant, FAST, JS_FETCH, Load};
use crate::servers::Servers;
use crate::setup::Setup;

const MESSAGES: u64 = 100;
const QUICK_MESSAGES: u64 = 10;
const TIMEOUT: Duration = Duration::from_mins(1);

pub(crate) fn measure(
    setup: &Setup,
    servers: &mut Servers,
    broker: Broker,
    changes: &mut Vec<Change>,
) -> Result<Cells> {
    let load = Load { broker, concurrency: DEFAULT_CONCURRENCY, ..FAST };
    let messages = if setup.is_quick { QUICK_MESSAGES } else { MESSAGES };
    let mut hosts = Vec::new();
    for &runner in setup.hosts() {
        let entrant = Entrant { runner, handler: JS_FETCH, load };
        let mut host = Contestant::start(setup, servers, entrant, 1)?;
        // A turn that doesn't count. It warms up the host and the broker.
        take_turn(servers, &mut host, messages)?;
        hosts.push((host, Vec::new()));
    }

    for number in 1..=setup.rounds {
        for (host, all) in &mut hosts {
            let delays = take_turn(servers, host, messages)?;
            let [median, tail] = percentiles(&delays);
            eprintln!("round {number}: {}: median {median:.1} ms, p99 {tail:.1} ms", host.entrant);
            all.extend(delays);
        }
    }

    // One turn has too few messages for a 99th percentile, so all turns count together.
    let mut results = hosts.iter().map(|(_, delays)| percentiles(delays));
    let [median, tail] = results.next().context("there was no host")?;
    if let Some([baseline_median, baseline_tail]) = results.next() {
        changes.push(Change::new("median, ms", median, baseline_median));
        changes.push(Change::new("99th percentile, ms", tail, baseline_tail));
    }
    Ok(vec![format!("{median:.1} ms"), format!("{tail:.1} ms")])
}

/// Publishes messages one by one, and returns each message's delay in milliseconds.
fn take_turn(servers: &mut Servers, host: &mut Contestant, messages: u64) -> Result<Vec<f64>> {
    servers.reset(host.entrant.load)?;
    let mut published = Vec::new();
    for index in 0..messages {
        published.push(servers.send(host.first_queue()?, 1)?);
        // Pauses vary from 50 to 150 ms, so that they don't keep step with a host that polls.
        sleep(Duration::from_millis(50 + index * 37 % 101));
    }

    let started = Instant::now();
    while servers.backlog()? > 0 {
        if started.elapsed() > TIMEOUT {
            return Err(host.process.error("it didn't handle all messages"));
        }
        sleep(POLL_INTERVAL);
    }
    host.end_turn(servers)?;
    Ok(servers.arrivals()?.iter().zip(published).map(|(end, start)| end - start).collect())
}

/// The median and the 99th percentile.
fn percentiles(delays: &[f64]) -> [f64; 2] {
    let mut sorted = delays.to_vec();
    sorted.sort_by(f64::total_cmp);
    [50, 99].map(|percent| {
        let rank = (sorted.len() * percent).div_ceil(100);
        sorted.get(rank.saturating_sub(1)).copied().unwrap_or(f64::NAN)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_delay_in_a_hundred_is_above_the_99th_percentile() {
        assert_eq!(percentiles(&Vec::from_iter((1..=500).rev().map(f64::from))), [250.0, 495.0]);
    }
}
