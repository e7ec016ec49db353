//! Tests of the configuration with only the embedded broker. `tests/config` has the others.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod batches;
mod changes;
mod common;
mod concurrency;
mod documentation;
mod errors;
mod handlers;
mod keys;
mod reading;
mod rules;
mod tenants;

use pumphouse_config::Brokers;

fn brokers() -> Brokers {
    Brokers::new().with(pumphouse_embedded::EmbeddedBroker::default())
}
