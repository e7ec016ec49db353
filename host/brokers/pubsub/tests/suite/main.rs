//! Tests against Google's emulator and scripted servers. The delivery rules are tested in the
//! conformance suite.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "tests"
)]

mod common;
#[path = "../../../common/tests/decisions/mod.rs"]
mod decisions;
mod environment;
mod handlers;
mod logs;
mod provisioning;
mod publishing;
mod pulling;
mod rest_proxy;
mod settings;
mod settling;
mod stream;
mod unary;
