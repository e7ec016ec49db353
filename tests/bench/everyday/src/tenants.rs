//! Compares the memory of one host with many tenants, and of one worker process for each tenant.
//!
//! The handler is in JavaScript. Tenants share no compiled code, and compiling Python for each
//! would take much longer.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;

use crate::contestant::Contestant;
use crate::report::{Cells, Change};
use crate::rows::{Entrant, FAST, JS_FETCH, Load, Runner};
use crate::servers::Servers;
use crate::setup::Setup;

const TENANTS: usize = 50;
const QUICK_TENANTS: usize = 3;
/// Each tenant gets this many messages, one per second.
const MESSAGES: usize = 20;
/// The fraction of the messages that must be handled. On a busy machine, the last ones may still
/// wait when the measurement ends.
const MIN_HANDLED_SHARE: f64 = 0.9;
/// The Node worker receives batches of 10, so 10 is the lowest concurrency that it supports.
const LOAD: Load = Load { concurrency: 10, ..FAST };

pub(crate) fn measure(
    setup: &Setup,
    servers: &mut Servers,
    changes: &mut Vec<Change>,
) -> Result<Cells> {
    let tenants = if setup.is_quick { QUICK_TENANTS } else { TENANTS };
    let entrant = |runner| Entrant { runner, handler: JS_FETCH, load: LOAD };

    eprintln!("starting a host with {tenants} tenants; the first run compiles for each");
    let host = Contestant::start(setup, servers, entrant(Runner::Pumphouse), tenants)?;
    let ours = memory_in_light_use(servers, vec![host])?;
    if setup.baseline.is_some() {
        let host = Contestant::start(setup, servers, entrant(Runner::Baseline), tenants)?;
        changes.push(Change::new("MiB", ours, memory_in_light_use(servers, vec![host])?));
    }

    eprintln!("the host needs {ours:.0} MiB; starting {tenants} workers");
    let workers =
        (0..tenants).map(|_| Contestant::start(setup, servers, entrant(Runner::Worker), 1));
    let workers = workers.collect::<Result<_>>()?;
    let theirs = memory_in_light_use(servers, workers)?;

    Ok(vec![
        format!("{ours:.0} MiB"),
        format!("{theirs:.0} MiB"),
        format!("{:.2} ×", ours / theirs),
        String::new(),
    ])
}

fn memory_in_light_use(servers: &mut Servers, mut contestants: Vec<Contestant>) -> Result<f64> {
    servers.reset(LOAD)?;
    let queues: Vec<_> = contestants.iter().flat_map(|it| it.queues.clone()).collect();
    for _ in 0..MESSAGES {
        queues.iter().try_for_each(|queue| servers.send(queue, 1).map(drop))?;
        sleep(Duration::from_secs(1));
    }

    let mut memory = 0.0;
    for contestant in &mut contestants {
        let (handled, sent) = (contestant.end_turn(servers)?.orders, MESSAGES * queues.len());
        if handled < sent as f64 * MIN_HANDLED_SHARE {
            let problem = format!("only {handled} of {sent} messages were handled");
            return Err(contestant.process.error(&problem));
        }
        memory += contestant.process.memory_mib()?;
    }
    Ok(memory)
}
