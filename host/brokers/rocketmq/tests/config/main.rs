//! Tests of this broker's keys in the configuration. They need no server.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

#[path = "../../../../config/tests/config/common.rs"]
mod common;
mod rocketmq;

use pumphouse_config::Brokers;

fn brokers() -> Brokers {
    Brokers::new()
        .with(pumphouse_embedded::EmbeddedBroker::default())
        .with(pumphouse_rocketmq::RocketmqBroker::default())
}
