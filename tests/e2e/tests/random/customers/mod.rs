//! The customers of some runs of the random test: tenants on plans, which get their messages from
//! one shared subscription. Their steps and messages run concurrently with all rounds, and so meet
//! the rounds' faults.
//!
//! A customer's name is a number, because it is sent in the header that has an order's key.
//! Each sign-up starts an *account*, which deploys a version that no other account has. So a call's
//! log line shows whose code has run, even if an erased customer had the same name.

mod checker;

use std::{fs, thread};

use jiff::Timestamp;
use parking_lot::Mutex;
use pumphouse_e2e::run_within;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::Value;

pub(crate) use self::checker::check;
use crate::brokers::Queue;
use crate::common::{RECOVERY_TIMEOUT, happens_within, one_of, sleep_ms};
use crate::journal::{Period, Promise, StepRecord};
use crate::machine::Machine;
use crate::protocol::{Body, Failure, Until};
use crate::run::Run;
use crate::sender::Message;
use crate::steps::component;

/// The name of the shared subscription, and of its handler in each plan.
pub(crate) const NAME: &str = "customers";
pub(crate) const PLANS: [&str; 2] = ["free", "paid"];

/// The number of the customers' first message. The run's other messages never get this far.
const FIRST_NUMBER: usize = 100_000_000;
/// The customers that are never erased. Each name is a prefix of the next, and of the erased one's.
const LASTING_NAMES: [usize; 2] = [1, 11];
/// No customer has this name.
const UNKNOWN_NAME: usize = 2;

const MESSAGES_PER_TICK: usize = 3;
const TICK_MS: u64 = 400;
/// The hosts must compile a successor's code, which would slow the other messages of a long run.
const MAX_ERASURES: usize = 2;
/// A tenant may deploy 30 times in a minute.
const RETRY_MS: u64 = 1_000;

type Step = fn(&Run<'_>, &mut StdRng);

const STEPS: [(&str, Step); 4] = [
    ("suspend-customer", suspend),
    ("pause-customer", pause),
    ("change-plan", change_plan),
    ("erase-customer", erase),
];

#[derive(Default)]
pub(crate) struct Customers {
    /// In the order of their numbers. `key` is the customer's name.
    messages: Mutex<Vec<Sent>>,
    /// In the order of their sign-ups.
    accounts: Mutex<Vec<Account>>,
    /// The header `rejectedBy` and the number of each dead letter at the end of the run.
    dead_letters: Mutex<Vec<(String, usize)>>,
}

struct Sent {
    message: Message,
    /// The message was published between its `sent_at` and this time, if it is confirmed.
    answered_at: Timestamp,
}

struct Account {
    name: usize,
    version: u32,
    sign_up: Period,
    /// Just before the first request to erase it.
    erased_from: Option<Timestamp>,
    /// The calls in its usage, just before its erasure or at the end of the run.
    metered_calls: usize,
}

impl Customers {
    /// The name of the customer that is erased and added again. An erasure deletes its compiled code
    /// from the cache that all runs share, so each run needs another name.
    fn erased_name(run: &Run<'_>) -> usize {
        1_100_000 + usize::from(run.machines[0].env.port())
    }

    fn names(run: &Run<'_>) -> [usize; 3] {
        [LASTING_NAMES[0], LASTING_NAMES[1], Self::erased_name(run)]
    }
}

/// Whether a message with this number is for the shared subscription.
pub(crate) fn has_number(number: usize) -> bool {
    number >= FIRST_NUMBER
}

/// Calls `rounds`. In a run with customers, their steps and messages go on until it returns.
pub(crate) fn accompany<T: Send>(run: &Run<'_>, rounds: impl FnOnce() -> T + Send) -> T {
    if !run.features.has_customers {
        return rounds();
    }

    thread::scope(|scope| {
        let rounds = scope.spawn(rounds);
        thread::scope(|scope| {
            let steps = scope.spawn(|| take_steps(run, || rounds.is_finished()));
            let random = &mut run.plan.random_for("customers' messages");
            while !steps.is_finished() {
                send(run, random);
                sleep_ms(TICK_MS);
            }
        });
        rounds.join().unwrap()
    })
}

/// Waits until the source and the backlogs are empty, and reads the usage and the dead letters.
pub(crate) fn finish(run: &Run<'_>) {
    let machine = &run.machines[0];
    run.wait_for_depth(Queue::Customers, 0);
    for name in Customers::names(run) {
        let tenant = || machine.get(&format!("/v1/tenants/{name}"));
        if !happens_within(RECOVERY_TIMEOUT, || tenant()["backlog"] == 0) {
            run.report(Promise::Retries, "messages stay in a backlog", tenant().to_string());
        }
        record_usage(run, machine, name);
    }

    let export = machine.command(&["dead-letters", "export", "--all"], "");
    for line in export.stdout.lines() {
        let letter: Value = serde_json::from_str(line).unwrap();
        let Body { number, .. } = serde_json::from_str(letter["body"].as_str().unwrap()).unwrap();
        if has_number(number) {
            let rejected_by = letter["headers"]["rejectedBy"].as_str().unwrap().to_owned();
            run.customers.dead_letters.lock().push((rejected_by, number));
        }
    }
}

fn send(run: &Run<'_>, random: &mut StdRng) {
    let first = FIRST_NUMBER + run.customers.messages.lock().len();
    let numbers = first..first + MESSAGES_PER_TICK;
    let messages = Vec::from_iter(numbers.map(|number| new_message(run, number, random)));
    let confirmed = run.broker.send(Queue::Customers, &messages);

    let answered_at = Timestamp::now();
    let sent = messages.into_iter().enumerate().map(|(index, message)| Sent {
        message: Message { is_confirmed: index < confirmed, ..message },
        answered_at,
    });
    run.customers.messages.lock().extend(sent);
}

fn new_message(run: &Run<'_>, number: usize, random: &mut StdRng) -> Message {
    let mut body = Body { number, sleep_ms: one_of(random, &[0, 0, 30, 100]), ..Body::default() };
    if random.random_bool(0.15) {
        let failure = match one_of(random, &[Failure::Defer, Failure::Trap, Failure::Reject]) {
            Failure::Reject => (Failure::Reject, Until::Redrive),
            failure => (failure, Until::Count(1)),
        };
        body.failures.insert(NAME.to_owned(), failure);
    }

    let name = one_of(random, &Customers::names(run));
    Message {
        queue: Queue::Customers,
        body,
        original: number,
        key: if random.random_bool(0.03) { UNKNOWN_NAME } else { name },
        // All customers use the same keys.
        ordering_key: run.features.is_ordered.then(|| random.random_range(0..3).to_string()),
        sent_at: Timestamp::now(),
        is_confirmed: false,
    }
}

fn take_steps(run: &Run<'_>, is_over: impl Fn() -> bool) {
    let random = &mut run.plan.random_for("customers' steps");
    record_step(run, "sign-up", || {
        thread::scope(|scope| {
            for name in Customers::names(run) {
                let machine = run.any_machine(random);
                scope.spawn(move || sign_up(run, machine, name));
            }
        });
    });

    let mut steps = STEPS;
    loop {
        steps.shuffle(random);
        for (name, step) in steps {
            sleep_ms(random.random_range(0..600));
            if is_over() {
                return;
            }
            record_step(run, name, || step(run, random));
        }
    }
}

/// These steps have no effects, because nothing that happens to a customer may excuse anything.
fn record_step(run: &Run<'_>, name: &'static str, step: impl FnOnce()) {
    let began = Timestamp::now();
    step();
    run.journal.lock().steps.push(StepRecord { name, effects: &[], period: Period::since(began) });
}

fn sign_up(run: &Run<'_>, machine: &Machine, name: usize) {
    let began = Timestamp::now();
    command(machine, &["tenants", "add", &name.to_string(), "--plan", PLANS[0]]);
    let sign_up = Period::since(began);

    // A lasting customer has the same version in every run, so that its compiled code is cached.
    let mut accounts = run.customers.accounts.lock();
    let earlier = accounts.iter().filter(|account| account.name == name).count();
    let version = if LASTING_NAMES.contains(&name) { name } else { 100 + earlier } as u32;
    accounts.push(Account { name, version, sign_up, erased_from: None, metered_calls: 0 });
    drop(accounts);

    let file = machine.env.path(&format!("customer-{version}.wasm"));
    fs::write(&file, component::build(version, 0)).unwrap();
    command(machine, &["deploy", file.to_str().unwrap(), "--handler", &format!("{name}/{NAME}")]);
}

fn suspend(run: &Run<'_>, random: &mut StdRng) {
    let name = one_of(random, &Customers::names(run)).to_string();
    command(run.any_machine(random), &["tenants", "suspend", &name]);
    sleep_ms(random.random_range(0..1_500));
    command(run.any_machine(random), &["tenants", "restore", &name]);
}

fn pause(run: &Run<'_>, random: &mut StdRng) {
    let subscription = format!("{NAME}@{}", one_of(random, &Customers::names(run)));
    command(run.any_machine(random), &["pause", &subscription]);
    sleep_ms(random.random_range(0..1_500));
    command(run.any_machine(random), &["resume", &subscription]);
}

fn change_plan(run: &Run<'_>, random: &mut StdRng) {
    let name = one_of(random, &Customers::names(run)).to_string();
    for plan in [PLANS[1], one_of(random, &PLANS)] {
        command(run.any_machine(random), &["tenants", "add", &name, "--plan", plan]);
        sleep_ms(random.random_range(0..500));
    }
}

/// Erases a customer, and signs up another with the same name. A pause keeps messages for the old
/// one waiting meanwhile, in its backlog or at the source. The successor must not inherit a pause.
fn erase(run: &Run<'_>, random: &mut StdRng) {
    if run.customers.accounts.lock().len() >= Customers::names(run).len() + MAX_ERASURES {
        return;
    }

    let (name, machine) = (Customers::erased_name(run), run.any_machine(random));
    let own_subscription = format!("{NAME}@{name}");
    let paused = one_of(random, &[None, Some(&*own_subscription), Some(NAME), Some(NAME)]);
    if let Some(subscription) = paused {
        command(machine, &["pause", subscription]);
        sleep_ms(3 * TICK_MS);
    }

    let account = record_usage(run, machine, name);
    run.customers.accounts.lock()[account].erased_from = Some(Timestamp::now());
    retry(|| {
        // If only the answer was lost, a second erasure would find nothing.
        let is_gone = machine.get(&format!("/v1/tenants/{name}"))["error"]
            .as_str()
            .is_some_and(|error| error.starts_with("unknown tenant"));
        if is_gone {
            Ok(())
        } else {
            try_command(machine, &["tenants", "erase", &name.to_string()])
        }
    });

    sign_up(run, run.any_machine(random), name);
    if paused == Some(NAME) {
        command(machine, &["resume", NAME]);
    }
}

/// Reads the usage of the newest account with this name, and returns that account's index.
fn record_usage(run: &Run<'_>, machine: &Machine, name: usize) -> usize {
    let usage = retry(|| {
        let usage = machine.get(&format!("/v1/usage?tenant={name}&since=2020-01-01"));
        if usage["tenants"].is_array() { Ok(usage) } else { Err(usage.to_string()) }
    });

    let mut accounts = run.customers.accounts.lock();
    let index = accounts.iter().rposition(|account| account.name == name).unwrap();
    accounts[index].metered_calls = usage["tenants"][0]["calls"].as_u64().unwrap_or(0) as usize;
    index
}

/// Repeats a command until it succeeds, as a backend would. It stays with one host, because a
/// request that waits in a frozen host could otherwise take effect after a later command.
fn command(machine: &Machine, arguments: &[&str]) {
    retry(|| try_command(machine, arguments));
}

fn try_command(machine: &Machine, arguments: &[&str]) -> Result<(), String> {
    let mut command = machine.env.pumphouse(arguments);
    command.env("PUMPHOUSE_URL", machine.env.admin()).env("PUMPHOUSE_TOKEN", machine.env.token());
    let output = run_within(RECOVERY_TIMEOUT, &mut command, "");
    if output.code == 0 { Ok(()) } else { Err(format!("{arguments:?}: {output:?}")) }
}

fn retry<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let mut result = attempt();
    happens_within(RECOVERY_TIMEOUT, || {
        if result.is_err() {
            sleep_ms(RETRY_MS);
            result = attempt();
        }
        result.is_ok()
    });
    result.unwrap()
}
