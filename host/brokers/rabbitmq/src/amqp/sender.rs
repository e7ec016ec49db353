//! The state of the AMQP link that sends messages to RabbitMQ.
//!
//! Messages wait here until both the link's credit and the session's window allow them.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use pumphouse_broker_common::ErrorKind;
use tokio::sync::oneshot;

use super::Field::{Binary, Bool, Uint};
use super::frame::{self, ACCEPTED, Output, RELEASED, TRANSFER, is_before};
use super::{Error, Value};

/// The number that identifies the sending link in frames. RabbitMQ uses the number that we chose in
/// its own frames too, so we need no table to translate handles.
pub(super) const HANDLE: u32 = 0;
/// Room for a frame's header and its performative.
const TRANSFER_OVERHEAD: usize = 64;

/// Passes RabbitMQ's answer to the caller that has published a message.
pub(super) type Confirmation = oneshot::Sender<Result<(), Error>>;

struct Unsent {
    /// What is left to send.
    payload: Bytes,
    is_started: bool,
    /// `None` for a message that RabbitMQ shouldn't confirm, such as a management request.
    confirmation: Option<Confirmation>,
}

#[derive(Default)]
pub(super) struct Sender {
    pub(super) max_frame_bytes: usize,
    /// RabbitMQ ends the session if it gets a larger message.
    pub(super) max_message_bytes: Option<usize>,
    /// The number of messages sent, which is also the id of the next one.
    delivery_count: u32,
    /// The `delivery_count` at which our credit for sending is used up.
    pub(super) credit_end: u32,
    unsent: VecDeque<Unsent>,
    pub(super) unconfirmed: HashMap<u32, Confirmation>,
}

impl Sender {
    pub(super) fn push(&mut self, payload: Bytes, confirmation: Option<Confirmation>) {
        self.unsent.push_back(Unsent { payload, is_started: false, confirmation });
    }

    /// Sends as much as the link's credit and the session's window allow.
    pub(super) fn send(&mut self, output: &mut Output) {
        // Drop the messages whose callers have given up. Otherwise, they would pile up while
        // RabbitMQ is short of memory or disk space, and accepts nothing.
        self.unsent.retain(|unsent| !unsent.is_abandoned());

        loop {
            let id = self.delivery_count;
            let may_send = output.may_transfer() && is_before(id, self.credit_end);
            if !may_send {
                return;
            }
            let Some(next) = self.unsent.front_mut() else { return };

            let length = next.payload.len().min(self.max_frame_bytes - TRANSFER_OVERHEAD);
            let part = next.payload.split_to(length);
            let (is_settled, has_more) = (next.confirmation.is_none(), !next.payload.is_empty());
            let tag = id.to_be_bytes();
            let fields =
                [Uint(HANDLE), Uint(id), Binary(&tag), Uint(0), Bool(is_settled), Bool(has_more)];
            frame::write(&mut output.bytes, TRANSFER, &fields, &part);
            output.next_outgoing_id = output.next_outgoing_id.wrapping_add(1);
            next.is_started = true;

            if let Some(sent) = self.unsent.pop_front_if(|_| !has_more) {
                self.unconfirmed.extend(sent.confirmation.map(|confirmation| (id, confirmation)));
                self.delivery_count = id.wrapping_add(1);
            }
        }
    }

    /// Passes RabbitMQ's answer to the callers that published the messages with the ids from
    /// `first` to `last`.
    pub(super) fn confirm(&mut self, first: u32, last: u32, outcome: Value<'_>) {
        let result = match outcome.descriptor {
            Some(ACCEPTED) => Ok(()),
            Some(RELEASED) => Err(Error::new(
                ErrorKind::Missing,
                "no queue got the message; check the exchange's bindings",
            )),
            _ => Err(Error::new(ErrorKind::Throttled, "a queue is at its limit, or is down")),
        };

        let is_meant = |id: &u32| id.wrapping_sub(first) <= last.wrapping_sub(first);
        for (_, confirmation) in self.unconfirmed.extract_if(|id, _| is_meant(id)) {
            let _ = confirmation.send(result.clone());
        }
    }
}

impl Unsent {
    /// Whether the caller has given up, and we can drop the message. A message that is partly sent
    /// never counts as abandoned, because RabbitMQ waits for the rest of it.
    fn is_abandoned(&self) -> bool {
        !self.is_started && self.confirmation.as_ref().is_some_and(Confirmation::is_closed)
    }
}
