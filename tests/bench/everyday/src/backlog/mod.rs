//! Measures whether a backlog makes a message dearer. An empty Rust handler gets the first messages
//! of a short queue, and then those of a long one.

mod queues;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::{Host, TestEnv, cpu_seconds};
use tokio::runtime::Runtime;

pub(crate) use self::queues::Kind;
use self::queues::{Backlog, Server};
use crate::embedded::{TENANT, acks, handle_first_message, set_paused};
use crate::report::{Cells, verdict};

const HANDLED: usize = 5_000;
const SHORT: usize = 10_000;
const LONG: usize = 1_000_000;
const HOT: usize = 2_000;
/// `--quick` divides these numbers.
const QUICK_DIVISOR: usize = 100;
const MAX_RATIO: f64 = 2.0;

const SUBSCRIPTION: &str = "backlog";
const TIMEOUT: Duration = Duration::from_mins(10);
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// A broker is quiet if it uses less than this share of a core.
const QUIET_SHARE: f64 = 0.1;
const MAX_SECONDS_UNTIL_QUIET: usize = 30;

/// The times are for one message.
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

/// A first host creates the queue. The pause outlasts it, so the next host's start isn't measured.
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

/// A broker goes on writing after it has confirmed the messages.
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
    // Starts the worker, through another subscription.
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

/// Waits for at least this many messages. Returns their number, and the most memory that it saw.
fn watch(host: &Host, messages: usize) -> Result<(f64, u64)> {
    let (started, mut peak_bytes) = (Instant::now(), 0);
    loop {
        // Each poll takes processor time from the host.
        sleep(MIN_POLL_INTERVAL.max(started.elapsed() / 20));
        peak_bytes = host.memory_with_workers().max(peak_bytes);
        let handled = acks(host, SUBSCRIPTION);
        if handled >= messages as f64 {
            return Ok((handled, peak_bytes));
        }
        ensure!(started.elapsed() < TIMEOUT, "only {handled} messages:\n{}", host.log.text());
    }
}
