//! Measures what hosts without `concurrency` do to a service that has a limit.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use super::is_selected;
use super::stage::{FINDING_TIME, Job, Stage, number};
use crate::rows::{RUST_FETCH, Runner};
use crate::setup::Setup;

/// The number of hosts, the requests that a service with a queue works on, and the requests above
/// which another service answers 429.
const SIZES: [(usize, u32, u32); 2] = [(1, 20, 50), (3, 100, 150)];
/// The label, whether each delay is random, and the mean in each third of the measurement.
const DELAYS: [(&str, bool, [u32; 3]); 3] =
    [("constant", false, [50; 3]), ("varying", true, [50; 3]), ("jumping", false, [50, 150, 50])];

const THIRD: Duration = Duration::from_secs(10);

pub(super) fn measure(setup: &Setup, names: &[String]) -> Result<()> {
    let mut stage = Stage::new(setup)?;
    let job = Job::build(setup, Runner::Pumphouse, RUST_FETCH)?;
    let scale = |time: Duration| if setup.is_quick { time / 5 } else { time };

    for (hosts, workers, capacity) in SIZES {
        for (kind, varies, delays) in DELAYS {
            let label = format!("{hosts} × host, {kind} delay");
            if !is_selected(&label, names) {
                continue;
            }

            let mut run = |limit: Value| {
                stage.service.call("reset", json!([delays[0], varies, limit]))?;
                let _hosts = stage.start(&job, hosts)?;
                sleep(scale(FINDING_TIME));
                let before = stage.service.call("counts", Value::Null)?;
                for delay in delays {
                    stage.service.call("setDelay", json!([delay, varies]))?;
                    sleep(scale(THIRD));
                }

                let after = stage.service.call("counts", Value::Null)?;
                let grown = |name| anyhow::Ok(number(&after, name)? - number(&before, name)?);
                let dead = number(&stage.broker.call("counts", Value::Null)?, "deadLetters")?;
                let refused = grown("refused")? / (grown("refused")? + grown("answered")?);
                let busy = grown("workMs")? / 1_000.0 / grown("seconds")?;
                anyhow::Ok((grown("tookMs")? / grown("workMs")?, busy, refused, dead))
            };
            let (slowdown, busy, ..) = run(json!({ "workers": workers }))?;
            let (_, open, refused, dead) = run(json!({ "capacity": capacity }))?;
            println!(
                "| {label} | {slowdown:.2} | {busy:.0} of {workers} | {:.2} % | {dead} | {open:.0} of {capacity} |",
                refused * 100.0
            );
        }
    }
    Ok(())
}
