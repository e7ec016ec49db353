//! Tests what only the SQLite store does. `tests/store` tests what both stores share.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod common;

mod dead_letters;
mod keys;
mod recovery;
mod tenants;
