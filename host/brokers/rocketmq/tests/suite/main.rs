//! Tests against real servers. The delivery rules are tested in the conformance suite.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

#[path = "../../../common/tests/decisions/mod.rs"]
mod decisions;
mod provisioning;
mod receiving;
mod sending;
mod settings;
mod shared;
