//! Tests against a real server. The delivery rules are tested in the conformance suite.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
mod common;
mod faults;
mod limits;
mod pika;
mod policies;
mod provisioning;
mod receiving;
mod repair;
mod settings;
