//! Tests the delivery rules as pure functions.

#![allow(clippy::indexing_slicing, reason = "a test fails by panicking")]

mod canary;
mod decisions;
