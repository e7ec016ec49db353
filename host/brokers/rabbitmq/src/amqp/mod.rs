//! The part of AMQP 1.0 that we need for RabbitMQ. ADR 86 says why we use no library.
//!
//! A [`Session`] is one connection with one AMQP session. A session has a link for sending, a link
//! for receiving, or both. Any error ends the links, the session and the connection. RabbitMQ then
//! requeues all unsettled messages.
//!
//! - A *link* carries messages in one direction, to or from one address.
//! - A link's *credit* says how many more messages its sender may send. The receiver grants it in a
//!   *flow* frame.
//! - A *drain* takes unused credit back: RabbitMQ sends the messages that it has, and then confirms
//!   that no more are in flight.
//! - The session's *window* says how many more transfer frames a sender may send.
//! - Received messages wait in our *inbox* until a receive takes them.
//!
//! Start at `session.rs`. `sender.rs` and `receiver.rs` have the state of the links, `handshake.rs`
//! opens the connection, and the other files convert bytes.

mod decode;
mod encode;
mod frame;
mod handshake;
mod receiver;
mod sender;
mod session;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use pumphouse_broker_common::CallError;

pub(crate) use self::decode::{Data, Value};
pub(crate) use self::encode::Field;
pub(crate) use self::handshake::{Login, Node, Stream, Transport, io_error};
pub(crate) use self::receiver::{DeliveryState, Transfer};
pub(crate) use self::session::{Links, Session, Tasks};

/// A failed call to RabbitMQ. The error has an HTTP-like status if a management request has failed,
/// or if RabbitMQ's session has crashed.
pub(crate) type Error = CallError<u16>;

/// The status that we give to the error when a session has crashed inside RabbitMQ.
pub(crate) const INTERNAL_ERROR: u16 = 500;

/// The error text for a session that is blocked. See [`Session::is_blocked`].
pub(crate) const ALARM: &str =
    "the server accepts no messages, check it for a memory or disk alarm";

/// The descriptors of a message's sections. A descriptor is a number in front of an encoded value
/// that says what the value means.
pub(crate) mod section {
    pub(crate) const HEADER: u64 = 0x70;
    pub(crate) const DELIVERY_ANNOTATIONS: u64 = 0x71;
    pub(crate) const ANNOTATIONS: u64 = 0x72;
    pub(crate) const PROPERTIES: u64 = 0x73;
    pub(crate) const APPLICATION_PROPERTIES: u64 = 0x74;
    pub(crate) const DATA: u64 = 0x75;
    pub(crate) const VALUE: u64 = 0x77;
    pub(crate) const FOOTER: u64 = 0x78;
}

/// Escapes a name for use in an address.
pub(crate) fn escape(name: &str) -> String {
    const RESERVED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(name, RESERVED).to_string()
}

pub(crate) fn queue_address(queue: &str) -> String {
    format!("/queues/{}", escape(queue))
}
