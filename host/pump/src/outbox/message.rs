//! A message in an outbox.

use std::sync::Arc;

use pumphouse_contract::Outgoing;
use pumphouse_contract::activity::PublishedMessage;
use pumphouse_contract::copy::names::IDEMPOTENCY_KEY;

use super::headers::key_in;

/// The maximum size of all messages in one outbox.
pub(crate) const MAX_BYTES: usize = 10 << 20;

/// A handler's message, exactly as it will be published.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressedMessage {
    /// The destination's name in `grants.publish`.
    pub destination: Arc<str>,
    /// The message, with its `idempotency-key` header.
    pub message: Outgoing,
}

impl From<&AddressedMessage> for PublishedMessage {
    fn from(AddressedMessage { destination, message }: &AddressedMessage) -> Self {
        let key = key_in(&message.headers, IDEMPOTENCY_KEY);
        Self {
            destination: destination.clone(),
            idempotency_key: key.unwrap_or_default().into_owned(),
            body_bytes: message.body.len(),
        }
    }
}
