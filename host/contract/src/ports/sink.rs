//! The trait that each broker implements to publish messages: dead letters, and those that handlers
//! send.

use std::time::Duration;

use crate::future::BoxFuture;
use crate::{Outgoing, TextError, text_error};

/// Why a publish failed. The fields are the destination and the broker's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PublishError {
    /// The broker can't be reached, or didn't confirm in time. The message may have been published.
    #[error("destination {0} is unavailable: {1}")]
    Unavailable(String, String),
    /// The destination doesn't exist.
    #[error("destination {0} does not exist: {1}")]
    Missing(String, String),
    /// The broker refused the message.
    #[error("destination {0} refused the message: {1}")]
    Refused(String, String),
    /// The destination has no room for the message now. It wasn't published.
    #[error("destination {0} is full: {1}; try again later")]
    Full(String, String),
    /// The broker refused a dead letter. It may accept the dead letter with less metadata.
    #[error("destination {0} refused the dead letter: {1}")]
    CopyRefused(String, String),
}

/// How many messages are in a destination. Fields are `None` if the broker doesn't report them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Depth {
    /// Messages that are waiting, in progress or delayed.
    pub messages: Option<u64>,
    /// Those of them that nobody has received, and that aren't delayed.
    pub available: Option<u64>,
    /// The age of the oldest message.
    pub oldest_age: Option<Duration>,
}

/// Which types of values a destination's headers can have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeaderTypes {
    /// Only text.
    Text,
    /// Text and bytes.
    Bytes,
    /// Text, bytes, numbers, and the custom types in [`TYPES_HEADER`](crate::lambda::TYPES_HEADER).
    Named,
}

/// Publishes to one destination.
pub trait Sink: Send + Sync {
    /// The destination as configured, for logs and errors.
    fn name(&self) -> &str;

    /// OpenTelemetry's `messaging.system`.
    fn system(&self) -> &'static str {
        "_OTHER"
    }

    /// The types that a handler's headers keep.
    fn header_types(&self) -> HeaderTypes {
        HeaderTypes::Text
    }

    /// Publishes a message, waits for the broker's confirmation and returns the broker's message
    /// id. Never retries. It may create a missing destination only with `provision = "create"`. If
    /// the future is dropped, the message may have been published.
    ///
    /// # Errors
    /// The message wasn't published, or the host can't know whether it was.
    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>>;

    /// Checks a handler's message locally, without asking the broker. The message is sent only
    /// after the call, so this is the handler's only chance to learn that the broker would refuse
    /// it. By default, it checks the body's size and allows no delay.
    ///
    /// # Errors
    /// Why the broker would refuse the message, for the handler's author.
    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        if message.delay.is_some() {
            return Err("the destination can't delay messages".into());
        }
        match self.max_message_bytes() {
            Some(max) if message.body.len() > max => Err(text_error!(
                "the body has {} bytes, but the limit is {max}",
                message.body.len()
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns how many messages are in the destination (S-7). The default says that the number is
    /// unknown. For example, Pub/Sub's API doesn't report it, and RocketMQ counts messages only for
    /// a consumer group, not for a topic.
    ///
    /// # Errors
    /// The broker didn't answer.
    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(std::future::ready(Ok(Depth::default())))
    }

    /// The size of the largest message that the destination accepts, if it's known.
    fn max_message_bytes(&self) -> Option<usize> {
        None
    }
}

/// Publishes a dead letter. If the destination refuses it, tries again with less metadata. Returns
/// the dead letter as it was finally published.
///
/// # Errors
/// The error of the last attempt.
pub async fn publish_copy(sink: &dyn Sink, mut copy: Outgoing) -> Result<Outgoing, PublishError> {
    loop {
        match sink.publish(copy.clone()).await {
            Ok(_) => return Ok(copy),
            Err(PublishError::CopyRefused(..)) if copy.reduce_metadata() => {}
            Err(error) => return Err(error),
        }
    }
}
