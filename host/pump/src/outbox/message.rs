//! A message in an outbox.

use std::sync::Arc;

use pumphouse_contract::Outgoing;
use pumphouse_contract::activity::PublishedMessage;

/// The maximum size of all messages of one call.
pub(crate) const MAX_BYTES: usize = 10 << 20;

/// A handler's message, exactly as it will be published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressedMessage {
    /// The destination's name in `grants.publish`.
    pub destination: Arc<str>,
    /// The message, with its identity.
    pub message: Outgoing,
}

impl From<&AddressedMessage> for PublishedMessage {
    fn from(AddressedMessage { destination, message }: &AddressedMessage) -> Self {
        Self {
            destination: destination.clone(),
            idempotency_key: message.deduplication_id.clone().unwrap_or_default(),
            body_bytes: message.body.len(),
        }
    }
}
