//! Measures whether a message costs more processor time if a long backlog waits behind it. An empty
//! Rust handler gets the first messages of a short queue, and then the first messages of a long
//! one.

mod queues;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::{Host, TestEnv, cpu_seconds};
use tokio::runtime::Runtime;

use self::queues::{Backlog, Server};
use crate::embedded::{TENANT, acks, handle_first_message, set_paused};
use crate::report::{Cells, verdict};
use crate::rows::Kind;

/// How many messages are measured. `SHORT` and `LONG` are the lengths of the two queues.
const HANDLED: usize = 5_000;
const SHORT: usize = 10_000;
const LONG: usize = 1_000_000;
/// How many messages at the front of a queue share one ordering key.
const HOT: usize = 2_000;
/// `--quick` divides the four numbers above by this.
const QUICK_DIVISOR: usize = 100;
/// The target: a message from the long queue may cost at most this many times as much.
const MAX_RATIO: f64 = 2.0;

const SUBSCRIPTION: &str = "backlog";
const TIMEOUT: Duration = Duration::from_mins(10);
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A broker is quiet if it uses less than this share of a core.
const QUIET_SHARE: f64 = 0.1;
const MAX_SECONDS_UNTIL_QUIET: usize = 30;

/// The result for one queue. The processor times are per message.
#[derive(Debug)]
struct Turn {
    host_micros: f64,
    broker_micros: f64,
    peak_mib: f64,
}

pub(crate) fn measure(kind: Kind, is_quick: bool) -> Result<Cells> {
    let runtime = Runtime::new()?;
    let server = runtime.block_on(Server::start(kind))?;
    let divisor = if is_quick { QUICK_DIVISOR } else { 1 };

    let turn = |queue, messages: usize| -> Result<Turn> {
        let started = Instant::now();
        runtime.block_on(server.create_topic(queue))?;
        let env = prepare_paused_host(&server, queue)?;
        let backlog = Backlog { queue, messages: messages / divisor, hot: HOT / divisor };
        runtime.block_on(server.fill(&env, backlog))?;
        if !is_quick {
            wait_until_quiet(&server)?;
        }

        let preparation = started.elapsed();
        let turn = handle(&env, &server, HANDLED / divisor)?;
        let total = started.elapsed();
        eprintln!(
            "{kind:?}, {queue}: {turn:.0?}; {total:.0?}, of which {preparation:.0?} to prepare"
        );
        Ok(turn)
    };

    if !is_quick {
        turn("warm_up", SHORT)?;
    }
    Ok(compare(&turn("short", SHORT)?, &turn("long", LONG)?))
}

fn compare(short: &Turn, long: &Turn) -> Cells {
    let ratio = (long.host_micros + long.broker_micros) / (short.host_micros + short.broker_micros);
    vec![
        format!("{:.0} → {:.0} µs", short.host_micros, long.host_micros),
        format!("{:.0} → {:.0} µs", short.broker_micros, long.broker_micros),
        format!("{ratio:.2} ×"),
        format!("{:.0} → {:.0} MiB", short.peak_mib, long.peak_mib),
        verdict(&format!("at most {MAX_RATIO} ×"), ratio <= MAX_RATIO),
    ]
}

/// Runs a host briefly, to create the queue and pause its subscription. The pause is stored, so the
/// measured host starts paused, and its start isn't part of the measurement.
fn prepare_paused_host(server: &Server, queue: &str) -> Result<TestEnv> {
    let mut env = TestEnv::new(&format!(
        "{TENANT}\n[subscriptions.{SUBSCRIPTION}]\n\
         handler = 'bench/empty'\nconcurrency = 64\nmax_deliveries = 10\n{}",
        server.configuration(queue)
    ));
    env.set_var("BROKER_URL", &server.endpoint);

    let host = env.start();
    set_paused(&env, SUBSCRIPTION, true)?;
    ensure!(host.stop() == 0, "the host didn't stop properly");
    Ok(env)
}

/// Waits until the broker is nearly idle. A broker goes on writing to disk after it has confirmed
/// the messages, and that work must not be measured.
fn wait_until_quiet(server: &Server) -> Result<()> {
    for _ in 0..MAX_SECONDS_UNTIL_QUIET {
        let before = server.cpu_seconds()?;
        sleep(Duration::from_secs(1));
        if server.cpu_seconds()? - before < QUIET_SHARE {
            break;
        }
    }
    Ok(())
}

fn handle(env: &TestEnv, server: &Server, messages: usize) -> Result<Turn> {
    let host = env.start();
    // Send a message through another subscription, so that the tenant's worker process is running
    // before the measurement.
    handle_first_message(env, &host)?;
    ensure!(acks(&host, SUBSCRIPTION) == 0.0, "the subscription isn't paused");

    let host_seconds = || cpu_seconds(host.id()).context("the host has ended");
    let (host_before, broker_before) = (host_seconds()?, server.cpu_seconds()?);
    set_paused(env, SUBSCRIPTION, false)?;
    let (handled, peak_bytes) = watch(&host, messages)?;
    Ok(Turn {
        host_micros: (host_seconds()? - host_before) * 1e6 / handled,
        broker_micros: (server.cpu_seconds()? - broker_before) * 1e6 / handled,
        peak_mib: peak_bytes as f64 / 1_024.0 / 1_024.0,
    })
}

/// Waits until the host has acknowledged at least this many messages. Returns how many it has
/// acknowledged, and its peak memory in bytes.
fn watch(host: &Host, messages: usize) -> Result<(f64, u64)> {
    let (started, mut peak_bytes) = (Instant::now(), 0);
    loop {
        // Poll less often as time passes, because each poll costs the host processor time.
        sleep(MIN_POLL_INTERVAL.max(started.elapsed() / 20));
        peak_bytes = host.memory_with_workers().max(peak_bytes);
        let handled = acks(host, SUBSCRIPTION);
        if handled >= messages as f64 {
            return Ok((handled, peak_bytes));
        }
        ensure!(started.elapsed() < TIMEOUT, "only {handled} messages:\n{}", host.log.text());
    }
}
