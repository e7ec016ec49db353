//! Publishes messages. Needs `grants.publish.NAME = { sqs.queue = "QUEUE" }`, or another broker.
//!
//! ```
//! use pumphouse_sdk::{Failure, Message, Outcome, OutgoingMessage, publish, publisher};
//!
//! fn handle(message: Message) -> Result<Outcome, Failure> {
//!     publish("audit", "an order arrived")?;
//!     publish("shipping", OutgoingMessage::new(message.body).header("priority", "high"))?;
//!     Ok(Outcome::ack())
//! }
//!
//! // In tests, the messages are collected.
//! assert_eq!(handle(Message::test("order 7")), Ok(Outcome::ack()));
//! assert_eq!(publisher::take_for_test("shipping")[0].body, b"order 7");
//! assert_eq!(publisher::take_for_test("audit"), ["an order arrived".into()]);
//! assert_eq!(publisher::take_for_test("audit"), []);
//! ```

use std::time::Duration;

use crate::{Failure, Message};

/// Publishes a message, which is sent only if the handler acknowledges. Pass a body, or an
/// [`OutgoingMessage`].
///
/// A message may be sent more than once, but always with the same header `idempotency-key`.
///
/// # Errors
///
/// Fails if the configuration doesn't grant the destination, the destination would refuse the
/// message, or the call has published too much. The other messages aren't affected.
#[track_caller]
pub fn publish(destination: &str, message: impl Into<OutgoingMessage>) -> Result<(), Failure> {
    Ok(imp::publish(destination, message.into())?)
}

/// A message for [`publish`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[must_use]
pub struct OutgoingMessage {
    /// The whole body.
    pub body: Vec<u8>,
    /// Pairs of name and value. Pumphouse removes headers with the names that it uses for its own
    /// metadata.
    pub headers: Vec<(String, String)>,
    /// The body's media type.
    pub content_type: Option<String>,
    /// The ordering key. Without one, the message gets the key of the message that is being
    /// handled.
    pub ordering_key: Option<String>,
    /// How long the broker waits before it delivers the message.
    pub delay: Option<Duration>,
    /// The position in the batch of the message that has caused this one.
    cause: Option<u32>,
}

impl OutgoingMessage {
    /// Creates a message with this body.
    pub fn new(body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), ..Self::default() }
    }

    /// Creates a message with a JSON body and its content type.
    ///
    /// # Errors
    ///
    /// Fails if the value can't be written as JSON.
    #[cfg(feature = "json")]
    #[track_caller]
    pub fn json(value: &impl serde::Serialize) -> Result<Self, Failure> {
        Ok(Self::new(serde_json::to_vec(value)?).content_type("application/json"))
    }

    /// Names the received message that has caused this one. In a batch, that is required. This
    /// message is sent only if its cause is acknowledged.
    pub fn caused_by(self, message: &Message) -> Self {
        Self { cause: Some(message.position), ..self }
    }

    /// Adds a header.
    pub fn header(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }

    /// Sets the body's media type.
    pub fn content_type(self, content_type: impl Into<String>) -> Self {
        Self { content_type: Some(content_type.into()), ..self }
    }

    /// Keeps the message in order with others of the same key, if the destination supports it.
    pub fn ordering_key(self, key: impl Into<String>) -> Self {
        Self { ordering_key: Some(key.into()), ..self }
    }

    /// Delivers the message only after this time. Not every destination can do that.
    pub fn delay(self, delay: Duration) -> Self {
        Self { delay: Some(delay), ..self }
    }
}

impl<Body: Into<Vec<u8>>> From<Body> for OutgoingMessage {
    fn from(body: Body) -> Self {
        Self::new(body)
    }
}

#[cfg(target_family = "wasm")]
mod imp {
    use super::OutgoingMessage;
    use crate::wit::batch::bindings::pumphouse::batch::batch_publisher;
    use crate::wit::bindings::pumphouse::handler::publisher;
    use crate::wit::millis;

    pub(super) fn publish(destination: &str, message: OutgoingMessage) -> Result<(), String> {
        let OutgoingMessage { body, headers, content_type, ordering_key, delay, cause } = message;
        let delay = delay.map(millis);
        let message =
            publisher::OutgoingMessage { body, headers, content_type, ordering_key, delay };
        match cause {
            Some(cause) => batch_publisher::publish(cause, destination, &message),
            None => publisher::publish(destination, &message),
        }
    }
}

#[cfg(not(target_family = "wasm"))]
pub use imp::take_for_test;

#[cfg(not(target_family = "wasm"))]
mod imp {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use super::OutgoingMessage;

    thread_local! {
        static PUBLISHED: RefCell<BTreeMap<String, Vec<OutgoingMessage>>> = RefCell::default();
    }

    /// Removes and returns the messages that the current test has published to this destination.
    pub fn take_for_test(destination: &str) -> Vec<OutgoingMessage> {
        PUBLISHED.with_borrow_mut(|published| published.remove(destination)).unwrap_or_default()
    }

    pub(super) fn publish(destination: &str, message: OutgoingMessage) -> Result<(), String> {
        // Forget the cause, so that a test can compare this with a message that it has built.
        let message = OutgoingMessage { cause: None, ..message };
        PUBLISHED.with_borrow_mut(|all| all.entry(destination.into()).or_default().push(message));
        Ok(())
    }
}
