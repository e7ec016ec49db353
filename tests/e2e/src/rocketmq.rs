//! Accesses the topics and consumer groups of Apache RocketMQ directly, without a host.

mod message;
mod space;
mod traffic;

use std::sync::OnceLock;

use pumphouse_test_brokers::remoting::RemotingProxy;
use pumphouse_test_brokers::{RocketMq, Setup};

pub use message::{Message, Stored, java_hash, message};
pub use space::{QUEUES, Space, Where, came_again};
pub use traffic::{delay_of, group_of, is_publish, proxy_of, topic_of};

use crate::servers::block_on;

/// The consumer group for reading topics without consuming their messages.
const READER: &str = "reader";

static SHARED: OnceLock<RocketMq> = OnceLock::new();

/// A RocketMQ that many tests share. It doesn't create topics automatically.
#[must_use]
pub fn rocketmq() -> Where {
    Where::of(shared())
}

/// A proxy in front of the shared RocketMQ.
///
/// # Panics
/// Panics if no port is free.
#[must_use]
pub fn proxy() -> RemotingProxy {
    proxy_of(shared())
}

fn shared() -> &'static RocketMq {
    SHARED.get_or_init(|| started(Setup::default()))
}

/// Starts a separate RocketMQ, which the test may kill.
///
/// # Panics
/// Panics if RocketMQ doesn't start.
#[must_use]
pub fn started(setup: Setup) -> RocketMq {
    let server = block_on(RocketMq::start(setup)).expect("RocketMQ");
    block_on(server.create_group(READER, false)).expect("a group to read with");
    server
}
