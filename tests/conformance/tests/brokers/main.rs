//! Runs the conformance suite on the brokers that don't run it in their own crates. See
//! [`run_with_table`] for the variables that select trials and write the table.
//!
//! With `--cloud sqs` or `--cloud pubsub` as its first arguments, this program instead tests the
//! real cloud account that the environment names. It then ignores those variables and the table.

// The compiler exceeds its default limit when it checks that the deeply nested futures of
// RocketMQ's client are `Send`.
#![recursion_limit = "512"]

#[cfg(any(feature = "pubsub", feature = "sqs"))]
mod cloud;
mod embedded;
#[cfg(feature = "kafka")]
#[path = "../../../../host/brokers/kafka/tests/adapters/conformance/mod.rs"]
mod kafka;
#[cfg(feature = "pgmq")]
#[path = "../../../../host/brokers/pgmq/tests/adapters/conformance.rs"]
mod pgmq;
#[cfg(feature = "pubsub")]
#[path = "../../../../host/brokers/pubsub/tests/adapters/conformance/mod.rs"]
mod pubsub;
#[cfg(feature = "rabbitmq")]
#[path = "../../../../host/brokers/rabbitmq/tests/adapters/conformance.rs"]
mod rabbitmq;
#[cfg(feature = "rocketmq")]
#[path = "../../../../host/brokers/rocketmq/tests/adapters/conformance/mod.rs"]
mod rocketmq;
#[cfg(feature = "sqs")]
#[path = "../../../../host/brokers/sqs/tests/adapters/conformance/mod.rs"]
mod sqs;

use std::process::ExitCode;
#[cfg(any(feature = "pubsub", feature = "sqs"))]
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Result, bail};
use pumphouse_conformance::{Configuration, Suite, is_selected, run_if_worker, run_with_table};

struct Broker {
    /// The name that selects this broker in `PUMPHOUSE_TEST_GROUPS`.
    group: &'static str,
    configurations: &'static [Configuration],
    add: fn(&mut Suite, Configuration),
}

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

    let mut suite = Suite::new();
    for broker in BROKERS.iter().filter(|broker| is_selected(broker.group)) {
        for &configuration in broker.configurations {
            (broker.add)(&mut suite, configuration);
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

    let code = run_with_table(suite, &Vec::from_iter(BROKERS.iter().map(|it| it.configurations)));
    #[cfg(feature = "pgmq")]
    pgmq::stop_server();
    code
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

/// Sets dummy AWS credentials in the environment, where hosts look for them. The test servers
/// accept any.
#[expect(unsafe_code, reason = "changes the environment")]
fn set_aws_variables() {
    for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
        // SAFETY: the program has no other thread yet.
        unsafe { std::env::set_var(name, "test") };
    }
    // Without this, each host would parse the whole bundle of certificates, although the test
    // servers use no TLS.
    // SAFETY: as above.
    unsafe { std::env::remove_var("AWS_CA_BUNDLE") };
}

/// Decrements the counter. Returns false if it was already zero.
#[cfg(any(feature = "pubsub", feature = "sqs"))]
fn decrement(left: &AtomicU64) -> bool {
    left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
}
