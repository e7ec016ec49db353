//! Runs the conformance suite on Pumphouse's brokers. A run without a filter fails if its results
//! differ from `docs/results/conformance.md`.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_SKIP=sqs,pubsub,rocketmq` | ignores the trials of these brokers |
//! | `PUMPHOUSE_SAMPLE=1` | runs each case on each broker, but in one dispatch mode, and not on all configurations |
//! | `PUMPHOUSE_WRITE_CONFORMANCE=1` | writes `docs/results/conformance.md`; skipped brokers keep their columns |

// The compiler exceeds its default limit when it checks that the deeply nested futures of
// RocketMQ's client are `Send`.
#![recursion_limit = "512"]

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

use anyhow::Result;
use pumphouse_conformance::{Configuration, Suite};

use crate::report::{Committed, Coverage};

struct Broker {
    name: &'static str,
    configurations: &'static [Configuration],
    add: fn(&mut Suite, Configuration),
}

/// In the order of the table's columns.
const BROKERS: &[Broker] = &[
    #[cfg(feature = "sqs")]
    Broker { name: "sqs", configurations: sqs::CONFIGURATIONS, add: sqs::add },
    #[cfg(feature = "pubsub")]
    Broker { name: "pubsub", configurations: pubsub::CONFIGURATIONS, add: pubsub::add },
    #[cfg(feature = "rocketmq")]
    Broker { name: "rocketmq", configurations: rocketmq::CONFIGURATIONS, add: rocketmq::add },
    #[cfg(feature = "pgmq")]
    Broker { name: "pgmq", configurations: pgmq::CONFIGURATIONS, add: pgmq::add },
    #[cfg(feature = "rabbitmq")]
    Broker { name: "rabbitmq", configurations: rabbitmq::CONFIGURATIONS, add: rabbitmq::add },
    #[cfg(feature = "kafka")]
    Broker { name: "kafka", configurations: kafka::CONFIGURATIONS, add: kafka::add },
    Broker { name: "embedded", configurations: embedded::CONFIGURATIONS, add: embedded::add },
];

fn main() -> Result<ExitCode> {
    set_aws_variables();
    let skipped = std::env::var("PUMPHOUSE_SKIP").unwrap_or_default();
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
            if skipped.split(',').any(|name| name == broker.name) {
                suite.skip(configuration);
            } else {
                (broker.add)(&mut suite, configuration);
            }
        }
    }

    let is_sample = std::env::var_os("PUMPHOUSE_SAMPLE").is_some_and(|value| value == "1");
    if is_sample {
        let committed = Committed::read()?;
        suite.sample(move |case, configuration| group_of(&committed, case, configuration));
    }

    let results = suite.run()?;
    #[cfg(feature = "pgmq")]
    pgmq::stop_server();
    if !results.is_filtered() {
        report::write_and_compare(&results, &Coverage { columns, has_all_features, is_sample })?;
    }
    Ok(results.exit_code())
}

/// Two configurations can stand for each other if they have the same broker and the same marks in
/// the table. Without the marks, a rule about order might be tested only on an unordered queue.
fn group_of(committed: &Committed, case: &str, configuration: Configuration) -> String {
    let broker = BROKERS.iter().find(|broker| broker.configurations.contains(&configuration));
    format!("{} {}", broker.map_or("", |broker| broker.name), committed.cell(case, configuration))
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
