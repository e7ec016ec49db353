//! Estimates the share of its processor time that a host under load spends on starting instances.
//!
//! The handler tells the service which calls are the first of an instance. Intervals without such a
//! call show what a message costs. What the other intervals used beyond that counts as starting,
//! and so does the start of the host itself.

use std::time::Duration;

use anyhow::{Context, Result};

use crate::contestant::Contestant;
use crate::report::{Cells, verdict};
use crate::rows::{Entrant, FAST, PYTHON_S3, Runner};
use crate::servers::Servers;
use crate::setup::Setup;
use crate::throughput::median;

const BACKLOG: u32 = 2_000;
const INTERVAL: Duration = Duration::from_secs(5);
const INTERVALS: usize = 60;
const QUICK_INTERVALS: usize = 10;
const MAX_PERCENT: f64 = 10.0;

#[derive(Debug, Clone, Copy)]
struct Interval {
    cpu_seconds: f64,
    messages: f64,
    first_calls: f64,
}

pub(crate) fn measure(setup: &Setup, servers: &mut Servers) -> Result<Cells> {
    let entrant = Entrant { runner: Runner::Pumphouse, handler: PYTHON_S3, load: FAST };
    // An earlier host fills the cache, so that compiling doesn't count.
    drop(Contestant::start(setup, servers, entrant, 1)?);
    let mut host = Contestant::start(setup, servers, entrant, 1)?;

    servers.reset(entrant.load)?;
    let mut before = host.sample(servers)?;
    let mut intervals =
        vec![Interval { cpu_seconds: before.cpu_seconds, messages: 1.0, first_calls: 1.0 }];
    for _ in 0..if setup.is_quick { QUICK_INTERVALS } else { INTERVALS } {
        host.supply(servers, BACKLOG, INTERVAL)?;
        let after = host.sample(servers)?;
        let interval = Interval {
            cpu_seconds: after.cpu_seconds - before.cpu_seconds,
            messages: after.counts.progress - before.counts.progress,
            first_calls: after.counts.first_calls - before.counts.first_calls,
        };
        eprintln!("{entrant}: {interval:.1?}");
        intervals.push(interval);
        before = after;
    }
    host.end_turn(servers)?;

    let starting = seconds_for_starting(&intervals)
        .context("instances started all the time, so the cost of a message alone is unknown")?;
    let sum = |figure: fn(&Interval) -> f64| intervals.iter().map(figure).sum::<f64>();
    let (total, instances) = (sum(|it| it.cpu_seconds), sum(|it| it.first_calls));
    let percent = 100.0 * starting / total;
    Ok(vec![
        format!("{starting:.1} of {total:.0} s, for {instances} instances"),
        String::new(),
        format!("{percent:.1} %"),
        verdict(&format!("below {MAX_PERCENT} %"), percent < MAX_PERCENT),
    ])
}

/// Returns `None` if no interval is free of starts.
fn seconds_for_starting(intervals: &[Interval]) -> Option<f64> {
    // An instance may start in the interval before its first request.
    let (steady, with_starts): (Vec<_>, Vec<_>) =
        intervals.iter().enumerate().partition(|(index, _)| {
            intervals
                .iter()
                .skip(*index)
                .take(2)
                .all(|it| it.first_calls < 1.0 && it.messages > 0.0)
        });

    let per_message = median(steady.iter().map(|(_, it)| it.cpu_seconds / it.messages))?;
    let extra = with_starts.iter().map(|(_, it)| it.cpu_seconds - it.messages * per_message);
    Some(extra.sum::<f64>().max(0.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_messages_do_not_explain_counts_as_starting() {
        let interval =
            |(cpu_seconds, messages, first_calls)| Interval { cpu_seconds, messages, first_calls };
        let intervals = [(8.0, 4.0, 0.0), (8.0, 12.0, 9.0), (8.0, 16.0, 0.0), (4.0, 8.0, 0.0)];
        let intervals = intervals.map(interval);

        assert_eq!(seconds_for_starting(&intervals), Some(8.0));
        assert_eq!(seconds_for_starting(intervals.split_at(2).0), None);
    }
}
