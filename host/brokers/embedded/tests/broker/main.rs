//! Tests the embedded broker, in memory and on the disk. `../processes.rs` has the tests that need
//! separate processes.

#![allow(
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test fails by panicking"
)]

#[macro_use]
mod support;

mod durable;
mod erase;
mod full;
mod memory;
mod semantics;
mod waiting;
