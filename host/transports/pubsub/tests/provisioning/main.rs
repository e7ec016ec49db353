//! Creating and checking topics, subscriptions and roles. The emulator has no policies, so a scripted server answers
//! those calls.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation is a failed test, in the helpers too"
)]

mod common;
mod creating;
mod destinations;
mod differences;
mod iam;
mod logs;
mod scripted;
