//! Decodes the response to a pop, and builds a receipt for each message in it.

use bytes::{Buf, Bytes};
use pumphouse_contract::{BrokerCount, Delivery, Lease};
use rocketmq_protocol::protocol::body::message_codec::{
    DecodedMessageFrame as Frame, decode_message_frame,
};
pub(crate) use rocketmq_protocol::protocol::header::pop_message_response_header::PopMessageResponseHeader as Header;

use super::decompress::MAX_BODY_BYTES;
use crate::Kind;
use crate::settings::RETRY_PREFIX;
use crate::wire::incoming::{broker_count, to_delivery, undecodable_delivery};
use crate::wire::receipt::{Origin, Receipt, with_lease_end};

const POP_CK: &str = "POP_CK";
/// The byte positions of the queue's number and of the message's offset in an encoded message.
const QUEUE_POSITION: usize = 12;
const OFFSET_POSITION: usize = 20;

/// A broker's response to a pop, without its body.
pub(crate) struct PopResponse<'a> {
    pub(crate) header: Header,
    pub(crate) broker: &'a str,
    pub(crate) lease: Lease,
    pub(crate) kind: Kind,
}

impl PopResponse<'_> {
    /// Decodes the messages. Skips those for which no receipt can be built. Once the decompressed
    /// bodies add up to [`MAX_BODY_BYTES`], skips all the rest. Skipped messages are logged, and
    /// come back when their lease ends.
    pub(crate) fn deliveries(&self, mut body: Bytes) -> Vec<Delivery> {
        let (mut deliveries, mut skipped) = (Vec::new(), 0_usize);
        let mut decoded_bytes = 0;
        while decoded_bytes < MAX_BODY_BYTES
            && let Some(bytes) = next_frame(&mut body)
        {
            let frame = decode_message_frame(&mut bytes.clone());
            let delivery = match frame {
                Ok(frame) => self.decoded_delivery(frame),
                Err(_) => self.raw_delivery(bytes),
            };
            decoded_bytes += delivery.as_ref().map_or(0, |it| it.message.body.len());
            match delivery {
                Some(delivery) => deliveries.push(delivery),
                None => skipped += 1,
            }
        }
        if skipped > 0 || body.has_remaining() {
            let (broker, remaining) = (self.broker, body.remaining());
            tracing::warn!(
                broker,
                messages = skipped,
                bytes = remaining,
                "response unreadable or too large: its remaining messages come back later"
            );
        }
        deliveries
    }

    fn decoded_delivery(&self, frame: Frame) -> Option<Delivery> {
        let is_redelivery = frame.reconsume_times > 0 || frame.topic.starts_with(RETRY_PREFIX);
        let origin = self.find_origin(frame.queue_id, frame.queue_offset, is_redelivery);
        let receipt = match self.stored_receipt(&frame) {
            Some(stored) => stored,
            None => self.build_receipt(origin?, frame.queue_id, frame.queue_offset)?,
        };
        let is_fifo = self.kind == Kind::Fifo;
        let times = match origin {
            Some(origin) if is_fifo => self.fifo_count(origin, frame.queue_id, frame.queue_offset),
            _ => None,
        };
        let count = match times.map(|text| text.parse().map_err(|_| text)) {
            // This is our first delivery from a `%RETRY%` topic, where `reconsume_times` has the
            // attempts of an earlier push consumer. The counts that the broker reports for our
            // redeliveries won't include those attempts, so ignore them now too.
            None if is_fifo && frame.topic.starts_with(RETRY_PREFIX) => broker_count(0),
            None => broker_count(frame.reconsume_times),
            Some(Ok(times)) => broker_count(times),
            Some(Err(text)) => BrokerCount::Unreadable(text.to_owned()),
        };
        let receipt = with_lease_end(&receipt, self.lease.until);
        Some(to_delivery(frame, count, receipt, self.lease, self.kind))
    }

    fn raw_delivery(&self, bytes: Bytes) -> Option<Delivery> {
        let queue = bytes.get(QUEUE_POSITION..).filter(|rest| rest.len() >= 4)?.get_i32();
        let offset = bytes.get(OFFSET_POSITION..).filter(|rest| rest.len() >= 8)?.get_i64();
        let origin = self.find_origin(queue, offset, false)?;
        let receipt = with_lease_end(&self.build_receipt(origin, queue, offset)?, self.lease.until);
        let id = format!("{}-{queue}-{offset}", self.broker);
        Some(undecodable_delivery(bytes, id, receipt, self.lease))
    }

    /// The receipt that the broker wrote into the message, as it does for retry topics. Ignores a
    /// receipt of another pop, because a sender may have copied a message with all its properties.
    fn stored_receipt(&self, frame: &Frame) -> Option<String> {
        let text = frame.properties.get(POP_CK)?;
        let receipt = Receipt::parse(text)?;
        let is_current = receipt.pop_time == self.header.pop_time
            && (receipt.queue, receipt.offset) == (frame.queue_id, frame.queue_offset);
        is_current.then(|| text.to_string())
    }

    fn build_receipt(&self, origin: Origin, queue: i32, offset: i64) -> Option<String> {
        let starts = self.header.start_offset_info.as_deref()?;
        let start: i64 =
            find_entry(starts, origin, |key| key.parse() == Ok(queue))?.parse().ok()?;
        let Header { pop_time, invisible_time, revive_qid, .. } = self.header;
        let (marker, broker) = (origin.marker(), self.broker);
        Some(format!(
            "{start} {pop_time} {invisible_time} {revive_qid} {marker} {broker} {queue} {offset}"
        ))
    }

    /// Finds the topic that contains the message. The topic and its retry topic can both have a
    /// message at the same queue and offset, so `is_redelivery` decides where to look first.
    fn find_origin(&self, queue: i32, offset: i64, is_redelivery: bool) -> Option<Origin> {
        let offsets = self.header.msg_offset_info.as_deref()?;
        let origins = if is_redelivery {
            [Origin::Retry, Origin::RetryV2, Origin::Topic]
        } else {
            [Origin::Topic, Origin::Retry, Origin::RetryV2]
        };
        origins.into_iter().find(|origin| {
            let list = find_entry(offsets, *origin, |key| key.parse() == Ok(queue));
            list.is_some_and(|list| list.split(',').any(|text| text.parse() == Ok(offset)))
        })
    }

    /// The number of earlier deliveries of a FIFO topic's message, as text. The broker lists it
    /// under the key `qoQUEUE%OFFSET`, or under the queue's number. `None` for the first delivery.
    fn fifo_count(&self, origin: Origin, queue: i32, offset: i64) -> Option<&str> {
        let counts = self.header.order_count_info.as_deref()?;
        let is_message_key = |key: &str| {
            let parts = key.strip_prefix("qo").and_then(|key| key.split_once('%'));
            parts.is_some_and(|(q, o)| q.parse() == Ok(queue) && o.parse() == Ok(offset))
        };
        find_entry(counts, origin, is_message_key)
            .or_else(|| find_entry(counts, origin, |key| key.parse() == Ok(queue)))
    }
}

/// The bytes of the next message.
fn next_frame(body: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(body.as_ref().try_get_i32().ok()?).ok()?;
    (4..=body.len()).contains(&length).then(|| body.split_to(length))
}

/// Finds a value in one of the response header's lists. Entries are separated by `;`, and each is
/// `MARKER KEY VALUE`, where the marker stands for an `Origin`.
fn find_entry(list: &str, origin: Origin, is_key: impl Fn(&str) -> bool) -> Option<&str> {
    list.split(';').find_map(|entry| {
        let (marker, rest) = entry.split_once(' ')?;
        let (key, value) = rest.split_once(' ')?;
        (marker == origin.marker() && is_key(key)).then_some(value)
    })
}

#[cfg(test)]
#[path = "response_tests.rs"]
mod tests;
