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

mod cluster;
mod common;
mod hosts;
mod lifecycle;
mod postgres_bindings_soak;
mod postgres_deploy_soak;
mod postgres_ledger_soak;
mod postgres_sign_in;
mod postgres_soak;
mod pubsub;
mod rocketmq;
mod soak;
mod sqs;
mod tls;
mod versions;

use lifecycle::tests_on;

fn main() -> std::process::ExitCode {
    // The slowest tests start first.
    pumphouse_e2e::run_all(
        6,
        &[
            postgres_soak::TESTS,
            postgres_deploy_soak::TESTS,
            postgres_ledger_soak::TESTS,
            postgres_bindings_soak::TESTS,
            tests_on!(rocketmq::Rocketmq),
            tests_on!(pubsub::Pubsub),
            tests_on!(sqs::Sqs),
            soak::TESTS,
            hosts::TESTS,
            versions::TESTS,
            rocketmq::TESTS,
            pubsub::TESTS,
            sqs::TESTS,
            tls::TESTS,
            postgres_sign_in::TESTS,
        ],
    )
}
