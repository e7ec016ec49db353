//! Converts RocketMQ messages to deliveries.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use cheetah_string::CheetahString;
use pumphouse_contract::copy::names as metadata;
use pumphouse_contract::trace::{TRACEPARENT, TraceContext};
use pumphouse_contract::{
    BrokerCount, Delivery, HeaderValue, Headers, Lease, Message, Receipt, Timestamp,
};
use rocketmq_model::common::sys_flag::message_sys_flag::MessageSysFlag;
use rocketmq_protocol::protocol::body::message_codec::DecodedMessageFrame as Frame;

use crate::inflate::inflate;
use crate::{CONTENT_TYPE, Kind, names, packed};

const FIRST_POP_TIME: &str = "1ST_POP_TIME";
const TRACE_CONTEXT: &str = "TRACE_CONTEXT";

/// The flags of a message that contains several messages. Only batch topics have them.
const BATCH: i32 = MessageSysFlag::INNER_BATCH_FLAG | MessageSysFlag::NEED_UNWRAP_FLAG;

/// How a source reads messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Reading {
    pub(crate) kind: Kind,
    /// Whether rejected copies are unpacked (C-7).
    pub(crate) rejected: bool,
}

/// Converts RocketMQ's number of redeliveries, which starts at 0, to a delivery count. Doesn't allocate if the number
/// is valid (C-6).
#[must_use]
pub fn counted(reconsume_times: i32) -> BrokerCount {
    if reconsume_times < 0 {
        return BrokerCount::Unreadable(reconsume_times.to_string());
    }
    BrokerCount::approximate(i64::from(reconsume_times) + 1)
}

/// A popped message.
pub(crate) struct Popped {
    pub(crate) frame: Frame,
    /// From the message itself. On a FIFO topic, from the answer if it has a count.
    pub(crate) counted: BrokerCount,
    pub(crate) receipt: String,
}

impl Popped {
    pub(crate) fn delivery(self, lease: Lease, reading: Reading) -> Delivery {
        let Self { frame, counted, receipt } = self;
        let first = first_received_at(&frame, reading.kind);
        let (message, undecodable) = message(frame, reading);
        Delivery {
            message: Arc::new(message),
            undecodable,
            broker_count: counted,
            first_received_at: first,
            lease,
            receipt: Receipt::from(receipt),
        }
    }
}

/// A delivery for a message that can't be decoded. Its bytes become the body.
pub(crate) fn unreadable(frame: Bytes, id: String, receipt: String, lease: Lease) -> Delivery {
    Delivery {
        message: Arc::new(Message { id, body: frame, ..Message::default() }),
        undecodable: Some("the message is not laid out as RocketMQ's are".to_owned()),
        broker_count: BrokerCount::Unreported,
        first_received_at: None,
        lease,
        receipt: Receipt::from(receipt),
    }
}

/// The broker writes this time at the first redelivery. It's the time of the first pop, or of the first release if
/// there was one. Messages on FIFO topics don't have it.
fn first_received_at(frame: &Frame, kind: Kind) -> Option<Timestamp> {
    let text = frame.properties.get(FIRST_POP_TIME)?;
    let written = kind == Kind::Normal && frame.reconsume_times > 0;
    written.then(|| text.parse().ok()).flatten().map(Timestamp)
}

/// The message. If its body can't be decoded, the body stays as received, and the second value is the reason.
fn message(frame: Frame, reading: Reading) -> (Message, Option<String>) {
    let id = id(&frame);
    let Frame { mut properties, body: received, sys_flag, born_timestamp, .. } = frame;
    let inflated = match sys_flag & BATCH {
        0 => inflate(received.clone(), sys_flag),
        _ => Err("several messages lie in its body".to_owned()),
    };
    let (mut body, undecodable) = match inflated {
        Ok(body) => (body, None),
        Err(why) => (received, Some(why)),
    };
    let group = properties.remove(names::GROUP).map(|group| group.to_string());
    let mut ordering_key = group.filter(|group| !group.is_empty());
    let mut headers = headers(properties);
    if undecodable.is_none() {
        packed::restore(reading.rejected, &mut headers, &mut ordering_key, &mut body);
    }
    let content_type = take_content_type(&mut headers);
    let published_at = u64::try_from(born_timestamp).ok().filter(|at| *at > 0).map(Timestamp);
    (Message { id, headers, content_type, ordering_key, published_at, body }, undecodable)
}

/// The sender's id, which stays the same for all deliveries. Without one, uses the position in the broker's store, in
/// RocketMQ's format. On a normal topic, that position changes with each redelivery.
fn id(frame: &Frame) -> String {
    match frame.properties.get(names::ID) {
        Some(id) => id.to_string(),
        None => offset_id(frame.store_host, frame.commit_log_offset),
    }
}

fn offset_id(host: SocketAddr, offset: i64) -> String {
    let port = host.port();
    match host {
        SocketAddr::V4(it) => format!("{:08X}{port:08X}{offset:016X}", it.ip().to_bits()),
        SocketAddr::V6(it) => format!("{:032X}{port:08X}{offset:016X}", it.ip().to_bits()),
    }
}

/// Sorts the headers by name, because RocketMQ doesn't keep their order.
fn headers(mut properties: HashMap<CheetahString, CheetahString>) -> Headers {
    properties
        .retain(|name, _| !names::is_system(name) && !metadata::COUNTERS.contains(&name.as_str()));
    rename_trace_context(&mut properties);
    let mut sorted: Vec<(String, HeaderValue)> = properties
        .into_iter()
        .map(|(name, text)| (name.to_string(), HeaderValue::Text(text.to_string())))
        .collect();
    sorted.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
    sorted.into_iter().collect()
}

/// Renames the trace context of RocketMQ's own clients to `traceparent`, if the message has none.
fn rename_trace_context(properties: &mut HashMap<CheetahString, CheetahString>) {
    let theirs = properties.get(TRACE_CONTEXT).and_then(|text| TraceContext::parse(text));
    if theirs.is_none() || properties.contains_key(TRACEPARENT) {
        return;
    }
    if let Some(text) = properties.remove(TRACE_CONTEXT) {
        properties.insert(CheetahString::from_static_str(TRACEPARENT), text);
    }
}

fn take_content_type(headers: &mut Headers) -> Option<String> {
    let HeaderValue::Text(text) = headers.get(CONTENT_TYPE)? else { return None };
    let text = text.clone();
    headers.remove(CONTENT_TYPE);
    Some(text)
}

#[cfg(test)]
#[path = "incoming_tests.rs"]
mod tests;
