//! Compares the rate without `concurrency` with that of fixed numbers.

use std::time::Duration;

use anyhow::{Context, Result};

use super::is_selected;
use super::stage::{FINDING_TIME, Job, Stage, TENANT_LIMIT, Turn};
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
const RAMP_UP: Duration = Duration::from_secs(3);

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

        let mut turn = |runner, concurrency: Option<u32>| {
            let job = Job::build(setup, runner, handler)?;
            let warm_up = if concurrency.is_some() { RAMP_UP } else { FINDING_TIME };
            let spawn = |stage: &Stage<'_>| stage.spawn(runner, &job, concurrency, 0);
            let turn = stage.take_turn(spawn, delay, warm_up)?;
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
