//! Google Pub/Sub subscriptions and topics, with pulls and streams, ordered and unordered.
//!
//! Start at [`Pubsub`], the connection. It creates the [`Source`](pumphouse_contract::ports::Source) of a
//! subscription and the [`Sink`](pumphouse_contract::ports::Sink) of a topic, and first creates or checks them as
//! [`Provision`] says. Settlements and publishes aren't retried here: the pump does that. [`Timeouts`] limit every
//! call.
//!
//! - The delivery count is `delivery_attempt`. Pub/Sub reports it only for subscriptions with a dead-letter policy,
//!   and it can be too high (C-3).
//! - A release is `ModifyAckDeadline`, with a delay of at most 600 seconds.
//! - A rejected copy carries its metadata as attributes. [`PACKED`] describes the headers that can't be attributes.

mod calls;
mod capabilities;
mod client;
mod credentials;
mod error;
#[doc(hidden)]
pub mod fuzzing;
mod incoming;
mod name;
mod outgoing;
mod packed;
mod project;
mod provision;
mod pull;
mod settings;
mod settle;
mod sink;
mod spec;
mod stream;
mod trace;

pub use capabilities::capabilities;
pub use pumphouse_transport::{Provision, ProvisionError, Timeouts};

pub use client::Pubsub;
pub use error::PubsubError;
pub use incoming::counted;
pub use settings::PubsubSettings;
pub use spec::{Mode, NativeDeadLetter, SinkSpec, SourceSpec, SubscriptionFacts};

/// The attribute that contains the body's media type.
pub const CONTENT_TYPE: &str = "content-type";

/// The attribute that marks a message without a body, with the value `empty`. Only messages that would have no
/// attributes either get it, because Pub/Sub rejects those. Sources remove it.
pub const ENCODING: &str = "pumphouse-encoding";

/// The attribute that contains, as JSON, the headers of a rejected copy that can't be attributes in Pub/Sub.
///
/// Pub/Sub accepts at most 100 attributes per message. Names have at most 256 bytes and don't begin with `goog`, and
/// values are texts of at most 1024 bytes. A copy is changed to fit, in this order:
///
/// 1. Removed: `CloudPubSubDeadLetterSource…`, which describes an earlier move, and the delivery counters of brokers.
/// 2. Shortened, ending in `…`: each metadata value to 1024 bytes. The description is shortened further if the copy
///    would be larger than 10 MB. Each metadata value has its own attribute.
/// 3. Packed as `["name", "String" | "Number" | "Binary", "text or base64"]` in the list `headers`: headers that
///    Pub/Sub doesn't accept, and duplicates. If there are still more than 100 attributes, the smallest are packed
///    too, and `content-type`, `type`, `traceparent` and `tracestate` last. The list `numbers` names the attributes
///    that are numbers. An ordering key of more than 1024 bytes is replaced by its hash, and `orderingKey` contains
///    the original.
/// 4. Split: the JSON continues in `pumphouse-2`, `pumphouse-3` and so on. If there aren't enough attributes left, it
///    follows the body instead, and this attribute is `{"behindBody": n}` with its length in bytes.
///
/// A source that contains rejected copies (C-7) restores everything that was not removed or shortened. A message that
/// isn't a copy is sent unchanged or refused, with its numbers as text. Google's own attributes (`googclient_…`,
/// `CloudPubSubDeadLetterSource…`) are removed from it too.
pub const PACKED: &str = "pumphouse";
