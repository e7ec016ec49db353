//! Tests the host as a library.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

#[allow(dead_code, reason = "shared with the tests of the sandbox")]
#[path = "../../../sandbox/tests/sandbox/common.rs"]
mod common;

mod components;
mod databases;
mod readiness;
mod start;
