//! Receives messages from one broker.

use std::time::Duration;

use bytes::{Buf, Bytes};
use cheetah_string::CheetahString;
use pumphouse_contract::ports::ReceiveRequest;
use pumphouse_contract::{BrokerCount, Delivery, Lease};
use rocketmq_protocol::code::request_code::RequestCode;
use rocketmq_protocol::protocol::body::message_codec::{
    DecodedMessageFrame as Frame, decode_message_frame,
};
use rocketmq_protocol::protocol::header::pop_message_request_header::PopMessageRequestHeader;
pub(crate) use rocketmq_protocol::protocol::header::pop_message_response_header::PopMessageResponseHeader as Header;
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;

use crate::attempts::{ALL, LostAttempts, Pop, new_id};
use crate::calls::{Fault, SUCCESS, exchange, millis};
use crate::incoming::{Popped, Reading, counted, unreadable};
use crate::receipt::{Place, Receipt, with_end};
use crate::routes::Broker;
use crate::{Kind, Rocketmq};

/// Response codes for "no messages": PULL_NOT_FOUND, POLLING_TIMEOUT.
const NOTHING: [i32; 2] = [19, 210];

const POP_CK: &str = "POP_CK";
const RETRY_PREFIX: &str = "%RETRY%";

/// Positions of the queue and its offset in an encoded message.
const QUEUE_AT: usize = 12;
const OFFSET_AT: usize = 20;

/// Pops messages of one topic for one consumer group.
pub(crate) struct Popper {
    pub(crate) rocketmq: Rocketmq,
    /// The names of the topic and the group include the namespace.
    pub(crate) topic: CheetahString,
    pub(crate) group: CheetahString,
    /// `*` for all tags.
    pub(crate) tags: CheetahString,
    pub(crate) reading: Reading,
    pub(crate) lost: LostAttempts,
}

impl Popper {
    /// Receives up to `ask.max` messages from one broker, and waits up to `ask.wait` for the first. If the answer is
    /// lost, the messages on a normal topic stay leased. On a FIFO topic, the next pop gets them.
    pub(crate) async fn pop(
        &self,
        broker: &Broker,
        ask: ReceiveRequest,
    ) -> Result<Vec<Delivery>, Fault> {
        if self.reading.kind == Kind::Normal {
            return self.request(broker, ask, ALL, new_id()).await;
        }
        while let Some(lost) = self.lost.repeat(broker) {
            let ask = ReceiveRequest { wait: Duration::ZERO, ..ask };
            let deliveries = self.pop_fifo(broker, ask, lost).await?;
            if !deliveries.is_empty() {
                return Ok(deliveries);
            }
        }
        self.pop_fifo(broker, ask, self.lost.start(broker, ask)).await
    }

    async fn pop_fifo(
        &self,
        broker: &Broker,
        ask: ReceiveRequest,
        pop: Pop<'_>,
    ) -> Result<Vec<Delivery>, Fault> {
        let answer = self.request(broker, ask, pop.queue, pop.id()).await;
        match &answer {
            Ok(deliveries) => pop.answered(!deliveries.is_empty()),
            Err(fault) if fault.code.is_some() => pop.answered(false),
            Err(_) => drop(pop),
        }
        answer
    }

    async fn request(
        &self,
        broker: &Broker,
        ask: ReceiveRequest,
        queue: i32,
        attempt_id: CheetahString,
    ) -> Result<Vec<Delivery>, Fault> {
        let header = self.header(ask, queue, attempt_id);
        let request = RemotingCommand::create_request_command(RequestCode::PopMessage, header);
        let limit = ask.wait + self.rocketmq.timeouts.poll_margin;
        let mut answer = exchange(&self.rocketmq, &broker.address, request, limit).await?;
        match answer.code() {
            SUCCESS => {}
            code if NOTHING.contains(&code) => return Ok(Vec::new()),
            _ => return Err(Fault::of(&answer)),
        }
        let header = answer.decode_command_custom_header::<Header>().map_err(|error| {
            Fault::unavailable(format!("the answer of a pop can't be read: {error}"))
        })?;
        let body = answer.take_body().unwrap_or_default();
        let lease = Lease::from(self.rocketmq.clock.mono(), ask.lease);
        Ok(deliveries(header, &broker.name, lease, self.reading, body))
    }

    fn header(
        &self,
        ask: ReceiveRequest,
        queue_id: i32,
        attempt_id: CheetahString,
    ) -> PopMessageRequestHeader {
        PopMessageRequestHeader {
            consumer_group: self.group.clone(),
            topic: self.topic.clone(),
            queue_id,
            max_msg_nums: u32::try_from(ask.max).unwrap_or(u32::MAX),
            invisible_time: millis(ask.lease),
            poll_time: millis(ask.wait),
            // The broker replaces 0 by its own time. If we sent ours and the clocks differed by half a second, pops
            // could return nothing.
            born_time: 0,
            // A new group starts with the oldest message.
            init_mode: 0,
            exp_type: Some(CheetahString::from_static_str("TAG")),
            exp: Some(self.tags.clone()),
            order: Some(self.reading.kind == Kind::Fifo),
            attempt_id: Some(attempt_id),
            topic_request_header: None,
        }
    }
}

/// Decodes the messages in a broker's answer.
pub(crate) fn deliveries(
    header: Header,
    broker: &str,
    lease: Lease,
    reading: Reading,
    body: Bytes,
) -> Vec<Delivery> {
    Answer { header, broker, lease, reading }.deliveries(body)
}

struct Answer<'a> {
    header: Header,
    broker: &'a str,
    lease: Lease,
    reading: Reading,
}

impl Answer<'_> {
    /// Decodes all messages. Skips and logs those that can't be settled: they come back when their lease ends.
    fn deliveries(&self, mut body: Bytes) -> Vec<Delivery> {
        let (mut deliveries, mut lost) = (Vec::new(), 0_usize);
        while let Some(bytes) = next(&mut body) {
            let frame = decode_message_frame(&mut bytes.clone());
            let delivery = match frame {
                Ok(frame) => self.readable(frame),
                Err(_) => self.unreadable(bytes),
            };
            match delivery {
                Some(delivery) => deliveries.push(delivery),
                None => lost += 1,
            }
        }
        if lost > 0 || body.has_remaining() {
            let (broker, cut) = (self.broker, body.remaining());
            tracing::warn!(
                broker,
                messages = lost,
                bytes = cut,
                "unreadable response: its messages come back later"
            );
        }
        deliveries
    }

    fn readable(&self, frame: Frame) -> Option<Delivery> {
        let again = frame.reconsume_times > 0 || frame.topic.starts_with(RETRY_PREFIX);
        let place = self.place(frame.queue_id, frame.queue_offset, again);
        let receipt = match self.stored(&frame) {
            Some(stored) => stored,
            None => self.receipt(place?, frame.queue_id, frame.queue_offset)?,
        };
        let ordered = self.reading.kind == Kind::Fifo;
        let times = place.filter(|_| ordered);
        let times = times.and_then(|it| self.times(it, frame.queue_id, frame.queue_offset));
        let counted = match times.map(|text| text.parse().map_err(|_| text)) {
            None => counted(frame.reconsume_times),
            Some(Ok(times)) => counted(times),
            Some(Err(text)) => BrokerCount::Unreadable(text.to_owned()),
        };
        let receipt = with_end(&receipt, self.lease.until);
        Some(Popped { frame, counted, receipt }.delivery(self.lease, self.reading))
    }

    fn unreadable(&self, bytes: Bytes) -> Option<Delivery> {
        let queue = bytes.get(QUEUE_AT..).filter(|rest| rest.len() >= 4)?.get_i32();
        let offset = bytes.get(OFFSET_AT..).filter(|rest| rest.len() >= 8)?.get_i64();
        let place = self.place(queue, offset, false)?;
        let receipt = with_end(&self.receipt(place, queue, offset)?, self.lease.until);
        let id = format!("{}-{queue}-{offset}", self.broker);
        Some(unreadable(bytes, id, receipt, self.lease))
    }

    /// The receipt that the broker wrote into the message, as it does for retry topics. Ignores receipts of other pops:
    /// a sender may have copied a message with all its properties.
    fn stored(&self, frame: &Frame) -> Option<String> {
        let text = frame.properties.get(POP_CK)?;
        let receipt = Receipt::read(text)?;
        let ours = receipt.pop_time == self.header.pop_time
            && (receipt.queue, receipt.offset) == (frame.queue_id, frame.queue_offset);
        ours.then(|| text.to_string())
    }

    fn receipt(&self, place: Place, queue: i32, offset: i64) -> Option<String> {
        let starts = self.header.start_offset_info.as_deref()?;
        let start: i64 = entry(starts, place, |key| key.parse() == Ok(queue))?.parse().ok()?;
        let Header { pop_time, invisible_time, revive_qid, .. } = self.header;
        let (sign, broker) = (place.sign(), self.broker);
        Some(format!(
            "{start} {pop_time} {invisible_time} {revive_qid} {sign} {broker} {queue} {offset}"
        ))
    }

    /// Finds the topic that contains the message. The topic and its retry topic can both have a message at the same
    /// queue and offset, so `again` decides where to look first.
    fn place(&self, queue: i32, offset: i64, again: bool) -> Option<Place> {
        let offsets = self.header.msg_offset_info.as_deref()?;
        let places = if again {
            [Place::Retry, Place::RetryPlus, Place::Topic]
        } else {
            [Place::Topic, Place::Retry, Place::RetryPlus]
        };
        places.into_iter().find(|place| {
            let list = entry(offsets, *place, |key| key.parse() == Ok(queue));
            list.is_some_and(|list| list.split(',').any(|it| it.parse() == Ok(offset)))
        })
    }

    /// The number of earlier deliveries of a FIFO topic's message. The broker gives it for the message or for its
    /// queue. `None` for the first delivery.
    fn times(&self, place: Place, queue: i32, offset: i64) -> Option<&str> {
        let counts = self.header.order_count_info.as_deref()?;
        let own = |key: &str| {
            let parts = key.strip_prefix("qo").and_then(|key| key.split_once('%'));
            parts.is_some_and(|(q, o)| q.parse() == Ok(queue) && o.parse() == Ok(offset))
        };
        entry(counts, place, own).or_else(|| entry(counts, place, |key| key.parse() == Ok(queue)))
    }
}

/// The bytes of the next message.
fn next(body: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(body.as_ref().try_get_i32().ok()?).ok()?;
    (4..=body.len()).contains(&length).then(|| body.split_to(length))
}

/// Finds a value in a list of entries `place key value`, separated by `;`.
fn entry(list: &str, place: Place, is_it: impl Fn(&str) -> bool) -> Option<&str> {
    list.split(';').find_map(|entry| {
        let (sign, rest) = entry.split_once(' ')?;
        let (key, value) = rest.split_once(' ')?;
        (sign == place.sign() && is_it(key)).then_some(value)
    })
}

#[cfg(test)]
#[path = "pop_tests.rs"]
mod tests;
