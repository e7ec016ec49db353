//! Tests against a real server. The delivery rules are tested in the conformance suite.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod access;
mod common;
mod dead_letters;
mod faults;
mod groups;
mod other_programs;
mod settings;
mod takeovers;
mod topics;
mod version_3;
