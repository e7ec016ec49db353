//! Tests of what is special about Redis. The conformance suite tests the delivery rules.
#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

/// Runs each test against a new server of each kind.
macro_rules! against_each {
    ($($test:ident),+ $(,)?) => {
        mod on_redis {
            $(#[tokio::test] async fn $test() { super::$test(crate::Server::start("redis", &[]).await).await })+
        }
        mod on_redis_7 {
            $(#[tokio::test] async fn $test() { super::$test(crate::Server::start("redis-7", &[]).await).await })+
        }
        mod on_valkey {
            $(#[tokio::test] async fn $test() { super::$test(crate::Server::start("valkey", &[]).await).await })+
        }
    };
}

#[path = "../../../../config/tests/config/common.rs"]
mod common;
mod configuration;
mod faults;
#[path = "../fixture/mod.rs"]
mod fixture;
#[expect(dead_code, reason = "only the main reference's test reads the defaults")]
#[path = "../../../../config/tests/config/keys.rs"]
mod keys;
mod receiving;
mod settings;
#[path = "../common/mod.rs"]
mod streams;

use std::time::Duration;

use pumphouse_config::Brokers;
use pumphouse_contract::Delivery;
use pumphouse_contract::ports::Source;
use pumphouse_test_support::request;

use crate::fixture::Server;

const REFERENCE: &str = include_str!("../../../../../docs/brokers/redis.md");

/// A lease that doesn't end during a test.
const LEASE: Duration = Duration::from_secs(600);

fn brokers() -> Brokers {
    Brokers::new().with(pumphouse_redis::RedisBroker)
}

/// Receives the messages that are available now.
async fn receive_now(source: &dyn Source) -> Vec<Delivery> {
    source.receive(request(100, Duration::ZERO, LEASE)).await.unwrap()
}
