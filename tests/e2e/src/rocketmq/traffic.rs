//! Inspects the requests that a proxy recorded between a host and RocketMQ.

use std::time::Duration;

use pumphouse_test_brokers::RocketMq;
use pumphouse_test_brokers::remoting::{RemotingProxy, Request, code};

use crate::servers::block_on;

/// A proxy in front of this RocketMQ.
///
/// # Panics
/// Panics if no port is free.
#[must_use]
pub fn proxy_of(server: &RocketMq) -> RemotingProxy {
    block_on(RemotingProxy::start(server)).expect("a proxy")
}

/// The consumer group in a pop, an acknowledgement or a change of the invisible time.
#[must_use]
pub fn group_of(request: &Request) -> &str {
    request.field("consumerGroup").unwrap_or_default()
}

/// The topic of a request. `SEND_MESSAGE_V2` has one-letter field names.
#[must_use]
pub fn topic_of(request: &Request) -> &str {
    request.field("topic").or_else(|| request.field("b")).unwrap_or_default()
}

/// Whether the request sends messages.
#[must_use]
pub fn is_publish(request: &Request) -> bool {
    [code::SEND_MESSAGE, code::SEND_MESSAGE_V2, code::SEND_BATCH_MESSAGE].contains(&request.code)
}

/// The invisible time in a pop or in a change of it.
///
/// # Panics
/// Panics if the request has no invisible time.
#[must_use]
pub fn delay_of(request: &Request) -> Duration {
    let text = request.field("invisibleTime").unwrap_or_else(|| panic!("{request:?}"));
    Duration::from_millis(text.parse().expect("milliseconds"))
}
