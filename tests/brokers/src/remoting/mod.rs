//! RocketMQ's remoting protocol: single calls, and a proxy that simulates faults.
//!
//! The proxy is in front of the name server and every broker. In the name server's answers, it
//! replaces the brokers' addresses with its own. So a client that starts at `proxy.namesrv()` sends
//! everything through the proxy. The proxy counts requests by their [`code`], and applies rules:
//!
//! ```no_run
//! # use std::time::Duration;
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::remoting::{RemotingProxy, code};
//! use pumphouse_test_brokers::{RocketMq, Setup};
//!
//! let servers = RocketMq::start(Setup::default()).await?;
//! let proxy = RemotingProxy::start(&servers).await?;
//! // The first acknowledgement reaches the broker, but its answer is lost. One send to a topic is rejected.
//! let lost = proxy.on(code::ACK_MESSAGE).nth(1).drop_after();
//! let busy = proxy.on(code::SEND_MESSAGE).when(|request| request.field("topic") == Some("top"));
//! let busy = busy.times(1).answer(code::SYSTEM_BUSY, "too many requests");
//! // … a client works against `proxy.namesrv()` …
//! assert!(proxy.wait_for(code::ACK_MESSAGE, 2, Duration::from_secs(30)).await);
//! assert_eq!((lost.count(), busy.count()), (1, 1));
//! # Ok(())
//! # }
//! ```
//!
//! Requests on the same connection are independent: if one is lost, the others continue. Requests
//! from a broker to a client, and their answers, are forwarded without counts and rules.

mod call;
pub mod code;
mod forwarder;
mod frame;
mod messages;
mod protocol;
mod proxy;
mod pull;

pub use call::{Answer, call, call_ok};
pub use frame::Fields;
pub use messages::{Message, Offsets, SendBack, offsets, send, send_and_fail, send_in_transaction};
pub use protocol::{Remoting, Request};
pub use proxy::RemotingProxy;
pub use pull::{READER_GROUP, StoredMessage, pull};
