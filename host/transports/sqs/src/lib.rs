//! Amazon SQS queues, standard and FIFO, filled directly or through an SNS topic.
//!
//! Start at [`Sqs`], the connection. It creates the [`Source`](pumphouse_contract::ports::Source) of a queue and the
//! [`Sink`](pumphouse_contract::ports::Sink) of a destination, and first creates or checks the queues as
//! [`Provision`] says. Nothing here retries: the pump does. [`Timeouts`] limit every call.
//!
//! - The delivery count is `ApproximateReceiveCount`. It can be too high, because SQS also counts a receive whose
//!   response was lost (C-3).
//! - A release is `ChangeMessageVisibility`. SQS allows a message to stay invisible for 12 hours after its receive.
//! - A rejected copy carries its metadata in one attribute, [`PACKED`].

mod attributes;
mod body;
mod calls;
mod client;
mod envelope;
mod error;
#[doc(hidden)]
pub mod fuzzing;
mod incoming;
mod labels;
mod name;
mod outgoing;
mod packed;
mod provision;
mod receipt;
mod settings;
mod settle;
mod sink;
mod source;
mod spec;
mod trace;

pub use pumphouse_transport::{Provision, ProvisionError, Timeouts};

pub use client::Sqs;
pub use error::SqsError;
pub use incoming::counted;
pub use name::queue_name;
pub use settings::{SqsSettings, StaticCredentials};
pub use source::CAPABILITIES;
pub use spec::{Envelope, NativeRedrive, QueueFacts, SinkSpec, SourceSpec};

/// The attribute that contains a rejected copy's metadata as JSON.
pub const PACKED: &str = "pumphouse";

/// The attribute that says how the body is encoded: `base64`, or `empty` if it has no bytes.
pub const ENCODING: &str = "pumphouse-encoding";

/// The header that keeps custom attribute types (`String.uuid`) as a JSON object of names and types. It is never sent
/// as an attribute.
pub const TYPES: &str = "pumphouse-types";

/// The attribute that contains the body's media type.
pub const CONTENT_TYPE: &str = "content-type";
