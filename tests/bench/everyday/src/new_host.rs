//! Measures how long a new host needs to serve several Python handlers of one tenant. Its cache is
//! empty, so it must compile them all. One message waits for each handler.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::contestant::{Contestant, Deployment, POLL_INTERVAL};
use crate::report::{Cells, Change};
use crate::rows::{DEFAULT_CONCURRENCY, Entrant, FAST, Load, PYTHON_FETCH, Runner};
use crate::servers::Servers;
use crate::setup::{Setup, clear_folder};
use crate::throughput::median;

const HANDLERS: usize = 10;
const QUICK_HANDLERS: usize = 2;
const LOAD: Load = Load { concurrency: DEFAULT_CONCURRENCY, ..FAST };
const TIMEOUT: Duration = Duration::from_mins(30);

/// The times of one start, in seconds: the processor time including the compilers, and the wall
/// time until the first handler and until all handlers have served their message.
#[derive(Debug)]
struct Round {
    cpu: f64,
    until_first: f64,
    until_all: f64,
}

const FIGURES: [(&str, fn(&Round) -> f64); 3] = [
    ("CPU, s", |round| round.cpu),
    ("first served, s", |round| round.until_first),
    ("all served, s", |round| round.until_all),
];

pub(crate) fn measure(
    setup: &Setup,
    servers: &mut Servers,
    changes: &mut Vec<Change>,
) -> Result<Cells> {
    servers.prepare(setup, LOAD)?;
    let (mut now, mut baseline) = (Vec::new(), Vec::new());
    for number in 1..=setup.rounds {
        for (&runner, rounds) in setup.hosts().iter().zip([&mut now, &mut baseline]) {
            let round = take_turn(setup, servers, runner)?;
            eprintln!("round {number}: new host, {runner:?}: {round:.1?}");
            rounds.push(round);
        }
    }

    let mut cells = Vec::new();
    for (name, figure) in FIGURES {
        let seconds = median(now.iter().map(figure)).context("there were no rounds")?;
        cells.push(format!("{seconds:.0} s"));
        changes.extend(Change::of_rounds(name, &now, &baseline, figure));
    }
    Ok(cells)
}

fn take_turn(setup: &Setup, servers: &mut Servers, runner: Runner) -> Result<Round> {
    let handlers = if setup.is_quick { QUICK_HANDLERS } else { HANDLERS };
    servers.reset(LOAD)?;
    let mut deployments = Vec::new();
    for number in 0..handlers {
        let component = setup.numbered_component(runner, number)?;
        let queue = servers.create_queue()?;
        servers.send(&queue, 1)?;
        deployments.push(Deployment { tenant: 0, component, queue });
    }
    let folder = setup.folder.join("new-host");
    clear_folder(&folder)?;

    let entrant = Entrant { runner, handler: PYTHON_FETCH, load: LOAD };
    let started = Instant::now();
    let mut host =
        Contestant::spawn_host(setup, servers, entrant, &folder.join("state"), &deployments)?;
    let mut wait_for = |orders: usize| {
        while host.sample(servers)?.counts.orders < orders as f64 {
            if started.elapsed() > TIMEOUT {
                return Err(host.process.error("it didn't serve all handlers"));
            }
            sleep(POLL_INTERVAL);
        }
        Ok(started.elapsed().as_secs_f64())
    };
    let (until_first, until_all) = (wait_for(1)?, wait_for(handlers)?);
    let cpu = host.process.cpu_seconds()?;
    host.end_turn(servers)?;
    Ok(Round { cpu, until_first, until_all })
}
