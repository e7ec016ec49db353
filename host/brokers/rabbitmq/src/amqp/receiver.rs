//! The link that receives messages.
//!
//! We grant only as much credit as the waiting receives ask for, so the host gets only messages
//! that it has room to handle now (C-18).
//!
//! If a receive leaves credit unused, we keep that credit for the next receive, because a quorum
//! queue writes each change of credit to its disks.
//!
//! Credit limits the number of messages, but not their size. The session's window limits the bytes,
//! because it counts frames. While the inbox is full, we don't renew the window, so RabbitMQ holds
//! back the other messages that it has assigned to us.

use std::collections::VecDeque;
use std::mem;

use bytes::Bytes;
use pumphouse_contract::message_memory::MAX_RECEIVE_BYTES;

use super::Field;
use super::Field::{Bool, Described, List, Map, Null, Symbol, Text, Uint};
use super::frame::{
    ACCEPTED, DISPOSITION, FLOW, INCOMING_WINDOW, MODIFIED, OUTGOING_WINDOW, Output, REJECTED,
};

/// The number that identifies the receiving link in frames.
pub(super) const HANDLE: u32 = 1;
/// The most credit that we grant at a time. RabbitMQ passes a larger amount to the queue in several
/// steps, and meanwhile delays its answer to our flow frame.
const MAX_CREDIT: usize = 256;

/// A received message.
#[derive(Debug)]
pub(crate) struct Transfer {
    /// Identifies the delivery within its session.
    pub(crate) id: u32,
    pub(crate) payload: Bytes,
    /// Whether we put the message into the inbox ourselves, to deliver it again without RabbitMQ.
    /// See [`Session::redeliver`](super::Session::redeliver).
    pub(crate) is_local: bool,
}

/// How to settle a delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeliveryState {
    /// Remove the message.
    Accepted,
    /// Remove it, and send it to the queue's dead-letter exchange if there is one.
    Rejected,
    /// Requeue it without raising its count of failed deliveries. The return still counts towards
    /// the queue's delivery limit.
    Released,
    /// Requeue it and raise its count of failed deliveries. A quorum queue also adds these
    /// annotations to the message.
    Failed(Vec<(&'static str, String)>),
}

#[derive(Default)]
pub(super) struct Receiver {
    /// The messages that no receive has taken yet.
    pub(super) inbox: VecDeque<Transfer>,
    /// The id and the first parts of a message that spans several frames.
    partial: Option<(u32, Vec<u8>)>,
    /// The frames that have arrived since the window was renewed.
    used_window: u32,
    delivery_count: u32,
    pub(super) credit: usize,
    /// How many messages the waiting receives can take.
    pub(super) demand: usize,
    /// How many messages the next drain may bring in addition to `demand`. `None` if no caller has
    /// asked for another drain.
    drain_demand: Option<usize>,
    drains_sent: u64,
    pub(super) drains_done: u64,
    /// Whether RabbitMQ has yet to answer our last flow frame for this link. We send one at a time,
    /// because an answer doesn't say which flow frame it belongs to.
    pub(super) is_flow_in_flight: bool,
    dispositions_sent: u64,
    pub(super) dispositions_done: u64,
}

impl Receiver {
    /// Asks for a drain that may bring up to `demand` more messages. Returns the value that
    /// `drains_done` will have when this drain is complete.
    pub(super) fn request_drain(&mut self, demand: usize) -> u64 {
        *self.drain_demand.get_or_insert(0) += demand;
        self.drains_sent + 1
    }

    /// Whether the inbox holds so many bytes that we don't renew the window. RabbitMQ must then
    /// wait until a receive takes some messages.
    pub(super) fn is_full(&self) -> bool {
        let from_queue = || self.inbox.iter().filter(|transfer| !transfer.is_local);
        self.used_window >= INCOMING_WINDOW / 2
            && from_queue().map(|it| it.payload.len()).sum::<usize>() >= MAX_RECEIVE_BYTES
    }

    /// Renews the window if half of it is used, and the inbox has room.
    pub(super) fn renew_window(&mut self, output: &mut Output) {
        if self.used_window >= INCOMING_WINDOW / 2 && !self.is_full() {
            self.used_window = 0;
            output.write(FLOW, &self.session_fields(output));
        }
    }

    /// The fields about the session with which each flow frame starts.
    fn session_fields(&self, output: &Output) -> [Field<'static>; 4] {
        let window = INCOMING_WINDOW.saturating_sub(self.used_window);
        [output.next_incoming_id, window, output.next_outgoing_id, OUTGOING_WINDOW].map(Uint)
    }

    /// Sends a flow if the receives need more credit or a drain.
    pub(super) fn send_flow(&mut self, output: &mut Output) {
        let demand = self.demand + self.drain_demand.unwrap_or(0);
        let credit = demand.saturating_sub(self.inbox.len()).min(MAX_CREDIT);
        let is_drain = self.drain_demand.is_some();
        if self.is_flow_in_flight || (credit <= self.credit && !is_drain) {
            return;
        }

        let session = self.session_fields(output);
        let link = [Uint(HANDLE), Uint(self.delivery_count), Uint(credit as u32), Null];
        // We need an answer to each flow frame. RabbitMQ always answers a drain, but answers other
        // flow frames only if they set the `echo` flag.
        let flags = [Bool(is_drain), Bool(!is_drain)];
        output.write(FLOW, &[&session[..], &link, &flags].concat());

        self.credit = credit;
        self.drain_demand = None;
        self.drains_sent += u64::from(is_drain);
        self.is_flow_in_flight = true;
    }

    /// RabbitMQ has answered our flow with its own counters.
    pub(super) fn on_flow(&mut self, delivery_count: u32, credit: u32) {
        self.delivery_count = delivery_count;
        self.credit = credit as usize;
        self.drains_done = self.drains_sent;
        self.is_flow_in_flight = false;
    }

    /// Adds one frame of a message. AMQP requires the delivery's id only in the first frame, so
    /// `id` is ignored for the later frames.
    pub(super) fn on_transfer(&mut self, id: u32, has_more: bool, part: &[u8]) {
        self.used_window += 1;
        let (id, payload) = self.partial.get_or_insert((id, Vec::new()));
        payload.extend_from_slice(part);
        if !has_more {
            let payload = mem::take(payload).into();
            self.inbox.push_back(Transfer { id: *id, payload, is_local: false });
            self.partial = None;
            self.delivery_count = self.delivery_count.wrapping_add(1);
            self.credit = self.credit.saturating_sub(1);
        }
    }

    /// Writes the outcomes as *disposition* frames. Sort them by id first, so that neighbours can
    /// share a frame. Returns the value that `dispositions_done` will have when RabbitMQ has
    /// confirmed all of them.
    pub(super) fn settle(&mut self, outcomes: &[(u32, DeliveryState)], output: &mut Output) -> u64 {
        // Deliveries with consecutive ids and the same outcome share one frame. A quorum queue then
        // stores them with one write.
        for run in outcomes.chunk_by(|a, b| a.0.wrapping_add(1) == b.0 && a.1 == b.1) {
            let Some(((first, outcome), (last, _))) = run.first().zip(run.last()) else { continue };
            let mut write = |descriptor, fields: &[Field<'_>]| {
                // We send the outcome as unsettled. RabbitMQ then settles the delivery and tells us
                // so, which confirms that it has got the outcome.
                let (is_receiver, is_settled) = (Bool(true), Bool(false));
                let state = Described(descriptor, &List(fields));
                output.write(
                    DISPOSITION,
                    &[is_receiver, Uint(*first), Uint(*last), is_settled, state],
                );
            };

            match outcome {
                DeliveryState::Accepted => write(ACCEPTED, &[]),
                DeliveryState::Released => write(MODIFIED, &[Bool(false)]),
                DeliveryState::Rejected => write(REJECTED, &[]),
                DeliveryState::Failed(annotations) if annotations.is_empty() => {
                    write(MODIFIED, &[Bool(true)]);
                }
                DeliveryState::Failed(annotations) => {
                    let pairs = annotations.iter().map(|(key, value)| (Symbol(key), Text(value)));
                    write(MODIFIED, &[Bool(true), Bool(false), Map(&Vec::from_iter(pairs))]);
                }
            }
            self.dispositions_sent += 1;
        }
        self.dispositions_sent
    }
}
