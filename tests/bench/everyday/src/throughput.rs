//! Measures messages per second.
//!
//! All members of a heat keep running, and take turns: only one has messages at a time.

use std::fmt;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::contestant::{Contestant, POLL_INTERVAL};
use crate::packets::Packets;
use crate::rows::{Entrant, Language, Runner};
use crate::servers::Servers;
use crate::setup::Setup;

/// The unmeasured time at the start of a turn. A host may have stopped its idle worker process
/// since its last turn, so its instances must start again, and open their connections.
const RAMP_UP: Duration = Duration::from_secs(3);
/// The ramp-up of a JavaScript worker's first turn, which doesn't count. It is long enough for V8
/// to optimize the code.
const V8_WARM_UP: Duration = Duration::from_secs(20);
const MAX_MEASURED_TIME: Duration = Duration::from_secs(4);

/// The number of messages in the queue when a measurement starts. Nothing is published during the
/// measurement, so that publishing isn't part of the broker's processor time.
const BACKLOG: u32 = 7_000;
/// A smaller backlog for the Kafka worker that keeps order. Kafka can't remove the leftover records
/// after a turn, and this slow worker would take long to finish them.
const ORDERED_BACKLOG: u32 = 3_000;
/// A measurement ends early at this backlog, before a partition runs empty.
const MIN_BACKLOG: u32 = 1_500;

/// One turn of a contestant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Round {
    pub(crate) per_second: f64,
    pub(crate) cpu_millis: f64,
    pub(crate) broker_cpu_millis: f64,
    /// TCP packets with data to the broker, for one message.
    pub(crate) packets: f64,
    pub(crate) memory_mib: f64,
    pub(crate) max_open: f64,
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { per_second, cpu_millis, broker_cpu_millis, packets, memory_mib, .. } = self;
        write!(f, "{per_second:.0}/s, CPU {cpu_millis:.3} ms, {memory_mib:.0} MiB; ")?;
        write!(f, "broker: CPU {broker_cpu_millis:.3} ms, {packets:.3} packets")
    }
}

/// All turns of a contestant.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    pub(crate) rounds: Vec<Round>,
    /// This total and the next include the warm-up.
    pub(crate) messages: f64,
    pub(crate) connections: f64,
}

impl Figures {
    pub(crate) fn median(&self, figure: fn(&Round) -> f64) -> f64 {
        median(self.rounds.iter().map(figure)).unwrap_or(f64::NAN)
    }
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<_> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

/// A contestant's figures, or `None` if it failed.
pub(crate) type Outcome = (Entrant, Option<Figures>);

/// Measures all contestants of a heat. A contestant that fails drops out, and the others continue.
pub(crate) fn measure(setup: &Setup, servers: &mut Servers, heat: &[Entrant]) -> Vec<Outcome> {
    let mut running: Vec<_> = heat
        .iter()
        .map(|&entrant| (entrant, report(entrant, warm_up(setup, servers, entrant))))
        .collect();

    for number in 1..=setup.rounds {
        for (entrant, state) in &mut running {
            let Some((contestant, figures)) = state else { continue };
            match report(*entrant, take_turn(servers, contestant, figures, RAMP_UP)) {
                Some(round) => {
                    eprintln!("round {number}: {entrant}: {round}");
                    figures.rounds.push(round);
                }
                None => *state = None,
            }
        }
    }
    running.into_iter().map(|(entrant, state)| (entrant, state.map(|it| it.1))).collect()
}

fn report<T>(entrant: Entrant, result: Result<T>) -> Option<T> {
    result.inspect_err(|error| eprintln!("FAILED: {entrant}: {error:#}")).ok()
}

fn warm_up(
    setup: &Setup,
    servers: &mut Servers,
    entrant: Entrant,
) -> Result<(Contestant, Figures)> {
    let mut contestant = Contestant::start(setup, servers, entrant, 1)?;
    let is_v8 = entrant.runner.is_worker() && entrant.handler.language == Language::JavaScript;
    let ramp_up = if is_v8 && !setup.is_quick { V8_WARM_UP } else { RAMP_UP };

    let mut figures = Figures::default();
    let round = take_turn(servers, &mut contestant, &mut figures, ramp_up)?;
    eprintln!("warm-up: {entrant}: {round}");
    Ok((contestant, figures))
}

fn take_turn(
    servers: &mut Servers,
    contestant: &mut Contestant,
    figures: &mut Figures,
    ramp_up: Duration,
) -> Result<Round> {
    let Entrant { runner, load, .. } = contestant.entrant;
    let backlog = if runner == Runner::OrderedWorker { ORDERED_BACKLOG } else { BACKLOG };
    servers.reset(load)?;
    contestant.supply(servers, backlog, ramp_up)?;

    let process = contestant.process.child.id();
    let packets_before = Packets::read(process, servers.broker_endpoint())?;
    let before = contestant.sample(servers)?;
    let started = Instant::now();
    ensure!(servers.backlog()? > MIN_BACKLOG, "publishing was too slow to build a backlog");
    while started.elapsed() < MAX_MEASURED_TIME && servers.backlog()? > MIN_BACKLOG {
        sleep(POLL_INTERVAL);
    }
    let after = contestant.sample(servers)?;

    // Reading the packet counts takes a while, in which more messages are handled. So divide by a
    // new count of the messages, instead of the one in `after`.
    let packets = Packets::read(process, servers.broker_endpoint())?.since(&packets_before);
    let packets = packets as f64 / (servers.counts()?.progress - before.counts.progress);
    let memory_mib = contestant.process.memory_mib()?;
    let counts = contestant.end_turn(servers)?;
    figures.messages += counts.orders;
    figures.connections += counts.connections;

    let messages = Some(after.counts.progress - before.counts.progress).filter(|it| *it >= 1.0);
    let messages = messages.with_context(|| contestant.process.error("it sent no requests"))?;
    let millis_per_message = |seconds: f64| seconds * 1_000.0 / messages;
    Ok(Round {
        per_second: messages / (after.counts.seconds - before.counts.seconds),
        cpu_millis: millis_per_message(after.cpu_seconds - before.cpu_seconds),
        broker_cpu_millis: millis_per_message(after.broker_cpu_seconds - before.broker_cpu_seconds),
        packets,
        memory_mib,
        max_open: counts.max_open,
    })
}
