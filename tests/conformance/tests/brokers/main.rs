//! Runs the conformance suite on Pumphouse's brokers. A full run writes a table of the results, and
//! fails if it differs from `docs/results/conformance.md`.
//!
//! | variable | effect |
//! |---|---|
//! | `PUMPHOUSE_SKIP=sqs,pubsub,rocketmq` | ignores the trials of these brokers |
//! | `PUMPHOUSE_WRITE_CONFORMANCE=1` | writes `docs/results/conformance.md` |

// The compiler exceeds its default limit when it checks that the deeply nested futures of
// RocketMQ's client are `Send`.
#![recursion_limit = "512"]

mod embedded;
#[cfg(feature = "pubsub")]
mod pubsub;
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
    Broker { name: "embedded", configurations: embedded::CONFIGURATIONS, add: embedded::add },
];

fn main() -> Result<ExitCode> {
    set_aws_variables();
    let skipped = std::env::var("PUMPHOUSE_SKIP").unwrap_or_default();
    let mut is_complete = cfg!(all(feature = "sqs", feature = "pubsub", feature = "rocketmq"));

    let mut suite = Suite::new();
    let mut tested = Vec::new();
    for broker in BROKERS {
        for &configuration in broker.configurations {
            if skipped.split(',').any(|name| name == broker.name) {
                suite.skip(configuration);
                is_complete = false;
            } else {
                (broker.add)(&mut suite, configuration);
                tested.push(configuration);
            }
        }
    }

    let results = suite.run()?;
    if !results.is_filtered() {
        report::write_and_compare(&results, &tested, is_complete)?;
    }
    Ok(results.exit_code())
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
