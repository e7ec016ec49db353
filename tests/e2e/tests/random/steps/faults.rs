//! Steps of the random test that cause faults of machines, databases and brokers. Each fault has
//! ended when its function returns.

use std::time::Duration;

use pumphouse_e2e::Signal;
use rand::RngExt;
use rand::rngs::StdRng;

use super::wait_until_working;
use crate::brokers::Queue;
use crate::common::{block_on, happens_within, one_of, sleep_ms};
use crate::features::DedupKey;
use crate::journal::Promise;
use crate::machine::Machine;
use crate::run::Run;

/// How long a fault waits for the moment that it aims at, such as a running call. That moment may
/// never come if the orders are paused.
const MAX_WAIT: Duration = Duration::from_secs(3);
/// Longer than the lease that a host takes on a message's deduplication key during a call.
const LONG_FREEZE_MS: u64 = 16_000;
pub(super) const SLOW_ORDER_MS: u64 = 600;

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
    let machine = busy_machine(run, random);
    machine.signal(Signal::STOP);
    sleep_ms(random.random_range(500..4_000));
    machine.signal(Signal::CONT);
}

/// Freezes a host during a call, until another host can take over the message's deduplication key.
/// The frozen call then continues, and tries to finish with a lease that it has lost.
pub(super) fn long_freeze(run: &Run<'_>, random: &mut StdRng) {
    let (machine, number) = begin_slow_order(run, random);
    machine.signal(Signal::STOP);

    std::thread::scope(|scope| {
        let other = run.any_machine(random);
        if !std::ptr::eq(other, machine) {
            other.kill();
            scope.spawn(|| other.start());
        }

        sleep_ms(LONG_FREEZE_MS);
        if run.features.key == DedupKey::Header {
            run.sender.lock().send_duplicate(&*run.broker, number);
        }
        sleep_ms(1_000);
        machine.signal(Signal::CONT);
    });
}

/// Crashes and restarts PostgreSQL. Sometimes a host also restarts while the database is away.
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

/// Ends database connections after their commit, but before its answer. To catch that moment, it
/// makes PostgreSQL wait for a synchronous replica that doesn't exist, which delays the answer.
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

/// Raises RabbitMQ's memory alarm, which blocks publishing. Sometimes a host also restarts
/// meanwhile.
pub(super) fn alarm(run: &Run<'_>, random: &mut StdRng) {
    let machine = busy_machine(run, random);
    std::thread::scope(|scope| {
        run.broker.raise_alarm(&mut || {
            if random.random_bool(0.5) {
                machine.kill();
                scope.spawn(|| machine.start());
            }
            sleep_ms(random.random_range(1_000..8_000));
        });
    });
}

pub(super) fn broker_outage(run: &Run<'_>, random: &mut StdRng) {
    busy_machine(run, random);
    let network = run.broker.network(Queue::Orders);
    block_on(network.take_down());
    sleep_ms(random.random_range(0..3_000));
    block_on(network.restore());
}

pub(super) fn crash_broker(run: &Run<'_>, random: &mut StdRng) {
    busy_machine(run, random);
    run.broker.crash(&mut || sleep_ms(random.random_range(0..2_000)));
}

/// Removes the orders' consumer group while the hosts are stopped, and orders keep coming. A lost
/// group repeats what came after the last start. So the hosts restart first, with nothing left to
/// do, and the run needs no excuse for repeats.
pub(super) fn lose_group(run: &Run<'_>, _: &mut StdRng) {
    let sender = run.sender.lock();
    run.wait_for_depth(Queue::Orders, 0);
    for machine in &run.machines {
        stop_host(run, machine);
        machine.start();
    }
    wait_until_working(run);
    for machine in &run.machines {
        stop_host(run, machine);
    }
    drop(sender);

    run.broker.lose_group();
    sleep_ms(1_000);
    run.machines.iter().for_each(Machine::start);
    wait_until_working(run);
}

pub(super) fn lose_answers(run: &Run<'_>, _: &mut StdRng) {
    run.broker.lose_answers();
    sleep_ms(1_500);
    run.broker.repair();
}

/// Cuts the connections through which handlers publish. Sometimes it also stops or kills a host
/// that has committed but can't publish.
pub(super) fn destination_outage(run: &Run<'_>, random: &mut StdRng) {
    let network = run.broker.network(Queue::Events);
    let machine = busy_machine(run, random);
    block_on(network.take_down());
    happens_within(MAX_WAIT, || {
        machine.status_of("subscriptions", "orders")["problem"].is_string()
    });

    match random.random_range(0..3) {
        0 => machine.kill(),
        1 => {
            stop_host(run, machine);
        }
        _ => sleep_ms(1_000),
    }
    if !machine.is_running() {
        machine.start();
    }
    block_on(network.restore());
}

pub(super) fn refuse_events(run: &Run<'_>, _: &mut StdRng) {
    run.broker.refuse_events(String::new());
    sleep_ms(700);
    run.broker.repair();
}

pub(super) fn busy_machine<'a>(run: &'a Run<'_>, random: &mut StdRng) -> &'a Machine {
    begin_slow_order(run, random).0
}

/// Sends a slow order, and waits until one of its calls runs. A fault then meets an open
/// transaction, or a message that only some handlers have finished. Returns the machine of that
/// call, and the order's number.
fn begin_slow_order<'a>(run: &'a Run<'_>, random: &mut StdRng) -> (&'a Machine, usize) {
    let number = run.sender.lock().send_good(&*run.broker, Queue::Orders, SLOW_ORDER_MS);
    let handler = one_of(random, run.features.handlers);
    let fields = call_fields(number, handler);

    let find = || run.machines.iter().find(|machine| machine.recent_log().contains(&fields));
    happens_within(MAX_WAIT, || find().is_some());
    (find().unwrap_or(run.any_machine(random)), number)
}

/// The part of a log that shows a handler's call for a message.
pub(super) fn call_fields(number: usize, handler: &str) -> String {
    format!(r#"\"number\":{number},\"handler\":\"{handler}"#)
}

/// Shuts a host down, and returns whether the shutdown has succeeded.
///
/// A host may fail to settle its messages in time, but then it must say so.
pub(super) fn stop_host(run: &Run<'_>, machine: &Machine) -> bool {
    let code = machine.stop();
    let reasons = ["shutdown timed out", "settlement failed", "settlement not confirmed"];
    let is_explained = code == 1 && reasons.iter().any(|it| machine.recent_log().contains(it));
    if code != 0 && !is_explained {
        run.report(
            Promise::Results,
            "a shutdown failed without a reason",
            format!("exit code {code}"),
        );
    }
    code == 0
}
