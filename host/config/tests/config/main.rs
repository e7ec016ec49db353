//! Tests of the configuration, through its public interface.
#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod changes;
mod common;
mod documentation;
mod effective;
mod errors;
mod keys;
mod pubsub;
mod reading;
mod robustness;
mod rocketmq;
mod rules;
mod sharing;
mod tenants;
