//! Amazon SQS queues, standard and FIFO, filled directly or through an SNS topic.
//!
//! Start at [`Sqs`], the connection. It creates or checks a queue as [`Provision`] says, and then
//! opens it as a [`Source`] or a [`Sink`]. Nothing here retries: the caller, the message loop in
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
//! - A release is `ChangeMessageVisibility`. SQS allows a message to stay invisible for 12 hours
//!   after its receive.
//! - A dead letter has its metadata in one attribute,
//!   `pumphouse`.
//!
//! [`StsClient`] assumes the handlers' roles. It is here because it shares the SDK and its setup.

mod broker;
mod calls;
mod client;
mod config;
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
mod wire;

use std::sync::Arc;

pub use pumphouse_broker_common::attributes::{ENCODING, PACKED};
pub use pumphouse_broker_common::{Provision, ProvisionError, Timeouts};
use pumphouse_contract::ports::{Sink, Source};

pub use crate::broker::SqsBroker;
pub use crate::client::{Sqs, SqsError};
pub use crate::settings::{
    Envelope, NativeRedrive, QueueProperties, SinkSpec, SourceSpec, SqsSettings, StaticCredentials,
};
use crate::sink::SqsSink;
pub use crate::source::CAPABILITIES;
use crate::source::SqsSource;
pub use crate::sts::StsClient;
pub use crate::wire::aws_cli::AwsCliMessage;
pub use crate::wire::incoming::broker_count;

impl Sqs {
    /// Creates or checks a queue as its specification says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS
    /// or SNS is unavailable.
    pub async fn source(&self, spec: SourceSpec) -> Result<Arc<dyn Source>, ProvisionError> {
        self.source_with_properties(spec).await.map(|(source, _)| source)
    }

    /// Like [`source`](Self::source), but also returns the queue's
    /// [`properties`](Self::properties), without another request. They are empty with
    /// `Provision::Assume`, which doesn't read the queue's attributes.
    ///
    /// # Errors
    /// The same as [`source`](Self::source).
    pub async fn source_with_properties(
        &self,
        spec: SourceSpec,
    ) -> Result<(Arc<dyn Source>, QueueProperties), ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let (url, properties) = provision::source(&sqs, &spec).await?;
        Ok((Arc::new(SqsSource::new(&sqs, &spec, url, &properties)), properties))
    }

    /// Creates or checks a queue as its specification says, and opens it for publishing. Under
    /// `Assume` it may be missing: each publish looks for it until it exists.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if SQS
    /// is unavailable.
    pub async fn sink(&self, spec: SinkSpec) -> Result<Arc<dyn Sink>, ProvisionError> {
        let sqs = self.for_resource(&spec.queue);
        let (url, max_message_bytes) = provision::sink(&sqs, &spec).await?;
        Ok(Arc::new(SqsSink::new(&sqs, spec.queue, url, max_message_bytes)))
    }

    /// Whether SQS's own policy moves the messages of a queue to `dead_letter`. False if the policy
    /// can't be read.
    pub async fn moves_messages(&self, spec: &SourceSpec, dead_letter: &str) -> bool {
        let target = self.properties(spec).await.ok().and_then(|it| it.native_dead_letter);
        target.is_some_and(|arn| name::short_name(&arn) == name::short_name(dead_letter))
    }

    /// Reads the queue's redrive policy and retention.
    ///
    /// # Errors
    /// The queue doesn't exist, or can't be read.
    pub async fn properties(&self, spec: &SourceSpec) -> Result<QueueProperties, ProvisionError> {
        provision::properties(&self.for_resource(&spec.queue), &spec.queue).await
    }
}
