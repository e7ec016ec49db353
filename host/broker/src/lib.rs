//! The embedded broker: message queues without a server, in memory or durable on SQLite.
//!
//! It counts every delivery exactly, including those whose lease expired. Messages with the same ordering key stay in
//! order, even when they are redelivered. The durable broker confirms a change only after it is on the disk.
//!
//! Both brokers share the queue logic in `ledger.rs`. The durable one commits each change before anyone sees it.

mod broker;
mod codec;
mod error;
mod ledger;
mod limits;
mod lock;
mod ops;
mod peek;
mod queue;
mod recent;
mod reserve;
mod settling;
mod sink;
mod source;
mod store;
mod writer;

pub use broker::Broker;
pub use error::{BrokerError, StoreError};
pub use limits::Limits;
pub use source::CAPABILITIES;
