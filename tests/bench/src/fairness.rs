//! Measures whether a tenant with endless loops slows down an honest tenant. We compare the honest
//! tenant's latency next to such a neighbour with its latency next to an equally busy honest one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use pumphouse_contract::ports::{Handler, Invocation};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::guests::component;
use crate::host;
use crate::measure::{Sample, Series, WALL, ensure_ack};
use crate::message;
use crate::options::Options;
use crate::report::{Row, figure};
use crate::runtime;
use crate::turns::ROUNDS;

/// A handler that computes for the number of steps in the message, and then acknowledges. The
/// message `loop` makes it run forever.
const GUEST: &str = "hostile.wasm";
/// Numbers of concurrent calls of the neighbour.
const NEIGHBOURS: [usize; 4] = [1, 8, 32, 128];
/// Number of calls per round.
const CALLS: usize = 400;
/// The processor time of an honest call.
const CALL_CPU_TIME: Duration = Duration::from_millis(1);
/// Time for the neighbour's calls to start.
const WARM_UP: Duration = Duration::from_millis(200);
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    let folder = host::create_folder()?;
    let sandbox = host::start_sandbox(folder.path())?;
    let rows = runtime::block_on(measure(&sandbox, options));
    sandbox.shutdown();
    rows
}

async fn measure(sandbox: &Sandbox, options: &Options) -> Result<Vec<Row>> {
    let bench = Bench::load(sandbox).await?;
    let mut rows = Vec::new();
    for neighbours in NEIGHBOURS {
        rows.push(bench.versus(neighbours, options).await?);
    }
    Ok(rows)
}

struct Bench<'a> {
    sandbox: &'a Sandbox,
    honest: Arc<LoadedHandler>,
    neighbour: Arc<LoadedHandler>,
    /// A message that takes [`CALL_CPU_TIME`] to handle.
    work: Invocation,
}

impl<'a> Bench<'a> {
    async fn load(sandbox: &'a Sandbox) -> Result<Self> {
        let load = async |name: &str| {
            let mut spec = HandlerSpec::new(name, component(GUEST)?);
            spec.limits.concurrency = Some(SandboxSettings::default().max_instances);
            spec.limits.deadline = Duration::from_secs(600);
            anyhow::Ok(sandbox.load(spec).await?)
        };
        let honest = load("honest/busy").await?;
        let work = calibrate(&honest).await?;
        let neighbour = load("neighbour/busy").await?;
        Ok(Self { sandbox, honest, neighbour, work })
    }

    /// Measures the honest tenant's calls, alternating between endless and honest neighbours.
    async fn versus(&self, neighbours: usize, options: &Options) -> Result<Row> {
        let (mut hostile, mut honest) = (Latencies::default(), Latencies::default());
        let endless = message::with_body("loop");
        let calls = options.scaled(CALLS);
        for round in 0..options.scaled(ROUNDS) {
            // Alternate the order (A B, B A), so that neither side always runs first.
            for turn in 0..2 {
                if (round + turn) % 2 == 0 {
                    hostile.add(self.round(&endless, neighbours, calls).await?);
                } else {
                    honest.add(self.round(&self.work, neighbours, calls).await?);
                }
            }
        }

        let columns = [hostile.median, honest.median, hostile.tail, honest.tail];
        let cells = columns.map(|series| figure(series.median(WALL) / 1e3, "ms"));
        Ok(Row::new(neighbours.to_string(), cells))
    }

    /// Times `calls` calls of the honest tenant, while the neighbour keeps `neighbours` calls
    /// running.
    async fn round(
        &self,
        neighbours_work: &Invocation,
        neighbours: usize,
        calls: usize,
    ) -> Result<Vec<Duration>> {
        let mut running = JoinSet::new();
        for _ in 0..neighbours {
            let (neighbour, work) = (self.neighbour.clone(), neighbours_work.clone());
            running.spawn(async move {
                loop {
                    neighbour.version().call(work.clone()).await;
                }
            });
        }
        sleep(WARM_UP).await;
        let mut took = Vec::with_capacity(calls);
        for _ in 0..calls {
            took.push(call(&self.honest, &self.work).await?);
        }
        running.shutdown().await;
        timeout(IDLE_TIMEOUT, self.wait_until_idle()).await?;
        Ok(took)
    }

    async fn wait_until_idle(&self) {
        while self.sandbox.tenants().iter().any(|tenant| tenant.usage.instances > 0) {
            sleep(Duration::from_millis(1)).await;
        }
    }
}

async fn call(handler: &LoadedHandler, work: &Invocation) -> Result<Duration> {
    let start = Instant::now();
    let report = handler.version().call(work.clone()).await;
    ensure_ack(&report.result)?;
    Ok(start.elapsed())
}

/// Finds the message that takes [`CALL_CPU_TIME`] on this machine.
async fn calibrate(handler: &LoadedHandler) -> Result<Invocation> {
    const STEPS: u32 = 1_000_000;
    let mut fastest = Duration::MAX;
    for _ in 0..20 {
        fastest = fastest.min(call(handler, &message::with_body(&STEPS.to_string())).await?);
    }
    let steps = f64::from(STEPS) * CALL_CPU_TIME.as_secs_f64() / fastest.as_secs_f64();
    Ok(message::with_body(&format!("{steps:.0}")))
}

#[derive(Debug, Default)]
struct Latencies {
    median: Series,
    tail: Series,
}

impl Latencies {
    fn add(&mut self, mut took: Vec<Duration>) {
        took.sort_unstable();
        let at = |percent: usize| {
            let rank = (took.len() * percent).div_ceil(100).saturating_sub(1);
            let wall = took.get(rank).map_or(f64::NAN, |took| took.as_secs_f64() * 1e6);
            Sample { wall, cpu: f64::NAN }
        };
        self.median.add(at(50));
        self.tail.add(at(99));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_round_adds_its_median_and_99th_percentile() {
        let mut latencies = Latencies::default();
        latencies.add((1..=400).rev().map(Duration::from_micros).collect());
        assert!((latencies.median.median(WALL) - 200.0).abs() < 1e-9);
        assert!((latencies.tail.median(WALL) - 396.0).abs() < 1e-9);
    }
}
