//! Compares the rate without `concurrency` with that of fixed numbers.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::is_selected;
use super::stage::{Stage, TENANT_LIMIT, number};
use crate::rows::{Handler, JS_FETCH, RUST_FETCH, RUST_PARSE, RUST_PUBLISH, Runner};
use crate::setup::Setup;
use crate::throughput::median;

/// The label, the handler, and the service's delay in milliseconds.
const JOBS: [(&str, Handler, u32); 5] = [
    ("Rust parses 2 KB", RUST_PARSE, 0),
    ("Rust publishes a message", RUST_PUBLISH, 0),
    ("Rust makes a request of 20 ms", RUST_FETCH, 20),
    ("Rust makes a request of 500 ms", RUST_FETCH, 500),
    ("JavaScript makes a request of 20 ms", JS_FETCH, 20),
];

/// Processor times are compared at this concurrency.
const MIDDLE: u32 = 256;
const FINDING_TIME: Duration = Duration::from_secs(10);
const RAMP_UP: Duration = Duration::from_secs(3);
const MEASURED_TIME: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy)]
struct Turn {
    per_second: f64,
    cpu_micros: f64,
}

struct Round {
    default: Turn,
    middle: Turn,
    highest: Turn,
    baseline: Option<Turn>,
}

impl Round {
    fn best_fixed(&self) -> f64 {
        self.middle.per_second.max(self.highest.per_second)
    }
}

pub(super) fn measure(setup: &Setup, names: &[String]) -> Result<()> {
    let mut stage = Stage::new(setup)?;
    for (label, handler, delay) in JOBS {
        if !is_selected(label, names) {
            continue;
        }

        let mut turn = |runner, concurrency| {
            stage.service.call("reset", json!([delay, false]))?;
            let turn = take_turn(&mut stage, runner, handler, concurrency, setup.is_quick)?;
            eprintln!("{label}: {runner:?} with {concurrency:?}: {turn:.0?}");
            anyhow::Ok(turn)
        };
        let mut rounds = Vec::new();
        for _ in 0..setup.rounds {
            let has_baseline = setup.baseline.is_some();
            rounds.push(Round {
                default: turn(Runner::Pumphouse, None)?,
                highest: turn(Runner::Pumphouse, Some(TENANT_LIMIT))?,
                middle: turn(Runner::Pumphouse, Some(MIDDLE))?,
                baseline: has_baseline.then(|| turn(Runner::Baseline, Some(MIDDLE))).transpose()?,
            });
        }
        print_row(label, &rounds)?;
    }
    Ok(())
}

/// Each turn has a new host, so that it must find its concurrency again.
fn take_turn(
    stage: &mut Stage<'_>,
    runner: Runner,
    handler: Handler,
    concurrency: Option<u32>,
    is_quick: bool,
) -> Result<Turn> {
    let scale = |time: Duration| if is_quick { time / 4 } else { time };
    let host = stage.start(runner, handler, concurrency, 1)?.pop().context("no host")?;
    sleep(scale(if concurrency.is_some() { RAMP_UP } else { FINDING_TIME }));

    let before = (stage.broker.call("counts", Value::Null)?, host.cpu_seconds()?);
    sleep(scale(MEASURED_TIME));
    let after = (stage.broker.call("counts", Value::Null)?, host.cpu_seconds()?);
    let grown = |name| anyhow::Ok(number(&after.0, name)? - number(&before.0, name)?);

    let invalid = number(&stage.service.call("counts", Value::Null)?, "invalid")?;
    let failures = invalid + number(&after.0, "deadLetters")?;
    ensure!(failures == 0.0, host.error("some messages have failed"));
    Ok(Turn {
        per_second: grown("deleted")? / grown("seconds")?,
        cpu_micros: (after.1 - before.1) * 1e6 / grown("deleted")?,
    })
}

fn print_row(label: &str, rounds: &[Round]) -> Result<()> {
    let of = |figure: fn(&Round) -> f64| median(rounds.iter().map(figure)).context("no round");
    println!(
        "| {label} | {:.0} | {:.0} | {:.2} | {:.0} µs |",
        of(|it| it.default.per_second)?,
        of(Round::best_fixed)?,
        of(|it| it.default.per_second / it.best_fixed())?,
        of(|it| it.middle.cpu_micros)?,
    );

    let changes =
        rounds.iter().filter_map(|it| Some(it.middle.cpu_micros / it.baseline?.cpu_micros));
    if let Some(change) = median(changes) {
        println!("{label}: CPU at concurrency {MIDDLE} ÷ the baseline's: {change:.2}");
    }
    Ok(())
}
