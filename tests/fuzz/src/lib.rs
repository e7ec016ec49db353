//! The fuzz targets: one function each, which takes bytes and panics if it finds a bug.
//!
//! The programs in `fuzz/` call these functions from a coverage-guided fuzzer, for as long as you
//! let them run. This crate's own test calls them for a few seconds, with the saved inputs in
//! `fuzz/corpus` and with random mutations of those inputs.
#![allow(clippy::panic, clippy::unwrap_used, reason = "a target reports a bug by panicking")]

mod config;
mod guest;
#[cfg_attr(not(feature = "rocketmq"), allow(dead_code, reason = "other brokers use only a part"))]
mod input;
pub mod mutation;
#[cfg(feature = "pubsub")]
mod pubsub;
#[cfg(feature = "rabbitmq")]
mod rabbitmq;
#[cfg_attr(not(feature = "rocketmq"), allow(dead_code, reason = "other brokers use only a part"))]
mod rejected;
#[cfg(feature = "rocketmq")]
mod rocketmq;
mod sandbox;
#[cfg(feature = "sqs")]
mod sqs;
mod worker;

pub use config::config;
pub use guest::guest;
#[cfg(feature = "pubsub")]
pub use pubsub::pubsub;
#[cfg(feature = "rabbitmq")]
pub use rabbitmq::{amqp_0_9_1, amqp_1_0};
#[cfg(feature = "rocketmq")]
pub use rocketmq::rocketmq;
pub use sandbox::{artefact, component};
#[cfg(feature = "sqs")]
pub use sqs::sqs;
pub use worker::worker;

/// A fuzz target.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The name of the program in `fuzz/` and of the folder with its corpus.
    pub name: &'static str,
    /// Runs one input. Panics if it finds a bug.
    pub run: fn(&[u8]),
    /// Maximum length of an input, in bytes.
    pub max_len: usize,
}

/// The targets that this build includes.
pub const TARGETS: &[Target] = &[
    Target { name: "config", run: config, max_len: 4_096 },
    #[cfg(feature = "sqs")]
    Target { name: "sqs", run: sqs, max_len: 4_096 },
    #[cfg(feature = "pubsub")]
    Target { name: "pubsub", run: pubsub, max_len: 4_096 },
    #[cfg(feature = "rocketmq")]
    Target { name: "rocketmq", run: rocketmq, max_len: 4_096 },
    #[cfg(feature = "rabbitmq")]
    Target { name: "amqp_1_0", run: amqp_1_0, max_len: 4_096 },
    #[cfg(feature = "rabbitmq")]
    Target { name: "amqp_0_9_1", run: amqp_0_9_1, max_len: 4_096 },
    Target { name: "guest", run: guest, max_len: 4_096 },
    Target { name: "component", run: component, max_len: 8_192 },
    Target { name: "artefact", run: artefact, max_len: 4_096 },
    Target { name: "worker", run: worker, max_len: 8_192 },
];
