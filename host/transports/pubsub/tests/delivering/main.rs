//! Pulling, settling and publishing, against the emulator and with a proxy that simulates failures.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation is a failed test, in the helpers too"
)]

mod common;
mod publishing;
mod receiving;
mod settling;
