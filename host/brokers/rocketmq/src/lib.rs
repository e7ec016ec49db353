//! Reads and writes normal and FIFO topics of Apache RocketMQ 5, with its POP protocol.
//!
//! [`Rocketmq`] is the connection. It creates the [`Source`] for a topic and a consumer group, and
//! the [`Sink`] for a topic. [`Provision`] says whether it creates or checks them first. The pump
//! retries settlements and publishes, this crate doesn't. [`Timeouts`] limit all calls.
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
//! - The delivery count is the broker's number of redeliveries plus one.
//! - A lease is the pop's invisible time. It's never extended, because RocketMQ counts an extension
//!   as a delivery.
//! - A deferral changes the invisible time.

// Checking that the deeply nested types of the client are `Send` exceeds the default limit.
#![recursion_limit = "256"]

mod access_keys;
mod broker;
mod calls;
mod capabilities;
mod client;
mod config;
#[doc(hidden)]
pub mod fuzzing;
mod names;
mod provision;
mod routing;
mod rules;
mod settings;
mod signer;
mod sink;
mod source;
mod wire;

use std::sync::Arc;

pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};
use pumphouse_contract::ports::{Sink, Source};

pub use crate::access_keys::AccessKeys;
pub use crate::broker::RocketmqBroker;
pub use crate::capabilities::capabilities;
pub use crate::client::{Rocketmq, RocketmqError};
pub use crate::config::RocketmqSection;
pub use crate::settings::{
    Access, DEAD_LETTER_GROUP, GroupProperties, Kind, RocketmqSettings, SinkSpec, SourceSpec,
    Start, Tls,
};
use crate::sink::TopicSink;
use crate::source::PopSource;
pub use crate::wire::incoming::broker_count;

impl Rocketmq {
    /// Provisions a topic and a consumer group according to `spec`, and returns the source that
    /// reads them.
    ///
    /// # Errors
    /// The topic or the group is missing or differs from `spec`. [`ProvisionError::is_retryable`]
    /// if RocketMQ is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        provision::source(self, &spec).await?;
        Ok(Arc::new(PopSource::new(self, &spec)))
    }

    /// Repeats the checks of [`source`](Self::source). Changes nothing and logs nothing.
    ///
    /// # Errors
    /// The same as [`source`](Self::source).
    pub async fn validate_source(&self, spec: SourceSpec) -> Result<(), ProvisionError> {
        provision::validate_source(self, &SourceSpec { provision: Provision::Validate, ..spec })
            .await
    }

    /// Provisions a topic according to `spec`, and returns the sink that publishes to it. With
    /// `Assume`, the topic may be missing.
    ///
    /// # Errors
    /// The topic is missing or differs from `spec`. [`ProvisionError::is_retryable`] if RocketMQ is
    /// unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        provision::sink(self, &spec).await?;
        Ok(Arc::new(TopicSink::new(self, &spec)))
    }

    /// The number of messages that wait in a consumer group's `%RETRY%` or `%DLQ%` topic. 0 if it
    /// doesn't exist.
    ///
    /// # Errors
    /// The brokers can't be asked.
    pub async fn backlog(&self, topic: &str) -> Result<u64, ProvisionError> {
        provision::backlog(self, topic).await
    }

    /// Reads the topic's kind and the group's retry limit.
    ///
    /// # Errors
    /// The topic is missing, or the brokers can't be asked.
    pub async fn properties(&self, spec: &SourceSpec) -> Result<GroupProperties, ProvisionError> {
        provision::properties(self, spec).await
    }

    /// Finds another consumer group that reads the source's topic, or has read it.
    ///
    /// # Errors
    /// The topic doesn't exist, or a broker doesn't list its groups.
    pub async fn other_reader(&self, spec: &SourceSpec) -> Result<Option<String>, ProvisionError> {
        provision::other_group(self, spec).await
    }
}
