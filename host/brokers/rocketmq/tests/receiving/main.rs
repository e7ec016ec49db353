//! Receives and settles messages on real brokers, partly through a proxy that causes failures.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation is a failed test, in the helpers too"
)]

mod common;
mod faults;
mod groups;
mod receiving;
mod settling;
mod two_brokers;

#[path = "../shared/mod.rs"]
mod shared;
