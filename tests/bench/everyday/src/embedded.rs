//! Measures an empty Rust handler on the embedded broker, with and without isolation. With
//! isolation, the handler runs in a separate worker process for its tenant.

use std::fmt::Debug;
use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, cpu_seconds, publish_to, request, workers_of};
use serde_json::Value;

use crate::report::{Cells, Change, verdict};
use crate::rows::{RUST_EMPTY, Runner};
use crate::setup::Setup;
use crate::throughput::median;

/// A tenant with an empty handler, and its subscription `empty`.
pub(crate) const TENANT: &str = r#"
[tenants.bench]
limits.concurrency = 64
handlers.empty.component = "{guests}/bench.wasm"

[subscriptions.empty]
source.embedded.queue = "empty"
handler = "bench/empty"
concurrency = 64
"#;

pub(crate) const BODY_BYTES: usize = 256;
/// The messages of one `pumphouse publish`.
const BATCH_SIZE: usize = 200;
const BATCHES: usize = 100;
/// The target: the rate with isolation is at least this fraction of the rate without.
const MIN_RATIO: f64 = 0.5;

/// Long, because each poll costs the host processor time.
const BACKLOG_POLL_INTERVAL: Duration = Duration::from_millis(20);
const MESSAGE_POLL_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) struct Options {
    pub(crate) is_quick: bool,
    pub(crate) rounds: usize,
    /// The baseline program, and the empty handler that it has built.
    pub(crate) baseline: Option<(PathBuf, PathBuf)>,
}

impl Options {
    pub(crate) fn new(setup: &Setup) -> Result<Self> {
        let mut baseline = None;
        if let Some(program) = &setup.baseline {
            baseline = Some((program.path.clone(), setup.component(Runner::Baseline, RUST_EMPTY)?));
        }
        Ok(Self { is_quick: setup.is_quick, rounds: setup.rounds, baseline })
    }
}

#[derive(Debug)]
struct Round {
    per_second: f64,
    cpu_micros: f64,
    memory_mib: f64,
}

pub(crate) fn throughput(options: &Options, changes: &mut Vec<Change>) -> Result<Cells> {
    let batches = if options.is_quick { 1 } else { BATCHES };
    let [with, without, baseline] =
        take_turns(options, |env, host| drain_backlog(env, host, batches))?;
    changes.extend(Change::of_rounds("messages/s", &with, &baseline, |it| it.per_second));
    changes.extend(Change::of_rounds("CPU, µs", &with, &baseline, |it| it.cpu_micros));
    changes.extend(Change::of_rounds("MiB", &with, &baseline, |it| it.memory_mib));

    let ratios =
        with.iter().zip(&without).map(|(with, without)| with.per_second / without.per_second);
    let ratio = median(ratios).context("there were no rounds")?;
    let summary = |rounds: &[Round]| {
        let rate = median(rounds.iter().map(|round| round.per_second)).unwrap_or(f64::NAN);
        let cpu = median(rounds.iter().map(|round| round.cpu_micros)).unwrap_or(f64::NAN);
        format!("{rate:.0}/s, {cpu:.0} µs CPU")
    };
    let target = verdict(&format!("{MIN_RATIO} ×"), ratio >= MIN_RATIO);
    Ok(vec![summary(&with), summary(&without), format!("{ratio:.2} ×"), target])
}

pub(crate) fn first_message(options: &Options, changes: &mut Vec<Change>) -> Result<Cells> {
    let [with, without, baseline] = take_turns(options, |env, host| {
        // The host starts a worker to check the component, and stops it a second later. Wait for
        // that, so that the message has to start a new worker.
        host.wait_until(TIMEOUT, "no worker", || workers_of(host.id(), "bench").is_empty());
        let started = Instant::now();
        handle_first_message(env, host)?;
        Ok(started.elapsed().as_secs_f64() * 1e3)
    })?;
    changes.extend(Change::of_rounds("ms", &with, &baseline, |millis| *millis));

    let [with, without] = [with, without].map(|it| median(it.into_iter()).unwrap_or(f64::NAN));
    let difference = format!("{:+.0} ms", with - without);
    Ok(vec![format!("{with:.0} ms"), format!("{without:.0} ms"), difference, String::new()])
}

/// Calls `measure` with a new host for each variant in each round. Returns the results with
/// isolation, without isolation, and of the baseline.
fn take_turns<T: Debug>(
    options: &Options,
    measure: impl Fn(&TestEnv, &Host) -> Result<T>,
) -> Result<[Vec<T>; 3]> {
    let turn = |isolation: &str, baseline: Option<&(PathBuf, PathBuf)>| -> Result<T> {
        let configuration = format!("[embedded]\nmode = 'memory'\n{TENANT}");
        let env = TestEnv::with_host(&format!("isolation = {isolation:?}"), &configuration);
        // The baseline may be unable to read code that the current program has compiled.
        env.use_separate_compile_cache();
        let (name, mut host) = match baseline {
            Some((program, component)) => {
                let component = component.to_string_lossy();
                env.configure(&configuration.replace("{guests}/bench.wasm", &component));
                let mut command = Command::new(program);
                command.args(["run", "-c"]).arg(env.config());
                command.env("XDG_STATE_HOME", env.path("user-state")).env_remove("RUST_LOG");
                ("baseline", env.spawn_command(&command))
            }
            None => ("Pumphouse", env.spawn()),
        };
        host.wait_ready();
        let result = measure(&env, &host)?;
        eprintln!("{name}, empty handler, isolation {isolation}: {result:.1?}");

        let workers = workers_of(host.id(), "bench");
        ensure!(
            workers.is_empty() == (isolation == "none"),
            "isolation is {isolation:?}, but the workers are {workers:?}"
        );
        Ok(result)
    };

    let (mut with, mut without, mut baseline) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        if options.baseline.is_some() {
            baseline.push(turn("process", options.baseline.as_ref())?);
        }
        with.push(turn("process", None)?);
        without.push(turn("none", None)?);
    }
    Ok([with, without, baseline])
}

/// Fills the queue while the subscription is paused, so that publishing isn't measured. Then
/// measures how fast the host empties the queue.
fn drain_backlog(env: &TestEnv, host: &Host, batches: usize) -> Result<Round> {
    handle_first_message(env, host)?;
    set_paused(env, "empty", true)?;
    let batch = vec![body(); BATCH_SIZE];
    for _ in 0..batches {
        env.publish_all("empty", &[], &batch);
    }

    let messages = (batches * BATCH_SIZE) as f64;
    let cpu = || cpu_seconds(host.id()).context("the host has ended");
    let (cpu_before, started) = (cpu()?, Instant::now());
    set_paused(env, "empty", false)?;
    wait_for_acks(host, 1.0 + messages, BACKLOG_POLL_INTERVAL)?;
    Ok(Round {
        per_second: messages / started.elapsed().as_secs_f64(),
        cpu_micros: (cpu()? - cpu_before) * 1e6 / messages,
        memory_mib: host.memory_with_workers() as f64 / 1_024.0 / 1_024.0,
    })
}

pub(crate) fn handle_first_message(env: &TestEnv, host: &Host) -> Result<()> {
    let _id = publish_to(&env.admin(), "empty", &body());
    wait_for_acks(host, 1.0, MESSAGE_POLL_INTERVAL)
}

fn body() -> Value {
    "x".repeat(BODY_BYTES).into()
}

pub(crate) fn set_paused(env: &TestEnv, subscription: &str, is_paused: bool) -> Result<()> {
    let url = format!("{}/v1/subscriptions/{subscription}/pause", env.admin());
    let method = if is_paused { "PUT" } else { "DELETE" };
    let response = request(method, &url, &env.token(), &Value::Null);
    ensure!(response.status < 300, "{method} {url} failed: {response:?}");
    Ok(())
}

pub(crate) fn acks(host: &Host, subscription: &str) -> f64 {
    let labels = [("subscription", subscription), ("outcome", "ack")];
    host.metrics().sum("pumphouse_deliveries_total", &labels)
}

fn wait_for_acks(host: &Host, total: f64, interval: Duration) -> Result<()> {
    let started = Instant::now();
    while acks(host, "empty") < total {
        ensure!(started.elapsed() < TIMEOUT, "messages weren't handled:\n{}", host.log.text());
        sleep(interval);
    }
    Ok(())
}
