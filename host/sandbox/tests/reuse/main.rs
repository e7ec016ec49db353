//! Reused instances, and handlers in languages that need them.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a panic in a helper fails the test"
)]

#[allow(dead_code, reason = "shared with the other tests of the sandbox")]
#[path = "../sandbox/common.rs"]
mod common;
mod instances;
mod languages;
mod libraries;
