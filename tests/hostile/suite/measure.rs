//! Measures the cost of a hostile guest: the time until the host stops it, and its effect on a
//! neighbour.
//!
//! The neighbour makes short calls one after another, while another tenant keeps the sandbox busy.
//! That tenant alternates between the hostile handler and an honest one. Any busy tenant slows its
//! neighbours down, so a fair comparison needs equal loads: the honest handler is tuned to use as
//! much processor time as the hostile one uses when it runs alone.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{CallReport, Count, Message, Outgoing};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox};
use pumphouse_test_support::usage::cpu_seconds;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::generated;
use crate::harness::{guest, settings, spec};
use crate::row::{Component, Expected, Row};

/// The highest acceptable value of `Figures::ratio`.
pub(crate) const MAX_RATIO: f64 = 2.0;

/// Number of concurrent calls of the busy tenant.
const CALLERS: usize = 8;
/// Number of concurrent deployments of the busy tenant.
const DEPLOYERS: usize = 2;
const ROUNDS: usize = 5;
const ROUND_TIME: Duration = Duration::from_millis(800);
/// Lets the busy tenant start before a round is measured.
const WARM_UP: Duration = Duration::from_millis(200);
/// We first time the hostile handler alone. It makes at least `SOLO_CALLS` calls, for at least
/// `SOLO_TIME`. If the attack is a deployment, we time up to `SOLO_CALLS` of its components.
const SOLO_CALLS: usize = 5;
const SOLO_TIME: Duration = Duration::from_secs(1);
/// The processor time of one call of the neighbour, and the pause between two calls.
const NEIGHBOURS_WORK: Duration = Duration::from_millis(1);

/// The resolution of Tokio's timer.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);

/// The measurements of one row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Figures {
    /// The longest time from the start of a call or deployment to its end.
    pub(crate) max_duration: Duration,
    /// The neighbour's p99 next to the hostile handlers, divided by its p99 next to the honest
    /// ones.
    pub(crate) ratio: f64,
}

/// Measures one attack. Returns `None` for kinds of attack that can't be repeated in a loop.
pub(crate) async fn measure(row: &Row) -> Result<Option<Figures>> {
    if matches!(
        row.expected,
        Expected::Recompiled | Expected::Contained(..) | Expected::FailedBatch(_)
    ) {
        return Ok(None);
    }
    let setup = Setup::new(row).await?;
    let workloads = setup.workloads(row).await?;
    let neighbour = setup.busy("neighbour").await?;
    let work = setup.iterations(&neighbour, NEIGHBOURS_WORK).await?;
    let (mut hostile, mut honest) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        hostile.extend(measure_round(&workloads.hostile, &neighbour, work).await?);
        honest.extend(measure_round(&workloads.honest, &neighbour, work).await?);
    }
    setup.sandbox.shutdown();
    let (hostile, honest) = (p99(hostile)?, p99(honest)?);
    let ratio = hostile.as_secs_f64() / honest.as_secs_f64();
    Ok(Some(Figures { max_duration: workloads.max_duration, ratio }))
}

/// Measures the neighbour's calls while the other tenant is busy.
async fn measure_round(
    workload: &Workload,
    neighbour: &LoadedHandler,
    work: u64,
) -> Result<Vec<Duration>> {
    let stop = Arc::new(AtomicBool::new(false));
    let mut tasks = workload.start(&stop);
    sleep(WARM_UP).await;
    let (start, mut latencies) = (Instant::now(), Vec::new());
    while start.elapsed() < ROUND_TIME {
        let call = Instant::now();
        let report = neighbour.version().call(busy_for(work)).await;
        latencies.push(call.elapsed());
        report.result.ok().context("the neighbour's call failed")?;
        sleep(NEIGHBOURS_WORK).await;
    }
    stop.store(true, Ordering::Relaxed);
    while tasks.join_next().await.is_some() {}
    Ok(latencies)
}

/// The environment of one row: its own sandbox, and a folder with its components.
struct Setup {
    sandbox: Sandbox,
    folder: tempfile::TempDir,
    files: Vec<std::path::PathBuf>,
}

/// The two loads to compare, and the longest time of a hostile call or deployment that ran alone.
struct Workloads {
    hostile: Workload,
    honest: Workload,
    max_duration: Duration,
}

/// The work that the busy tenant repeats.
enum Workload {
    Calls { handler: Arc<LoadedHandler>, invocation: Invocation, pause: Duration },
    Deploys { sandbox: Sandbox, specs: Vec<HandlerSpec> },
    FreshDeploys { sandbox: Sandbox, folder: std::path::PathBuf },
}

impl Setup {
    async fn new(row: &Row) -> Result<Self> {
        let sandbox = pumphouse_sandbox::start(settings())?;
        let folder = tempfile::tempdir()?;
        let mut files = Vec::new();
        for (number, component) in (row.components)()?.into_iter().enumerate() {
            files.push(match component {
                Component::Built(path) => path,
                Component::Generated(bytes) => {
                    let path = folder.path().join(format!("{number}.wasm"));
                    std::fs::write(&path, bytes)?;
                    path
                }
            });
        }
        Ok(Self { sandbox, folder, files })
    }

    async fn workloads(&self, row: &Row) -> Result<Workloads> {
        match row.expected {
            Expected::Fault(_) | Expected::Harmless(..) => self.call_workloads(row).await,
            Expected::Refused(_)
            | Expected::AcceptedOrRefused
            | Expected::Recompiled
            | Expected::FailedBatch(_)
            | Expected::Contained(..) => self.deploy_workloads(row).await,
        }
    }

    async fn call_workloads(&self, row: &Row) -> Result<Workloads> {
        let path = self.files.first().context("a component")?;
        let handler = self.sandbox.load(spec(row, path)).await?;
        let invocation = invocation((row.message)());
        let mut max_duration = Duration::ZERO;
        let (solo, before) = (Instant::now(), processor_time());
        let mut calls = 0;
        while calls < SOLO_CALLS || solo.elapsed() < SOLO_TIME {
            let start = Instant::now();
            handler.version().call(invocation.clone()).await;
            max_duration = max_duration.max(start.elapsed());
            calls += 1;
        }
        // This includes the host's work for a call, which dominates if the guest traps immediately.
        let cpu = processor_time().saturating_sub(before);
        let calls = u32::try_from(calls)?;
        let cpu_per_call = cpu / calls;
        let busy = self.busy("honest").await?;
        let iterations = self.iterations(&busy, cpu_per_call).await?;
        // The honest handler pauses for as long as the hostile one waits in a call. Skip a pause
        // below the timer's resolution, because it would last much too long.
        let pause = Some((solo.elapsed() / calls).saturating_sub(cpu_per_call));
        let pause = pause.filter(|pause| *pause >= TIMER_RESOLUTION).unwrap_or_default();
        let hostile = Workload::Calls { handler, invocation, pause: Duration::ZERO };
        let honest = Workload::Calls { handler: busy, invocation: busy_for(iterations), pause };
        Ok(Workloads { hostile, honest, max_duration })
    }

    async fn deploy_workloads(&self, row: &Row) -> Result<Workloads> {
        let specs: Vec<HandlerSpec> = self.files.iter().map(|path| spec(row, path)).collect();
        let mut max_duration = Duration::ZERO;
        for spec in specs.iter().take(SOLO_CALLS) {
            let start = Instant::now();
            drop(self.sandbox.load(spec.clone()).await);
            max_duration = max_duration.max(start.elapsed());
        }
        let sandbox = self.sandbox.clone();
        let honest = Workload::FreshDeploys {
            sandbox: sandbox.clone(),
            folder: self.folder.path().to_owned(),
        };
        Ok(Workloads { hostile: Workload::Deploys { sandbox, specs }, honest, max_duration })
    }

    /// Loads an honest handler for its own tenant.
    async fn busy(&self, tenant: &str) -> Result<Arc<LoadedHandler>> {
        let mut spec = HandlerSpec::new(format!("{tenant}/busy"), guest("hostile")?);
        spec.limits.deadline = Duration::from_secs(60);
        Ok(self.sandbox.load(spec).await?)
    }

    /// Returns the number of iterations for which the busy guest needs this much processor time.
    async fn iterations(&self, busy: &LoadedHandler, time: Duration) -> Result<u64> {
        const PROBE: u64 = 20_000_000;
        let report: CallReport = busy.version().call(busy_for(PROBE)).await;
        let cpu = report.usage.cpu;
        ensure!(
            report.result.is_ok() && cpu > Duration::ZERO,
            "the busy guest ended as {report:?}"
        );
        let iterations = time.as_nanos().saturating_mul(PROBE.into()) / cpu.as_nanos().max(1);
        Ok(u64::try_from(iterations)?)
    }
}

impl Workload {
    fn start(&self, stop: &Arc<AtomicBool>) -> JoinSet<()> {
        let mut tasks = JoinSet::new();
        match self {
            Self::Calls { handler, invocation, pause } => {
                for _ in 0..CALLERS {
                    tasks.spawn(call(handler.clone(), invocation.clone(), *pause, stop.clone()));
                }
            }
            Self::Deploys { sandbox, specs } => {
                for _ in 0..DEPLOYERS {
                    tasks.spawn(deploy(sandbox.clone(), specs.clone(), stop.clone()));
                }
            }
            Self::FreshDeploys { sandbox, folder } => {
                for _ in 0..DEPLOYERS {
                    tasks.spawn(deploy_fresh(sandbox.clone(), folder.clone(), stop.clone()));
                }
            }
        }
        tasks
    }
}

async fn call(
    handler: Arc<LoadedHandler>,
    invocation: Invocation,
    pause: Duration,
    stop: Arc<AtomicBool>,
) {
    while !stop.load(Ordering::Relaxed) {
        handler.version().call(invocation.clone()).await;
        if pause > Duration::ZERO {
            sleep(pause).await;
        }
    }
}

async fn deploy(sandbox: Sandbox, specs: Vec<HandlerSpec>, stop: Arc<AtomicBool>) {
    for spec in specs.iter().cycle() {
        if stop.load(Ordering::Relaxed) {
            return;
        }
        drop(sandbox.load(spec.clone()).await);
    }
}

/// Deploys one new component after another, so that each has to be compiled.
async fn deploy_fresh(sandbox: Sandbox, folder: std::path::PathBuf, stop: Arc<AtomicBool>) {
    static SALT: AtomicU64 = AtomicU64::new(1_000);
    while !stop.load(Ordering::Relaxed) {
        let salt = SALT.fetch_add(1, Ordering::Relaxed);
        let path = folder.join(format!("fresh-{salt}.wasm"));
        let Ok(bytes) = generated::salted(salt) else { return };
        if std::fs::write(&path, bytes).is_err() {
            return;
        }
        let spec = HandlerSpec::new("honest/fresh", path);
        drop(sandbox.load(spec).await);
    }
}

fn busy_for(iterations: u64) -> Invocation {
    invocation(Outgoing { body: iterations.to_string().into(), ..Outgoing::default() })
}

pub(crate) fn invocation(message: Outgoing) -> Invocation {
    let Outgoing { headers, body, .. } = message;
    let message = Message { id: "m".into(), headers, body, ..Message::default() };
    Invocation {
        message: Arc::new(message),
        source: "in".into(),
        subscription: "in".into(),
        count: Count(0),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    }
}

/// The user and system time of this process and its workers, in steps of 10 ms.
fn processor_time() -> Duration {
    Duration::from_secs_f64(cpu_seconds(std::process::id()).unwrap_or_default())
}

fn p99(mut latencies: Vec<Duration>) -> Result<Duration> {
    latencies.sort_unstable();
    let at = latencies.len().saturating_sub(1) * 99 / 100;
    latencies.get(at).copied().context("nothing was measured")
}
