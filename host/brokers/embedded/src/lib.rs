//! The embedded broker: message queues without a server, in memory or durable on SQLite.
//!
//! It counts every delivery exactly, including those whose lease expired. Messages with the same
//! ordering key stay in order, even when they are redelivered. The durable broker confirms a change
//! only after it is on the disk.
//!
//! # Example
//!
//! ```
//! use std::sync::Arc;
//! use std::time::Duration;
//!
//! use pumphouse_embedded::EmbeddedQueues;
//! use pumphouse_contract::ports::{Action, ReceiveRequest, Settlement};
//! use pumphouse_contract::{Clock, Outgoing};
//!
//! # async fn example(clock: Arc<dyn Clock>) -> Result<(), Box<dyn std::error::Error>> {
//! let broker = EmbeddedQueues::memory(clock);
//! broker.create("orders").await?;
//! broker.sink("orders")?.publish(Outgoing { body: "hello".into(), ..Outgoing::default() }).await?;
//!
//! let source = broker.source("orders")?;
//! let request = ReceiveRequest { max: 1, wait: Duration::ZERO, lease: Duration::from_secs(30) };
//! let delivery = source.receive(request).await?.remove(0);
//! assert_eq!(delivery.message.body, "hello");
//!
//! source.settle(vec![Settlement { receipt: delivery.receipt, action: Action::Remove }]).await;
//! # Ok(())
//! # }
//! # struct Stopped;
//! # impl Clock for Stopped {
//! #     fn wall(&self) -> pumphouse_contract::Timestamp { pumphouse_contract::Timestamp(0) }
//! #     fn mono(&self) -> pumphouse_contract::Mono { Default::default() }
//! # }
//! # tokio::runtime::Runtime::new().unwrap().block_on(example(Arc::new(Stopped))).unwrap();
//! ```
//!
//! # Modules
//!
//! The crate has four layers. Each uses only the layers listed before it. All may use `error`,
//! `limits` and `quota`.
//!
//! 1. `queue` decides which message is delivered next. It works in memory, for both kinds of
//!    broker.
//! 2. `disk` commits changes to SQLite, and then applies them to the queues.
//! 3. `backend` applies each operation either directly or through `disk`.
//! 4. `source`, `sink` and `handle` are the public interface. `broker` adapts it to a host.

mod backend;
mod broker;
mod disk;
mod error;
mod handle;
mod limits;
mod queue;
mod quota;
mod sink;
mod source;

pub use broker::EmbeddedBroker;
pub use error::{BrokerError, StorageError};
pub use handle::EmbeddedQueues;
pub use limits::Limits;
pub use sink::message_size;
pub use source::CAPABILITIES;
