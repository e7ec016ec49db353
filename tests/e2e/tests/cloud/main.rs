//! Runs the binary with SQS, Pub/Sub and RocketMQ. A proxy between the host and the broker
//! simulates faults.
//!
//! The tests in `lifecycle` run on every broker. The conformance suite tests the delivery rules.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod common;
mod hosts;
mod lambda;
mod lifecycle;
mod postgres_sign_in;
mod pubsub;
mod rocketmq;
mod sqs;
mod tls;
mod versions;

use lifecycle::tests_on;

fn main() -> std::process::ExitCode {
    // The slowest tests start first.
    pumphouse_e2e::run_all(
        6,
        &[
            tests_on!(rocketmq::Rocketmq),
            tests_on!(pubsub::Pubsub),
            tests_on!(sqs::Sqs),
            hosts::TESTS,
            versions::TESTS,
            rocketmq::TESTS,
            pubsub::TESTS,
            sqs::TESTS,
            lambda::TESTS,
            tls::TESTS,
            postgres_sign_in::TESTS,
        ],
    )
}
