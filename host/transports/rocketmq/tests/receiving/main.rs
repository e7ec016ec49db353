//! Receives and settles messages on real brokers, partly through a proxy that causes failures.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation is a failed test, in the helpers too"
)]

mod common;
mod counting;
mod faults;
mod ordered;
mod receiving;
mod settling;
mod several;

#[path = "../shared/mod.rs"]
mod shared;
