//! Runs the conformance suite on Pumphouse's brokers. A run without a filter fails if its results
//! differ from `docs/results/conformance.md`.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_TEST_GROUPS=quick,sqs` | runs only these groups of [`BROKERS`]; ignores other words |
//! | `PUMPHOUSE_SAMPLE=1` | runs each case on each broker, but in one dispatch mode, and not on all configurations; the embedded broker runs all its trials |
//! | `PUMPHOUSE_WRITE_CONFORMANCE=1` | writes `docs/results/conformance.md`; trials that didn't run keep their results |
//!
//! The number in `tests/conformance/sample-seed` selects the sample. Add one to it with each issue,
//! so that all trials get their turn.
//!
//! With `--cloud sqs` or `--cloud pubsub` as its first arguments, it tests the account that the
//! environment names instead. It then ignores these variables and the table.

// The compiler exceeds its default limit when it checks that the deeply nested futures of
// RocketMQ's client are `Send`.
#![recursion_limit = "512"]

#[cfg(any(feature = "pubsub", feature = "sqs"))]
mod cloud;
mod embedded;
#[cfg(feature = "kafka")]
mod kafka;
#[cfg(feature = "pgmq")]
mod pgmq;
#[cfg(feature = "pubsub")]
mod pubsub;
#[cfg(feature = "rabbitmq")]
mod rabbitmq;
mod report;
#[cfg(feature = "rocketmq")]
mod rocketmq;
#[cfg(feature = "sqs")]
mod sqs;
#[cfg(feature = "sqs")]
mod topics;

use std::process::ExitCode;
#[cfg(any(feature = "pubsub", feature = "sqs"))]
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, bail, ensure};
use pumphouse_conformance::{Configuration, Suite, run_if_worker};

use crate::report::{Committed, Coverage};

const SEED_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-seed");

struct Broker {
    /// Its name in `PUMPHOUSE_TEST_GROUPS`.
    group: &'static str,
    configurations: &'static [Configuration],
    add: fn(&mut Suite, Configuration),
}

/// In the order of the table's columns.
const BROKERS: &[Broker] = &[
    #[cfg(feature = "sqs")]
    Broker { group: "sqs", configurations: sqs::CONFIGURATIONS, add: sqs::add },
    #[cfg(feature = "pubsub")]
    Broker { group: "pubsub", configurations: pubsub::CONFIGURATIONS, add: pubsub::add },
    #[cfg(feature = "rocketmq")]
    Broker { group: "rocketmq", configurations: rocketmq::CONFIGURATIONS, add: rocketmq::add },
    #[cfg(feature = "pgmq")]
    Broker { group: "pgmq", configurations: pgmq::CONFIGURATIONS, add: pgmq::add },
    #[cfg(feature = "rabbitmq")]
    Broker { group: "rabbitmq", configurations: rabbitmq::CONFIGURATIONS, add: rabbitmq::add },
    #[cfg(feature = "kafka")]
    Broker { group: "kafka", configurations: kafka::CONFIGURATIONS, add: kafka::add },
    Broker { group: "quick", configurations: embedded::CONFIGURATIONS, add: embedded::add },
];

fn main() -> Result<ExitCode> {
    if let Some(code) = run_if_worker() {
        return Ok(code);
    }

    let arguments = Vec::from_iter(std::env::args().skip(1));
    if let Some((first, rest)) = arguments.split_first()
        && first == "--cloud"
    {
        return run_in_cloud(rest);
    }

    set_aws_variables();
    let has_all_features = cfg!(all(
        feature = "sqs",
        feature = "pubsub",
        feature = "rocketmq",
        feature = "pgmq",
        feature = "rabbitmq",
        feature = "kafka"
    ));

    let mut suite = Suite::new();
    let mut columns = Vec::new();
    for broker in BROKERS {
        for &configuration in broker.configurations {
            columns.push(configuration);
            if is_selected(broker.group) {
                (broker.add)(&mut suite, configuration);
            }
        }
    }

    #[cfg(feature = "sqs")]
    if is_selected("sqs") {
        suite.add_test("a cloud run removes only its resources/sqs", || {
            Box::pin(sqs::cloud::removes_only_its_resources())
        });
    }
    #[cfg(feature = "pubsub")]
    if is_selected("pubsub") {
        suite.add_test("a cloud run removes only its resources/pubsub", || {
            Box::pin(pubsub::cloud::removes_only_its_resources())
        });
    }

    let is_sample = is_set("PUMPHOUSE_SAMPLE");
    if is_sample {
        let committed = Committed::read()?;
        suite.sample(read_seed()?, move |case, configuration| {
            sample_group(&committed, case, configuration)
        });
    }

    let is_writing = is_set("PUMPHOUSE_WRITE_CONFORMANCE");
    ensure!(
        !is_writing || (has_all_features && !is_sample),
        "PUMPHOUSE_WRITE_CONFORMANCE needs the features of all brokers, and no PUMPHOUSE_SAMPLE"
    );
    // The commit may change during a long run.
    let commit = is_writing.then(report::current_commit).transpose()?;

    let results = suite.run()?;
    #[cfg(feature = "pgmq")]
    pgmq::stop_server();
    if is_writing || !results.is_filtered() {
        report::write_and_compare(
            &results,
            &Coverage { columns, has_all_features },
            commit.as_deref(),
        )?;
    }
    Ok(results.exit_code())
}

fn run_in_cloud(arguments: &[String]) -> Result<ExitCode> {
    match arguments {
        #[cfg(feature = "sqs")]
        [service, rest @ ..] if service == "sqs" => sqs::cloud::SERVICE.run(rest),
        #[cfg(feature = "pubsub")]
        [service, rest @ ..] if service == "pubsub" => pubsub::cloud::SERVICE.run(rest),
        [service, ..] => bail!("this build has no cloud {service:?}"),
        [] => bail!("--cloud needs sqs or pubsub"),
    }
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| value == "1")
}

fn is_selected(group: &str) -> bool {
    let groups = std::env::var("PUMPHOUSE_TEST_GROUPS").ok();
    groups.is_none_or(|groups| groups.split(',').any(|name| name.trim() == group))
}

fn read_seed() -> Result<usize> {
    let text =
        std::fs::read_to_string(SEED_FILE).with_context(|| format!("reading {SEED_FILE}"))?;
    text.trim().parse().with_context(|| format!("{SEED_FILE} must contain a number"))
}

/// Two configurations can stand for each other if they have the same broker and the same marks in
/// the table. Without the marks, a rule about order might be tested only on an unordered queue.
fn sample_group(committed: &Committed, case: &str, configuration: Configuration) -> Option<String> {
    if embedded::CONFIGURATIONS.contains(&configuration) {
        return None;
    }
    let broker = BROKERS.iter().find(|broker| broker.configurations.contains(&configuration))?;
    Some(format!("{} {}", broker.group, committed.cell(case, configuration)))
}

/// Hosts find their AWS credentials in the environment. The test servers accept any.
#[expect(unsafe_code, reason = "changes the environment")]
fn set_aws_variables() {
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        // SAFETY: the program has no other thread yet.
        unsafe { std::env::set_var(name, "test") };
    }
    // The servers use no TLS, and each host would parse the whole bundle.
    // SAFETY: as above.
    unsafe { std::env::remove_var("AWS_CA_BUNDLE") };
}

/// Decrements the counter. Returns false if it was already zero.
#[cfg(any(feature = "pubsub", feature = "sqs"))]
fn decrement(left: &AtomicU64) -> bool {
    left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
}
