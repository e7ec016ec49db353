//! Measures messages per second. The contestants of one load keep running, and take turns: only
//! one has messages at a time.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::contestant::Contestant;
use crate::rows::Entrant;
use crate::servers::Servers;
use crate::setup::Setup;

const ROUNDS: usize = 3;
/// The start of a turn isn't measured: the calls start, and open their connections.
const RAMP_UP: Duration = Duration::from_secs(1);
const MEASURED_TIME: Duration = Duration::from_secs(4);

/// A warm-up lets instances start and Node compile. It lasts this many messages, within the limits
/// of time below.
const WARM_UP_MESSAGES: f64 = 2_500.0;
const MIN_WARM_UP: Duration = Duration::from_secs(3);
const MAX_WARM_UP: Duration = Duration::from_secs(25);

/// One turn of a contestant.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Round {
    pub(crate) per_second: f64,
    pub(crate) cpu_millis: f64,
    pub(crate) memory_mib: f64,
    pub(crate) max_open: f64,
}

/// All turns of a contestant.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    pub(crate) rounds: Vec<Round>,
    /// Both include the warm-up.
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

/// A contestant that fails drops out, and the others continue.
pub(crate) fn measure(setup: &Setup, servers: &mut Servers, entrants: &[Entrant]) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    for heat in entrants.chunk_by(|one, next| one.load == next.load) {
        let mut running: Vec<_> = heat
            .iter()
            .map(|&entrant| (entrant, report(entrant, warm_up(setup, servers, entrant))))
            .collect();

        for _ in 0..if setup.is_quick { 1 } else { ROUNDS } {
            for (entrant, state) in &mut running {
                let Some((contestant, figures)) = state else { continue };
                let turn = take_turn(servers, *entrant, contestant, figures);
                if report(*entrant, turn).is_none() {
                    *state = None;
                }
            }
        }
        outcomes
            .extend(running.into_iter().map(|(entrant, state)| (entrant, state.map(|it| it.1))));
    }
    outcomes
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
    let messages = if setup.is_quick { 0.0 } else { WARM_UP_MESSAGES };

    let started = Instant::now();
    contestant.begin_turn(servers)?;
    sleep(MIN_WARM_UP);
    while contestant.sample(servers)?.counts.orders < messages && started.elapsed() < MAX_WARM_UP {
        sleep(Duration::from_millis(200));
    }

    let counts = contestant.end_turn(servers)?;
    eprintln!("{entrant}: warmed up with {} messages in {:.0?}", counts.orders, started.elapsed());
    let figures =
        Figures { rounds: Vec::new(), messages: counts.orders, connections: counts.connections };
    Ok((contestant, figures))
}

fn take_turn(
    servers: &mut Servers,
    entrant: Entrant,
    contestant: &mut Contestant,
    figures: &mut Figures,
) -> Result<()> {
    contestant.begin_turn(servers)?;
    sleep(RAMP_UP);
    let before = contestant.sample(servers)?;
    sleep(MEASURED_TIME);
    let after = contestant.sample(servers)?;
    let memory_mib = contestant.process.memory_mib()?;
    let counts = contestant.end_turn(servers)?;

    let messages = Some(after.counts.progress - before.counts.progress).filter(|it| *it >= 1.0);
    let messages = messages.with_context(|| contestant.process.error("it sent no requests"))?;
    let millis_per_message = |seconds: f64| seconds * 1_000.0 / messages;
    let round = Round {
        per_second: messages / (after.counts.seconds - before.counts.seconds),
        cpu_millis: millis_per_message(after.cpu_seconds - before.cpu_seconds),
        memory_mib,
        max_open: counts.max_open,
    };
    eprintln!(
        "{entrant}: {:.0} messages per second, CPU {:.2} ms, and {:.2} ms in the two servers",
        round.per_second,
        round.cpu_millis,
        millis_per_message(after.servers_cpu_seconds - before.servers_cpu_seconds)
    );

    figures.rounds.push(round);
    figures.messages += counts.orders;
    figures.connections += counts.connections;
    Ok(())
}
