//! Publishes messages to real brokers, and checks their content, their queues and the errors.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation is a failed test, in the helpers too"
)]

mod common;
mod copies;
mod failing;
mod handlers;
mod queues;

#[path = "../shared/mod.rs"]
mod shared;
