//! Tests the pump. The tests run on Tokio's paused time, with fakes that fail on demand.
//!
//! A message that is released without a call *costs* or *loses* a delivery, because the broker
//! counts it.

#![allow(clippy::indexing_slicing, clippy::unwrap_used, reason = "a test fails by panicking")]

mod common;

mod activity;
mod batches;
mod binding;
mod canary;
mod capacity;
mod concurrency;
mod counts_once;
mod effects;
mod handover;
mod health;
mod holding;
mod lease_table;
mod leases;
mod linger;
mod never_lost;
mod pausing;
mod pump;
mod retention;
mod several_handlers;
mod state_store;
