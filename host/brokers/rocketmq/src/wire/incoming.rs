//! Converts RocketMQ messages to deliveries.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use cheetah_string::CheetahString;
use pumphouse_contract::trace::{TRACEPARENT, TraceContext};
use pumphouse_contract::{BrokerCount, Delivery, Lease, Message, Receipt, Timestamp};
use rocketmq_model::common::sys_flag::message_sys_flag::MessageSysFlag;
use rocketmq_protocol::protocol::body::message_codec::DecodedMessageFrame as Frame;

use crate::names::TRACE_CONTEXT;
use crate::wire::decompress::decompress;
use crate::wire::outgoing::RULES;
use crate::{Kind, names};

const FIRST_POP_TIME: &str = "1ST_POP_TIME";

/// The flags of a message that contains several messages. Only batch topics have them.
const BATCH_FLAGS: i32 = MessageSysFlag::INNER_BATCH_FLAG | MessageSysFlag::NEED_UNWRAP_FLAG;

/// Converts RocketMQ's number of redeliveries, which starts at 0, to the number of deliveries
/// including this one. Doesn't allocate if the number is valid (C-6).
#[must_use]
pub fn broker_count(reconsume_times: i32) -> BrokerCount {
    if reconsume_times < 0 {
        return BrokerCount::Unreadable(reconsume_times.to_string());
    }
    BrokerCount::approximate(i64::from(reconsume_times) + 1)
}

pub(crate) fn to_delivery(
    frame: Frame,
    broker_count: BrokerCount,
    receipt: String,
    lease: Lease,
    kind: Kind,
) -> Delivery {
    let first_received_at = first_received_at(&frame, kind);
    let position = Some(offset_id(frame.store_host, frame.commit_log_offset));
    let (message, undecodable) = decode(frame);
    let (message, receipt) = (Arc::new(message), Receipt::from(receipt));
    Delivery {
        message,
        undecodable,
        moved_from: None,
        lambda_metadata: None,
        position,
        broker_count,
        first_received_at,
        lease,
        receipt,
    }
}

/// A delivery for a message that can't be decoded. Its bytes become the body.
pub(crate) fn undecodable_delivery(
    frame: Bytes,
    id: String,
    receipt: String,
    lease: Lease,
) -> Delivery {
    Delivery {
        message: Arc::new(Message { id, body: frame, ..Message::default() }),
        undecodable: Some("the message is not in RocketMQ's format".to_owned()),
        moved_from: None,
        lambda_metadata: None,
        position: None,
        broker_count: BrokerCount::Unreported,
        first_received_at: None,
        lease,
        receipt: Receipt::from(receipt),
    }
}

/// When the message was first delivered. The broker adds this time at the first redelivery. If the
/// host gave the first delivery back before its lease ended, the broker records the time of that
/// release instead. `None` for a first delivery, and on FIFO topics.
fn first_received_at(frame: &Frame, kind: Kind) -> Option<Timestamp> {
    let text = frame.properties.get(FIRST_POP_TIME)?;
    let is_set = kind == Kind::Normal && frame.reconsume_times > 0;
    if is_set { text.parse().ok().map(Timestamp) } else { None }
}

/// Decodes a message. If its body can't be decoded, the body stays as received, and the second
/// value is the reason.
fn decode(frame: Frame) -> (Message, Option<String>) {
    let id = message_id(&frame);
    let Frame { mut properties, body: received, flag, sys_flag, born_timestamp, .. } = frame;
    let decompressed = match sys_flag & BATCH_FLAGS {
        0 => decompress(received.clone(), sys_flag),
        _ => Err("batch messages are not supported".into()),
    };
    let (body, undecodable) = match decompressed {
        Ok(body) => (body, None),
        Err(error) => (received, Some(error.to_string())),
    };
    let group = properties.remove(names::GROUP).unwrap_or_default().to_string();
    properties.retain(|name, _| !names::is_system(name));
    copy_trace_context(&mut properties);
    if flag != 0 {
        properties.insert(names::FLAG.into(), flag.to_string().into());
    }
    let properties = properties.iter().map(|(name, value)| (name.to_string(), value.to_string()));
    let message = RULES.decode(properties.collect(), group, body, undecodable.is_none());
    let published_at =
        u64::try_from(born_timestamp).ok().filter(|millis| *millis > 0).map(Timestamp);
    (Message { id, published_at, ..message }, undecodable)
}

/// The id that the sender gave the message, which stays the same for all deliveries. Without one,
/// uses the position in the broker's store, in RocketMQ's format. On a normal topic, that position
/// changes with each redelivery.
fn message_id(frame: &Frame) -> String {
    match frame.properties.get(names::ID) {
        Some(id) => id.to_string(),
        None => offset_id(frame.store_host, frame.commit_log_offset),
    }
}

fn offset_id(host: SocketAddr, offset: i64) -> String {
    let port = host.port();
    match host {
        SocketAddr::V4(address) => format!("{:08X}{port:08X}{offset:016X}", address.ip().to_bits()),
        SocketAddr::V6(address) => {
            format!("{:032X}{port:08X}{offset:016X}", address.ip().to_bits())
        }
    }
}

/// Copies the trace context of RocketMQ's own clients to `traceparent`, if the message has none.
fn copy_trace_context(properties: &mut HashMap<CheetahString, CheetahString>) {
    let context = properties.get(TRACE_CONTEXT).and_then(|text| TraceContext::parse(text));
    if context.is_none()
        || properties.keys().any(|name| name.as_str().eq_ignore_ascii_case(TRACEPARENT))
    {
        return;
    }
    if let Some(text) = properties.get(TRACE_CONTEXT).cloned() {
        properties.insert(CheetahString::from_static_str(TRACEPARENT), text);
    }
}

#[cfg(test)]
#[path = "incoming_tests.rs"]
mod tests;
