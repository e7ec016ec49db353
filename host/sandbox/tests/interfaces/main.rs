//! Tests the interfaces that the sandbox offers to handlers, such as HTTP, TCP, files and secrets.
//! Also tests handlers that were built with other toolchains or for other hosts.

#![allow(
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    clippy::unwrap_used,
    reason = "a panic in a helper fails the test"
)]

mod aws_role;
#[allow(dead_code, reason = "shared with the other tests of the sandbox")]
#[path = "../sandbox/common.rs"]
mod common;
mod composed;
mod fetch;
mod files;
mod frozen;
mod google_account;
mod http;
mod requests;
mod secrets;
mod tcp;
mod toolchains;
mod worlds;
