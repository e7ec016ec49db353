//! Reads and writes normal and FIFO topics of Apache RocketMQ 5, with its POP protocol. A *pop* is
//! a request that receives messages, and hides them from other readers for an *invisible time*.
//!
//! RocketMQ calls each server of a cluster a *broker*, and an ordering key a *message group*. A
//! topic's *route*, which the name server provides, lists the topic's brokers and queues.
//!
//! [`Rocketmq`] is the connection. It opens a topic and a consumer group as a `Source`, and a topic
//! as a `Sink`. [`Provision`] says whether it first creates or checks the topic and the group. This
//! crate doesn't retry acks, releases or publishes, because its caller, the message loop in
//! `host/pump`, does that. [`Timeouts`] limit all calls.
//!
//! A host uses it through [`RocketmqBroker`]:
//!
//! ```
//! use pumphouse_rocketmq::RocketmqBroker;
//! use pumphouse_broker_common::Brokers;
//!
//! let brokers = Brokers::new().with(RocketmqBroker::default());
//! assert_eq!(brokers.keys(), ["rocketmq"]);
//! ```
//!
//! - The delivery count comes from the broker's number of redeliveries.
//! - A lease is the pop's invisible time. It's never extended, because RocketMQ counts an extension
//!   as a delivery.
//! - A deferral changes the invisible time.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and destinations.
//! 2. `source`, `sink` and `provision` make the requests, and `routing` finds their servers.
//! 3. `client` connects, `calls` classifies errors, and `wire` converts messages.
//! 4. `settings` has the plain data.

// Checking that the deeply nested types of the client are `Send` exceeds the default limit.
#![recursion_limit = "256"]

mod access_keys;
mod broker;
mod calls;
mod capabilities;
mod client;
mod config;
mod connection;
#[doc(hidden)]
pub mod fuzzing;
mod group_list;
mod names;
mod provision;
mod routing;
mod rules;
mod settings;
mod signer;
mod sink;
mod source;
mod wire;

pub use pumphouse_broker_common::keys::Tls;
pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};

pub use crate::access_keys::AccessKeys;
pub use crate::broker::RocketmqBroker;
pub use crate::capabilities::capabilities;
pub use crate::client::{Rocketmq, RocketmqError};
pub use crate::config::RocketmqSection;
pub use crate::settings::{
    Access, DEAD_LETTER_GROUP, Kind, RocketmqSettings, SinkSpec, SourceSpec, Start,
};
pub use crate::wire::incoming::broker_count;
