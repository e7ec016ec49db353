//! Measures a thousand idle subscriptions of the embedded broker.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::Clock;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_pump::Pump;
use tokio::runtime::Runtime;

use super::process::ProcessStats;
use crate::measure::idle_cpu_percent;
use crate::native::Native;
use crate::options::Options;
use crate::pump_run::PumpRun;
use crate::report::{Line, Target};

const SUBSCRIPTIONS: usize = 1_000;
const CONCURRENCY: usize = 32;
/// The same as in the host.
const RECEIVE_WAIT: Duration = Duration::from_secs(20);
const IDLE: Duration = Duration::from_secs(30);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum for all subscriptions, in percent of a core.
const MAX_CPU_PERCENT: f64 = 1.0;
const MAX_KIB_EACH: f64 = 50.0;

pub(super) fn run(runtime: &Runtime, options: &Options) -> Result<Vec<Line>> {
    let count = options.scaled(SUBSCRIPTIONS);
    let clock = crate::runtime::clock();
    let broker = EmbeddedQueues::memory(clock.clone());
    let before = ProcessStats::now()?;
    let pumps = runtime.block_on(start(&broker, count, &clock))?;
    std::thread::sleep(Duration::from_secs(1));
    let kib_each = ProcessStats::now()?.memory_growth(&before) / count as f64;
    let percent = idle_cpu_percent(IDLE);
    runtime.block_on(stop(pumps))?;
    let name = |label: &str| format!("many, {count} idle subscriptions: {label}");
    Ok(vec![
        Line::single(name("all of them"), "% of a core", percent)
            .target(Target::AtMost(MAX_CPU_PERCENT)),
        Line::single(name("anonymous memory of one"), "KiB", kib_each)
            .target(Target::AtMost(MAX_KIB_EACH)),
    ])
}

async fn start(broker: &EmbeddedQueues, count: usize, clock: &Arc<dyn Clock>) -> Result<Vec<Pump>> {
    let mut pumps = Vec::new();
    for n in 0..count {
        let queue = format!("idle-{n}");
        broker.create(&queue).await?;
        let pump_run = PumpRun {
            source: broker.source(&queue)?,
            handler: Arc::new(Native),
            clock: clock.clone(),
            concurrency: CONCURRENCY,
            messages: 0,
        };
        pumps.push(Pump::start(pump_run.into_idle_subscription(RECEIVE_WAIT)));
    }
    Ok(pumps)
}

async fn stop(pumps: Vec<Pump>) -> Result<()> {
    let stopping = pumps.iter().map(|pump| pump.stop(SHUTDOWN_TIMEOUT));
    let stopped = futures_util::future::join_all(stopping).await;
    ensure!(stopped.iter().all(|report| report.clean), "a pump did not stop cleanly");
    Ok(())
}
