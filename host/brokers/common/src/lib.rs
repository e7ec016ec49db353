//! The traits that a broker implements, and code that all brokers share.
//!
//! A [`Broker`] is the host's code for one kind of broker. It reads its keys of the configuration
//! into plain data, and creates a [`Connection`] to a server. The connection opens sources and
//! destinations. This is a whole implementation, apart from its `Source` and its `Sink`:
//!
//! ```
//! use std::sync::Arc;
//!
//! use pumphouse_contract::ports::{BoxFuture, Sink, Source};
//! use pumphouse_reader::Table;
//! use pumphouse_reader::parser::string;
//! use pumphouse_broker_common::*;
//!
//! #[derive(Clone)]
//! struct Acme {
//!     source: Arc<dyn Source>,
//!     sink: Arc<dyn Sink>,
//! }
//!
//! impl Broker for Acme {
//!     fn info(&self) -> BrokerInfo {
//!         BrokerInfo::new("acme")
//!     }
//!
//!     fn read_source(
//!         &self,
//!         keys: &Table<'_>,
//!         connection: &Arc<ConnectionConfig>,
//!     ) -> Option<SourceConfig> {
//!         let queue = keys.required("queue", string("queue name", |name| Ok(name.to_owned())))?;
//!         Some(SourceConfig::new(Endpoint::new(connection, &queue), *self.source.capabilities()))
//!     }
//!
//!     fn connect<'a>(
//!         &'a self,
//!         _: &'a ConnectionConfig,
//!         _: &'a ConnectContext,
//!     ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>> {
//!         Box::pin(async { Ok(Arc::new(self.clone()) as Arc<dyn Connection>) })
//!     }
//! }
//!
//! impl Connection for Acme {
//!     fn open_source<'a>(
//!         &'a self,
//!         _: &'a SourceConfig,
//!     ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
//!         Box::pin(async { Ok(OpenSource::new(self.source.clone())) })
//!     }
//!
//!     fn open_sink<'a>(
//!         &'a self,
//!         _: &'a Endpoint,
//!     ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
//!         Box::pin(async { Ok(self.sink.clone()) })
//!     }
//! }
//! ```
//!
//! The rest helps to implement a `Source` and a `Sink`:
//!
//! - [`CallError`] is a failed call to a broker. The broker's code classifies it, and this crate
//!   converts it to the errors of `Source` and `Sink`.
//! - [`with_timeout`] and [`Timeouts`] limit how long calls take.
//! - [`Provision`] and [`ProvisionError`] are for creating and checking queues at startup.
//! - [`attributes`] converts headers to a broker's attributes and back. [`packed`] is the format
//!   for those that don't fit.
//! - [`batch`] lets concurrent publishes share requests.
//! - [`size_limits`] lets open sinks follow their destinations' limits.
//! - [`subscribers`] stops publishing to a topic that would drop the messages.
//! - [`delay_queue`] keeps deferred messages in the host, for brokers that can't delay them.
//! - [`keys`] reads the keys that several brokers have, such as `tls`. [`tls`] then encrypts
//!   their connections.
//! - [`environment`] reads standard variables, and notices rotated credentials.
//!
//! The `lib.rs` of `host/contract` explains the words for dead letters, such as copy and original.
//! [`NativePolicy`] says what a native policy is.
//!
//! Imports point one way: from `broker` to `connection`, to `config`, to `settings` and `error`.

pub mod attributes;
pub mod batch;
mod bookmark;
mod broker;
mod config;
mod connection;
pub mod delay_queue;
pub mod environment;
mod error;
pub mod keys;
pub mod packed;
mod settings;
pub mod size_limits;
pub mod subscribers;
pub mod tls;

use std::fmt;
use std::time::Duration;

use pumphouse_contract::Receipt;
use pumphouse_contract::ports::{Action, SettleError, Settlement, Source};

pub use bookmark::{Bookmark, MemoryBookmark};
pub use broker::{Broker, Brokers, SubscriptionView};
pub use config::{
    BACKLOG, BrokerInfo, ConnectionConfig, EMBEDDED, Endpoint, NativeKeys, NativePolicy, Resource,
    STORE, Section, SinkConfig, SourceConfig,
};
pub use connection::{
    ConnectContext, Connection, OpenError, OpenSource, Position, SinkInfo, SourceInfo,
    StartingPoint, Warning,
};
pub use error::{CallError, Difference, ErrorKind, ProvisionError, none_if_missing, with_timeout};
pub use settings::Settings;

/// Whether the host creates or checks queues, topics, subscriptions and consumer groups before it
/// uses them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Provision {
    /// Creates what is missing, and checks the rest like `Validate`. Never changes what exists.
    Create,
    /// Fails if anything is missing or different, and names every difference.
    #[default]
    Validate,
    /// Doesn't check anything.
    Assume,
}

impl fmt::Display for Provision {
    /// The word in the configuration.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "create",
            Self::Validate => "validate",
            Self::Assume => "assume",
        })
    }
}

/// How long requests may take. After that, the host gives up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// Connecting, unless the broker's client has its own limit.
    pub connect: Duration,
    /// Receiving, in addition to the time spent waiting for messages.
    pub poll_margin: Duration,
    /// Settling a message.
    pub settle: Duration,
    /// Publishing.
    pub publish: Duration,
    /// All other requests, such as creating or checking a queue, finding a topic's servers, and
    /// counting messages.
    pub admin: Duration,
}

impl Default for Timeouts {
    /// 3 s to connect, 8 s for receiving, 5 s to settle, 10 s to publish, and 10 s for everything
    /// else.
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(3),
            poll_margin: Duration::from_secs(8),
            settle: Duration::from_secs(5),
            publish: Duration::from_secs(10),
            admin: Duration::from_secs(10),
        }
    }
}

/// Rounds up to whole seconds, for brokers that accept no fractions.
#[must_use]
pub fn ceil_seconds(time: Duration) -> u64 {
    time.as_secs().saturating_add(u64::from(time.subsec_nanos() > 0))
}

/// Converts a count or a number of seconds to the type that brokers' APIs use.
pub fn saturating_i32(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

/// Implements [`Source::extend`] as a release whose delay is the new lease. That works on SQS and
/// Pub/Sub: there, both operations only set how long the message stays hidden, and its receipt
/// stays valid during that time.
///
/// # Errors
/// Those of [`Source::settle`].
pub async fn extend_by_release(
    source: &dyn Source,
    receipt: Receipt,
    lease: Duration,
) -> Result<(), SettleError> {
    let extension = Settlement { receipt, action: Action::Release(lease) };
    source.settle(vec![extension]).await.pop().unwrap_or(Ok(()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_rounded_up() {
        let table = [(0, 0), (1, 1), (999, 1), (1_000, 1), (1_001, 2), (43_200_000, 43_200)];
        for (millis, seconds) in table {
            assert_eq!(ceil_seconds(Duration::from_millis(millis)), seconds, "{millis} ms");
        }
    }
}
