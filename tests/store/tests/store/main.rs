//! Tests the guarantees of every store, on SQLite and on PostgreSQL, with two competing hosts.
//! `shared.rs` tests the features that only the store in PostgreSQL has.
//!
//! The tests use the words of `pumphouse-store`. Keys, scopes and binding states are defined in
//! `pumphouse-contract`, at `Key` and `BindingState`.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

/// Runs each of these functions on both stores. The tests go into the modules `quick` and
/// `postgres`, whose names select them for those groups of `cargo xtask test`.
macro_rules! on_every_store {
    ($($test:ident),+ $(,)?) => {
        mod quick {
            $(#[tokio::test]
            async fn $test() {
                super::$test(crate::common::Hosts::on_sqlite()).await;
            })+
        }

        mod postgres {
            $(#[tokio::test]
            async fn $test() {
                super::$test(crate::common::Hosts::on_postgres().await).await;
            })+
        }
    };
}

mod binding_states;
mod common;
mod dead_letters;
mod handlers;
mod jobs;
mod locks;
mod logs;
mod pauses;
mod plans;
mod positions;
mod queues;
mod secrets;
mod shared;
mod sign_in_codes;
mod tenants;
mod timeline;
mod tokens;
mod transfer;
mod usage;
mod versions;
