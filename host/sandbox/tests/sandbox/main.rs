//! Tests the sandbox with real components: honest, hostile, broken, and replaced during calls.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a panic in a helper fails the test"
)]

#[cfg(target_os = "linux")]
mod budget;
mod calls;
mod canary;
mod common;
mod compile;
mod deploy;
mod eviction;
mod fairness;
mod faults;
mod logs;
mod release;
mod tenancy;
mod tenants;
mod versions;
