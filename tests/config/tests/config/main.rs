//! Tests of the configuration with all brokers.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod changes;
#[path = "../../../../host/config/tests/config/common.rs"]
mod common;
mod connections;
#[path = "../../../../host/config/tests/config/documentation.rs"]
mod documentation;
mod effective;
mod errors;
mod grants;
#[path = "../../../../host/config/tests/config/keys.rs"]
mod keys;
mod pgmq;
mod plans;
mod pubsub;
mod reading;
mod robustness;
mod rocketmq;
mod rules;
mod shared_store;
mod sharing;

use pumphouse_config::Brokers;

fn brokers() -> Brokers {
    Brokers::new()
        .with(pumphouse_embedded::EmbeddedBroker::default())
        .with(pumphouse_sqs::SqsBroker::default())
        .with(pumphouse_pubsub::PubsubBroker::default())
        .with(pumphouse_rocketmq::RocketmqBroker::default())
        .with(pumphouse_pgmq::PgmqBroker)
        .with(pumphouse_rabbitmq::RabbitmqBroker::default())
        .with(pumphouse_kafka::KafkaBroker)
}

#[test]
fn the_reference_has_no_row_for_a_key_that_does_not_exist() {
    for row in keys::read_rows(&[]) {
        let exists = keys::KEYS.iter().any(|key| keys::row_path(&key.path) == row.path);
        assert!(exists, "`{}` doesn't exist", row.path);
    }
}

#[test]
fn every_key_of_release_0_1_still_exists() {
    for path in include_str!("../../../frozen/release-0.1/configuration-keys.txt").lines() {
        let exists = keys::KEYS.iter().any(|key| keys::row_path(&key.path) == path);
        assert!(exists, "`{path}` no longer exists");
    }
}

// Shows that these dependencies are needed. Only the files that are included from `host/config` use
// them.
use tempfile as _;
use toml_span as _;
