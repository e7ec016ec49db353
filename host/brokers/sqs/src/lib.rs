//! Amazon SQS queues and SNS topics, standard and FIFO. A host reads queues, and publishes to both.
//!
//! Start at [`Sqs`], the connection. It creates or checks a queue as [`Provision`] says, and then
//! opens it as a `Source` or a `Sink`. Nothing here retries: the caller, the message loop in
//! `host/pump`, does. [`Timeouts`] limit every call.
//!
//! A host uses it through [`SqsBroker`]:
//!
//! ```
//! use pumphouse_sqs::SqsBroker;
//! use pumphouse_broker_common::Brokers;
//!
//! let brokers = Brokers::new().with(SqsBroker::default());
//! assert_eq!(brokers.keys(), ["sqs"]);
//! ```
//!
//! - The delivery count is `ApproximateReceiveCount` minus one. It can be too high, because SQS
//!   also counts a receive whose response was lost (C-3).
//! - A release is a `ChangeMessageVisibility` request. SQS allows a message to stay invisible for
//!   12 hours after its receive.
//! - A dead letter has its metadata in one attribute, `pumphouse`.
//!
//! [`StsClient`] assumes the handlers' roles. It is here because it shares the SDK and its setup.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and destinations.
//! 2. `source`, `settle`, `sink`, `send`, `topic` and `provision` make the requests.
//! 3. `client` connects, `calls` classifies errors, and `wire` converts messages.
//! 4. `settings` has the plain data.

mod broker;
mod calls;
mod client;
mod config;
mod connection;
mod credentials;
#[doc(hidden)]
pub mod fuzzing;
mod http;
mod name;
mod provision;
mod send;
mod settings;
mod settle;
mod sink;
mod source;
mod sts;
mod topic;
mod wire;

pub use aws_sdk_sqs::config::Credentials;
pub use pumphouse_broker_common::attributes::{ENCODING, PACKED};
pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};

pub use crate::broker::SqsBroker;
pub use crate::client::Sqs;
pub use crate::settings::{
    Envelope, NativeRedrive, QueueProperties, SinkSpec, SourceSpec, SqsError, SqsSettings,
};
pub use crate::source::CAPABILITIES;
pub use crate::sts::StsClient;
pub use crate::wire::aws_cli::{AwsCliMessage, decode_sns_record};
pub use crate::wire::incoming::broker_count;
