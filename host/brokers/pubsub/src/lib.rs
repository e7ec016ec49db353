//! Google Pub/Sub subscriptions and topics, with pulls and streams, ordered and unordered.
//!
//! Start at [`Pubsub`], the connection. It creates or checks a subscription or a topic as
//! [`Provision`] says, and then opens it as a `Source` or a `Sink`. Acks, releases and publishes
//! aren't retried here: the caller, the message loop in `host/pump`, does that. [`Timeouts`] limit
//! every call.
//!
//! A host uses it through [`PubsubBroker`]:
//!
//! ```
//! use pumphouse_pubsub::PubsubBroker;
//! use pumphouse_broker_common::Brokers;
//!
//! let brokers = Brokers::new().with(PubsubBroker::default());
//! assert_eq!(brokers.keys(), ["pubsub"]);
//! ```
//!
//! - The delivery count is `delivery_attempt`. Pub/Sub reports it only for subscriptions with a
//!   dead-letter policy, and it can be too high (C-3).
//! - A release is a `ModifyAckDeadline` request, with a delay of at most 600 seconds.
//! - A dead letter carries its metadata as attributes. `outgoing.rs` describes how it stores
//!   headers that can't be attributes.
//!
//! A stream buffers its messages in a `Backlog`, which has a `Lane` for each ordering key. Both
//! types are in the folder `stream`.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and destinations.
//!    `impersonation` gets the tokens of the handlers' service accounts.
//! 2. `pull`, `stream`, `probe`, `settle`, `sink` and `provision` make the requests.
//! 3. `client` connects, with `receivers`, `admin_clients` and `connector`. `calls` classifies
//!    errors, and `incoming` and `outgoing` convert messages.
//! 4. `settings` has the plain data.

mod admin_clients;
mod broker;
mod calls;
mod capabilities;
mod client;
mod config;
mod connection;
mod connector;
mod credentials;
#[doc(hidden)]
pub mod fuzzing;
mod impersonation;
mod incoming;
mod outgoing;
mod probe;
mod project;
mod provision;
mod pull;
mod receivers;
mod settings;
mod settle;
mod sink;
mod stream;

pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};

pub use crate::broker::PubsubBroker;
pub use crate::capabilities::capabilities;
pub use crate::client::Pubsub;
pub use crate::connector::PubsubError;
pub use crate::impersonation::IamClient;
pub use crate::incoming::broker_count;
pub use crate::settings::{
    Mode, NativeDeadLetter, PubsubSettings, SinkSpec, SourceSpec, SubscriptionProperties,
};
