//! Reads and writes the topics of Apache Kafka, with librdkafka.
//!
//! A host uses it through [`KafkaBroker`]:
//!
//! ```
//! use pumphouse_broker_common::Brokers;
//! use pumphouse_kafka::KafkaBroker;
//!
//! let brokers = Brokers::new().with(KafkaBroker);
//! assert_eq!(brokers.keys(), ["kafka"]);
//! ```
//!
//! Kafka remembers one offset for each partition and group, and a short text next to it: the
//! *metadata* of the commit. A queue needs state for single messages, and we keep that state in the
//! text:
//!
//! - A source lists its unfinished records there, each with its number of deliveries and its retry
//!   delay. It commits before it delivers, so a delivery is counted even if the host crashes.
//! - A reader of dead letters lists the records there that were redriven or discarded.
//!
//! `Window` in `source/window.rs` explains a source's words: window, head, follower and restore.
//! `Checkpoint` in `source/checkpoint.rs` is what a source commits.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and sinks.
//! 2. `sink`, `provision` and `checks`, and then `source` and `dead_letters`, do the work.
//! 3. `start` finds where a group without commits begins, `wire` converts records, and
//!    `client` connects.
//! 4. `metadata` is the format of a commit's text, and `settings` has the plain data.

mod broker;
mod checks;
mod client;
mod connection;
mod dead_letters;
mod metadata;
mod provision;
mod settings;
mod sink;
mod source;
mod start;
mod wire;

// Cargo tells `build.rs` where librdkafka is only if it is a direct dependency.
use rdkafka_sys as _;

pub use crate::broker::KafkaBroker;
