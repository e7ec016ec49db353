//! Faults of machines, databases and brokers. Each has ended when its function returns.

use std::time::Duration;

use pumphouse_e2e::Signal;
use rand::RngExt;
use rand::rngs::StdRng;

use crate::brokers::Queue;
use crate::common::{block_on, happens_within, sleep_ms};
use crate::journal::Promise;
use crate::machine::Machine;
use crate::run::Run;

/// How long a fault waits for its moment, which may never come if the orders are paused.
const MAX_WAIT: Duration = Duration::from_secs(2);
/// Longer than the lease of a key.
const LONG_FREEZE_MS: u64 = 17_000;

pub(super) fn kill(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    machine.kill();
    machine.start();
}

pub(super) fn stop(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    stop_host(run, machine);
    machine.start();
}

pub(super) fn replace_machine(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    machine.kill();
    machine.env.wipe_state();
    machine.start();
}

pub(super) fn freeze(run: &Run<'_>, random: &mut StdRng) {
    freeze_for(busy_machine(run, random), random.random_range(500..4_000));
}

pub(super) fn long_freeze(run: &Run<'_>, random: &mut StdRng) {
    freeze_for(busy_machine(run, random), LONG_FREEZE_MS);
}

/// Sometimes a host restarts while the database is away.
pub(super) fn crash_database(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    let mut server = run.databases().server.lock();
    server.crash();

    std::thread::scope(|scope| {
        if random.random_bool(0.3) {
            machine.kill();
            scope.spawn(|| machine.start());
        }
        sleep_ms(random.random_range(0..2_000));
        block_on(server.restart()).unwrap();
    });
}

/// Ends connections after their commit, before its answer. Between the two, they wait for a replica
/// that doesn't exist.
pub(super) fn lose_commit_answers(run: &Run<'_>, _: &mut StdRng) {
    const TERMINATE: &str = "
        SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity
        WHERE datname = current_database() AND wait_event = 'SyncRep'";

    let ledger = &run.databases().ledger;
    let require_replica = |name: &str| {
        ledger.execute(&format!("ALTER SYSTEM SET synchronous_standby_names = '{name}'"));
        ledger.execute("SELECT pg_reload_conf()");
    };

    require_replica("missing");
    happens_within(MAX_WAIT, || !ledger.texts(TERMINATE).is_empty());
    require_replica("");
}

pub(super) fn broker_outage(run: &Run<'_>, random: &mut StdRng) {
    busy_machine(run, random);
    let network = run.broker.network(Queue::Orders);
    block_on(network.take_down());
    sleep_ms(random.random_range(0..3_000));
    block_on(network.restore());
}

pub(super) fn lose_answers(run: &Run<'_>, _: &mut StdRng) {
    run.broker.lose_answers();
    sleep_ms(1_500);
    run.broker.repair();
}

/// A host may end while it has committed calls whose events can't leave.
pub(super) fn destination_outage(run: &Run<'_>, random: &mut StdRng) {
    let network = run.broker.network(Queue::Events);
    block_on(network.take_down());
    sleep_ms(1_000);

    match random.random_range(0..3) {
        0 => kill(run, random),
        1 => stop(run, random),
        _ => sleep_ms(1_000),
    }
    block_on(network.restore());
}

pub(super) fn refuse_events(run: &Run<'_>, _: &mut StdRng) {
    run.broker.refuse_events(String::new());
    sleep_ms(700);
    run.broker.repair();
}

/// Chooses a machine, and waits until its host has orders in progress.
fn busy_machine<'a>(run: &'a Run<'_>, random: &mut StdRng) -> &'a Machine {
    let machine = run.any_machine(random);
    happens_within(MAX_WAIT, || {
        machine.status_of("subscriptions", Queue::Orders.name())["in_flight"].as_u64() > Some(0)
    });
    machine
}

fn freeze_for(machine: &Machine, milliseconds: u64) {
    machine.signal(Signal::STOP);
    sleep_ms(milliseconds);
    machine.signal(Signal::CONT);
}

/// A host may fail to settle its messages in time, but then it must say so.
fn stop_host(run: &Run<'_>, machine: &Machine) {
    let code = machine.stop();
    let is_explained = code == 1 && machine.log().contains("delivered again");
    if code != 0 && !is_explained {
        run.report(
            Promise::Results,
            "a shutdown failed without a reason",
            format!("exit code {code}"),
        );
    }
}
