//! Tests the broker against a real PostgreSQL server. The delivery rules are in `tests/conformance`.
#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod common;
mod faults;
mod large_rows;
mod messages;
mod ordering;
mod other_programs;
mod provisioning;
mod receiving;
mod settings;
