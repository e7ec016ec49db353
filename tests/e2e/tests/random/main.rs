//! Runs hosts with random combinations of features, commands and faults, and checks that no message
//! is lost. `README.md` in this folder explains the test.
//!
//! - A *step* is a fault or an operator's command during a run.
//! - *Orders* are the messages of the main subscription, which is named `orders`. *Events* are the
//!   messages that its handlers publish.
//! - The *neighbour* is a second tenant that must not be affected.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a test fails by panicking, and this one prints its figures"
)]

mod brokers;
mod checker;
mod common;
mod config;
mod customers;
mod databases;
mod echo;
mod evidence;
mod features;
mod journal;
mod machine;
mod plan;
#[path = "../../../../guests/testing/random/src/protocol.rs"]
mod protocol;
mod run;
mod sender;
mod steps;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Instant;

use libtest_mimic::{Arguments, Failed, Trial};
use parking_lot::Mutex;

use checker::Figures;
use plan::Plan;
use run::Run;

/// The runs of `cargo xtask test --all`: each is a seed, and the tags of the features and steps
/// that the run must have. A broker that isn't listed gets one run with [`DEFAULT_TAGS`].
///
/// The test tries seeds from the given one upwards, until one has all the tags. Adding a random
/// choice changes what seeds mean, and that search can then take a minute. If so, replace the seed
/// here with the one that the run prints.
const FIXED_RUNS: [(u64, &str); 16] = [
    (
        14_399,
        "sqs,isolation,hosts=3,shared-store,key=header,database,publishes,deletes,destination-outage,lose-commit-answers",
    ),
    (
        3_471,
        "sqs,isolation,hosts=2,shared-store,key=header,no-short-ttl,no-database,handlers=3,replace-machine,crash-database",
    ),
    (5, "sqs,isolation,hosts=2,shared-store,reset-tenant,sns-topic"),
    (
        197_743,
        "pubsub,isolation,hosts=2,no-stream,uploads,canary,rollback,kill-during-deploy,erase-tenant",
    ),
    (
        5_695,
        "pubsub,isolation,hosts=2,stream,existing-queues,cloud-event,service-accounts,publishes,kill,stop",
    ),
    (
        39_219,
        "rocketmq,isolation,hosts=1,handlers=1,ordered,existing-queues,key=id,stop,pause,rotate-secret",
    ),
    (1_969, "pgmq,isolation,hosts=3,shared-store,ordered,publishes,crash-broker,redrive"),
    (
        502_732,
        "rabbitmq,isolation,hosts=2,no-classic,no-three-servers,handlers=2,publishes,crash-broker,kill,restart-hosts,alarm,rehearse",
    ),
    (
        10_165,
        "kafka,isolation,hosts=3,no-classic,no-three-servers,ordered,publishes,kill,long-freeze,redrive",
    ),
    (
        136_122,
        "embedded,no-isolation,socket,database,publishes,reuse-keys,rename,rotate-role,test-messages",
    ),
    (
        8_450,
        "embedded,isolation,socket,no-database,no-shared-store,no-ordered,kill,reload-during-slow-call,redrive,discard",
    ),
    (
        435,
        "embedded,isolation,database,no-manual-transactions,publishes,kill-worker,freeze-worker,long-freeze-worker",
    ),
    (
        18_401,
        "embedded,isolation,manual-transactions,publishes,kill,crash-database,lose-commit-answers",
    ),
    (0, "embedded,isolation,publishes,charges,rename-subscription"),
    (474, "embedded,isolation,batches,database,key=header,publishes,kill,lose-commit-answers"),
    (0, "embedded,isolation,no-database,no-shared-store,defaults,kill,redrive,discard"),
];

/// The fixed runs that get customers: two hosts with PostgreSQL, and one with SQLite. The others
/// get none, because the hosts must compile each customer's code.
const SEEDS_WITH_CUSTOMERS: [u64; 2] = [3_471, 8_450];

const DEFAULT_TAGS: &str = "isolation,hosts=2,publishes,kill,redrive";

const MESSAGES: u64 = 180;
/// Runs are mostly idle, so several can run concurrently.
const CONCURRENT_RUNS: usize = 4;
/// Ends the search for tags that no plan has.
const MAX_TRIED_SEEDS: usize = 1_000_000;

static TOTALS: Mutex<Figures> = Mutex::new(Figures::new());

fn main() -> ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CONCURRENT_RUNS);

    let trials = match number_in("PUMPHOUSE_RANDOM_RUNS") {
        Some(runs) => requested_trials(runs as usize),
        None => fixed_trials(),
    };
    let conclusion = libtest_mimic::run(&arguments, trials);
    if !arguments.list {
        println!("all runs: {}", TOTALS.lock());
    }

    pumphouse_e2e::remove_binary_link();
    conclusion.exit_code()
}

fn fixed_trials() -> Vec<Trial> {
    let mut runs = FIXED_RUNS.to_vec();
    for broker in brokers::ALL {
        if !runs.iter().any(|(_, tags)| tags.starts_with(broker.name)) {
            runs.push((0, format!("{},{DEFAULT_TAGS}", broker.name).leak()));
        }
    }

    runs.into_iter()
        .enumerate()
        .map(|(number, (seed, tags))| fixed_trial(number, seed, tags))
        .collect()
}

fn fixed_trial(number: usize, first_seed: u64, tags: &'static str) -> Trial {
    let group = match tags.split(',').next().unwrap() {
        "embedded" if tags.contains("no-database,no-shared-store") => "quick",
        "embedded" => "postgres",
        broker => broker,
    };
    Trial::test(format!("{group}::run_{number}"), move || {
        let mut plan = find_plans(first_seed, MESSAGES as usize, tags, 1).remove(0);
        // These runs must work without root.
        plan.features.has_short_memory = false;
        // They cover each broker's own destinations for dead letters.
        plan.features.uses_store_queue = plan.features.has_defaults;
        plan.features.has_customers = SEEDS_WITH_CUSTOMERS.contains(&first_seed);
        run_and_check(&plan)
    })
}

/// `cargo xtask random` passes its options as environment variables.
fn requested_trials(runs: usize) -> Vec<Trial> {
    let first = number_in("PUMPHOUSE_RANDOM_SEED").unwrap_or_else(|| rand::random::<u32>().into());
    let messages = number_in("PUMPHOUSE_RANDOM_MESSAGES").unwrap_or(MESSAGES) as usize;
    let mut tags = std::env::var("PUMPHOUSE_RANDOM_WITH").unwrap_or_default();
    if !pumphouse_e2e::Cgroup::is_available() {
        println!("leaving out runs with `short-memory`, because they need root for a cgroup");
        tags.insert_str(0, "no-short-memory,");
    }

    find_plans(first, messages, &tags, runs).into_iter().map(trial).collect()
}

fn find_plans(first_seed: u64, messages: usize, tags: &str, count: usize) -> Vec<Plan> {
    let broker = brokers::ALL.iter().copied().find(|it| tags.split(',').any(|tag| tag == it.name));
    let plans = (first_seed..).take(MAX_TRIED_SEEDS).map(|seed| Plan::new(seed, broker, messages));
    let plans: Vec<Plan> = plans.filter(|plan| plan.has_all(tags)).take(count).collect();
    assert!(!plans.is_empty(), "no run has all of these tags: {tags}");
    plans
}

fn trial(plan: Plan) -> Trial {
    let name = format!("{}::seed_{}", plan.features.broker.name, plan.seed);
    Trial::test(name, move || run_and_check(&plan))
}

fn run_and_check(plan: &Plan) -> Result<(), Failed> {
    let began = Instant::now();
    let run = Run::new(plan);
    let verdict = catch_unwind(AssertUnwindSafe(|| {
        run.execute();
        let customer_figures = customers::check(&run);
        let (mut figures, report) = checker::check(&plan.features, &run.collect_evidence());
        figures.add_all(&customer_figures);
        (figures, report)
    }));

    let report = match verdict {
        Ok((mut figures, report)) => {
            figures.add("seconds", began.elapsed().as_secs() as usize);
            println!("{plan}\n  {figures}");
            TOTALS.lock().add_all(&figures);
            report
        }
        Err(_) => Some("the run has panicked; see above".to_owned()),
    };
    let Some(report) = report else { return Ok(()) };

    let (Plan { seed, messages, .. }, broker) = (plan, plan.features.broker.name);
    let repeat = format!("cargo xtask random --seed {seed} --with {broker} --messages {messages}");
    let report = format!("{plan}\n{report}\nrepeat it with `{repeat}`");
    let folder = run.save_logs(&report);
    Err(format!("{report}\nthe hosts' logs are in {}", folder.display()).into())
}

fn number_in(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text}")))
}
