//! Runs the binary with Apache RocketMQ. A proxy between them injects faults.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]
#![allow(clippy::print_stderr, reason = "what the broker had not written down is told")]

mod broker;
mod common;
mod connections;
mod counting;
mod example;
mod interop;
mod killed;
mod ordering;
mod provision;
mod rejecting;
mod route;
mod settling;
mod shutdown;
mod volume;

use std::process::ExitCode;
use std::time::Duration;

fn main() -> ExitCode {
    // The slowest tests start first. Most of them wait for a lease to end or a broker to stop.
    let ended = pumphouse_e2e::run_all(
        8,
        &[
            route::TESTS,
            broker::TESTS,
            volume::TESTS,
            settling::TESTS,
            killed::TESTS,
            connections::TESTS,
            ordering::TESTS,
            rejecting::TESTS,
            counting::TESTS,
            shutdown::TESTS,
            interop::TESTS,
            provision::TESTS,
            example::TESTS,
        ],
    );
    // No acknowledged message may come again, even after its lease has ended and the broker has noticed.
    let again = pumphouse_e2e::rocketmq::came_again(common::LEASE + Duration::from_secs(5));
    if again.is_empty() {
        return ended;
    }
    eprintln!("settled, and given again: {again:#?}");
    ExitCode::FAILURE
}
