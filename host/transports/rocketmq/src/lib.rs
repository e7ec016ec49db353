//! Reads and writes normal and FIFO topics of Apache RocketMQ 5, with its POP protocol.
//!
//! [`Rocketmq`] is the connection. It creates the [`Source`](pumphouse_contract::ports::Source) for a topic and a
//! consumer group, and the [`Sink`](pumphouse_contract::ports::Sink) for a topic. [`Provision`] says whether it creates
//! or checks them first. The pump retries settlements and publishes, this crate doesn't. [`Timeouts`] limit all calls.
//!
//! - The delivery count is the broker's number of redeliveries plus one.
//! - A lease is the pop's invisible time. It's never extended, because RocketMQ counts an extension as a delivery.
//! - A deferral changes the invisible time.

mod attempts;
mod calls;
mod capabilities;
mod client;
mod doubts;
mod error;
#[doc(hidden)]
pub mod fuzzing;
mod hurry;
mod incoming;
mod inflate;
mod names;
mod outgoing;
mod packed;
mod pop;
mod provision;
mod queues;
mod receipt;
mod request;
mod resting;
mod routes;
mod settings;
mod settle;
mod sink;
mod source;
mod spec;

pub use capabilities::capabilities;
pub use pumphouse_transport::{Provision, ProvisionError, Timeouts};

pub use client::Rocketmq;
pub use error::RocketmqError;
pub use incoming::counted;
pub use settings::{Access, RocketmqSettings, Tls};
pub use spec::{GroupFacts, Kind, SinkSpec, SourceSpec};

/// The property for the media type of the body.
pub const CONTENT_TYPE: &str = "content-type";

/// The property that marks an empty body, with the value `empty`. RocketMQ doesn't accept empty bodies, so the message
/// is sent with a space as its body. The source removes it.
pub const ENCODING: &str = "pumphouse-encoding";

/// The property with the parts of a rejected copy that RocketMQ can't store as properties, as JSON.
///
/// The properties of a message have at most 32,767 bytes together. 1,024 of them are reserved for the broker's own
/// properties. Properties are texts without the characters U+0001 and U+0002. RocketMQ drops empty ones and reserves
/// some names. A copy is therefore changed in these steps:
///
/// 1. Some parts are omitted: delivery counters of other brokers, and empty metadata. A source that reads rejected
///    copies adds the empty metadata again. The properties with which RocketMQ routed, delayed and traced the original
///    (`POP_CK`, `DELAY`, `REAL_TOPIC`, …) aren't headers, so the copy doesn't have them.
/// 2. Long metadata is shortened and ends with `…`: the description has at most 4,096 bytes, each other text 1,024.
///    U+0001 and U+0002 become U+FFFD.
/// 3. Some headers are packed into the list `headers`, as `["name", "String" | "Number" | "Binary", "text or base64"]`:
///    binary ones, empty ones, those with U+0001 or U+0002, and those without a name or with a reserved or repeated
///    name. Numbers that aren't packed are properties, and the list `numbers` has their names. A message group that has
///    U+0001 or U+0002 or more than 1,024 bytes is replaced by its hash, and `orderingKey` has the original. On a FIFO
///    topic, the copy of a message without a group gets the original's id as its group, and `orderingKey` is empty.
/// 4. If the properties are still too large, the largest headers are packed as well. `KEYS`, `TAGS`, `content-type`,
///    `type`, `traceparent` and `tracestate` are packed last. The JSON then follows the body, and the property is
///    `{"behindBody": n}` with its length in bytes.
///
/// A source that reads rejected copies (C-7) restores everything that wasn't shortened, replaced or omitted. Other
/// messages are never packed: they are sent unchanged or refused. Their numbers are sent as texts.
pub const PACKED: &str = "pumphouse";
