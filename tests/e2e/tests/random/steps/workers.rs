//! Steps of the random test that kill, freeze or reset the workers of the tenant `acme`. The other
//! tenant must not be affected.

use pumphouse_e2e::Signal;
use rand::RngExt;
use rand::rngs::StdRng;
use rustix::process::{Pid, kill_process};

use super::faults::busy_machine;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of, sleep_ms};
use crate::journal::Promise;
use crate::machine::Machine;
use crate::run::Run;

const TENANT: &str = "acme";

/// After a freeze this short, every call can still meet its deadline.
const MAX_SHORT_FREEZE_MS: u64 = 1_200;
/// After a freeze this long, calls miss the usual deadline, but the worker continues before the
/// host would kill it.
const PAST_DEADLINE_MS: u64 = 3_200;
/// During a freeze this long, the host kills the worker as unresponsive.
const PAST_WATCHDOG_MS: u64 = 6_000;

pub(super) fn kill(run: &Run<'_>, random: &mut StdRng) {
    signal_workers(busy_machine(run, random), Signal::KILL);
}

pub(super) fn freeze(run: &Run<'_>, random: &mut StdRng) {
    let milliseconds = random.random_range(100..MAX_SHORT_FREEZE_MS);
    freeze_for(busy_machine(run, random), milliseconds);
}

pub(super) fn long_freeze(run: &Run<'_>, random: &mut StdRng) {
    let milliseconds = one_of(random, &[PAST_DEADLINE_MS, PAST_WATCHDOG_MS, PAST_WATCHDOG_MS]);
    freeze_for(busy_machine(run, random), milliseconds);
}

/// Runs `pumphouse tenants reset`, and waits until every host that uses the same store has ended
/// the tenant's old workers.
pub(super) fn reset_tenant(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    let machines = match run.features.shares_store {
        true => run.machines.as_slice(),
        false => std::slice::from_ref(machine),
    };
    let workers = || Vec::from_iter(machines.iter().flat_map(|it| it.workers_of(TENANT)));

    let old = workers();
    // The store may still be recovering from the previous round.
    let reset = || run.expect_success(|| machine.command(&["tenants", "reset", TENANT], ""));
    assert!(happens_within(RECOVERY_TIMEOUT, reset), "can't reset the tenant");
    if !happens_within(RECOVERY_TIMEOUT, || workers().iter().all(|it| !old.contains(it))) {
        run.report(Promise::Deploying, "a worker survived a reset", format!("{old:?}"));
    }
}

fn freeze_for(machine: &Machine, milliseconds: u64) {
    signal_workers(machine, Signal::STOP);
    sleep_ms(milliseconds);
    signal_workers(machine, Signal::CONT);
}

fn signal_workers(machine: &Machine, signal: Signal) {
    for worker in machine.workers_of(TENANT) {
        // Fails if the worker has just ended.
        let _ = kill_process(Pid::from_raw(worker.cast_signed()).unwrap(), signal);
    }
}
