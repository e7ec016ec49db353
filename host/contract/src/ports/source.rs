//! The trait that each broker implements to deliver messages. Its user is a pump.

use std::sync::Arc;
use std::time::Duration;

use crate::capabilities::Capabilities;
use crate::event_source::EventSource;
use crate::future::BoxFuture;
use crate::{Delivery, Message, Receipt, TextError};

/// The arguments of [`Source::receive`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReceiveRequest {
    /// The maximum number of messages: from 1 to [`Capabilities::receive_batch`].
    pub max: usize,
    /// How long to wait for the first message. Zero returns immediately.
    pub wait: Duration,
    /// How long the broker must not deliver the messages to anyone else.
    pub lease: Duration,
}

/// What to do with a delivery at its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Remove the message, because it is handled or rejected. Most brokers call this an ack.
    Remove,
    /// Deliver the message again after this delay. Sources round up to what their broker
    /// supports.
    Release(Duration),
}

impl Action {
    /// The name in metrics and logs.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Remove => "ack",
            Self::Release(_) => "release",
        }
    }
}

/// An action for one delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settlement {
    /// Identifies the delivery.
    pub receipt: Receipt,
    /// What to do with it.
    pub action: Action,
}

/// Why a settlement failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettleFailure {
    /// Another attempt may succeed.
    Retry,
    /// The lease has ended. The broker may already have delivered the message to someone else.
    Gone,
    /// The broker refuses the request. Another attempt would fail, too.
    Refused,
}

/// A settlement that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettleError {
    /// The settlement, returned for another attempt.
    pub settlement: Settlement,
    /// Whether another attempt may succeed.
    pub failure: SettleFailure,
    /// The broker's message.
    pub text: String,
}

/// Why a receive failed. The fields are the source and the broker's message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReceiveError {
    /// The broker can't be reached, or doesn't answer in time.
    #[error("broker of {0} is unavailable: {1}")]
    Unavailable(String, String),
    /// The source doesn't exist.
    #[error("source {0} does not exist: {1}")]
    Missing(String, String),
    /// The host has no permission to read the source.
    #[error("reading {0} is denied: {1}")]
    Denied(String, String),
    /// Any other error.
    #[error("receiving from {0} failed: {1}")]
    Other(String, String),
}

impl ReceiveError {
    /// The kind of error, as a metric label.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self {
            Self::Unavailable(..) => "unavailable",
            Self::Missing(..) => "missing",
            Self::Denied(..) => "denied",
            Self::Other(..) => "other",
        }
    }
}

/// Where a pump's messages come from.
///
/// A source never retries; the pump does. Its methods may be called concurrently.
pub trait Source: Send + Sync {
    /// What this source can do.
    fn capabilities(&self) -> &Capabilities;

    /// The topic that the source is subscribed to, if it's known. Dead letters name it (C-11).
    fn topic(&self) -> Option<&str> {
        None
    }

    /// Describes the source to handlers that were written for AWS Lambda or Cloud Run functions.
    /// Only SQS and Pub/Sub implement this.
    fn event_source(&self) -> Option<Arc<EventSource>> {
        None
    }

    /// Receives up to `request.max` messages. Returns an empty list if none arrives. Takes no
    /// longer than `request.wait` and one request to the broker.
    ///
    /// Not cancel-safe: if the call is dropped, messages may stay leased until their leases end.
    ///
    /// # Errors
    /// The broker's error. No message was received.
    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>>;

    /// Settles up to [`Capabilities::settle_batch`] deliveries, with one request for each kind of
    /// action. Returns one result for each delivery, in the same order. If a request fails, so does
    /// each of its deliveries.
    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>>;

    /// Whether the broker can route rejected messages itself, as RabbitMQ does with a dead-letter
    /// exchange (C-12).
    fn routes_rejections(&self) -> bool {
        false
    }

    /// Tells the source to report a later [`Action::Remove`] of this delivery to the broker as a
    /// rejection, not as an ack. The host calls it for a rejected message that has no destination.
    /// A source that implements it must also return true from [`Source::routes_rejections`].
    fn mark_rejected(&self, _receipt: &Receipt) {}

    /// Whether a delivery can be released without raising its count. Such a release doesn't bring
    /// the message closer to `max_deliveries`. So the host then releases its messages during a long
    /// outage of their handler's database, in case another host can still reach that database.
    fn can_undo_count(&self) -> bool {
        false
    }

    /// Keeps this delivery from raising the message's count. The host releases the delivery
    /// afterwards, and may call this method more than once for it. A source that implements it must
    /// also return true from [`Source::can_undo_count`].
    fn undo_count(&self, _receipt: &Receipt) {}

    /// Extends the lease of a delivery, so that it ends `lease` from now. Doesn't raise the
    /// delivery count. Only called if [`Capabilities::extends_lease`] is true.
    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>>;

    /// Waits until this delivery becomes invalid before the end of its lease, for example because
    /// the connection that it came from has closed. The host then stops working on the message. By
    /// default, that never happens.
    ///
    /// The future must be ready immediately if the delivery is already lost. It must be cheap and
    /// cancel-safe, because the host asks several times for each message.
    fn wait_until_lost<'a>(&'a self, _receipt: &'a Receipt) -> BoxFuture<'a, ()> {
        Box::pin(std::future::pending())
    }

    /// Decodes a rejected message again, with this source's current settings, before the message is
    /// redriven. `None` if no setting affects how this source decodes messages.
    fn decode_again(&self, _message: &Message) -> Option<Result<Message, TextError>> {
        None
    }

    /// Makes the receives in progress return early, to speed up a shutdown. If a source can't end a
    /// receive without leaving messages leased, it does nothing here.
    fn interrupt(&self) {}

    /// Like [`Source::interrupt`], but temporary: `true` begins a pause, and `false` ends it. A
    /// source that buffers messages releases them, so that other hosts get them.
    fn set_paused(&self, _is_paused: bool) {}

    /// Tells the source before a receive how many messages the pump may have in progress, if the pump
    /// finds that number itself. A source whose broker pushes messages asks for about as many.
    fn set_concurrency(&self, _messages: usize) {}

    /// The number of messages that the broker has pushed and no receive has returned yet. The
    /// source extends their leases.
    fn buffered(&self) -> usize {
        0
    }

    /// The number of messages so far that were delivered again while their previous delivery was
    /// being handled.
    fn duplicates(&self) -> u64 {
        0
    }

    /// The number of messages so far that the broker deleted before they were settled, as far as
    /// the source knows.
    fn lost(&self) -> u64 {
        0
    }

    /// Why some messages can't be delivered, although receives succeed. It makes the subscription
    /// unhealthy. Must not block.
    fn problem(&self) -> Option<String> {
        None
    }

    /// Something that needs an operator's attention but keeps no message from being handled now,
    /// such as a recent loss. Must not block.
    fn notice(&self) -> Option<String> {
        None
    }

    /// Closes the source's own connections, if it has any. Deliveries that aren't settled are
    /// delivered again when their leases end.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}
