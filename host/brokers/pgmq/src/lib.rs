//! Queues in PostgreSQL. The tables are those of [pgmq](https://github.com/pgmq/pgmq), so its
//! clients can send and read messages. The statements are our own; ADR 85 says why.
//!
//! A host uses it through [`PgmqBroker`]:
//!
//! ```
//! use pumphouse_broker_common::Brokers;
//! use pumphouse_pgmq::PgmqBroker;
//!
//! let brokers = Brokers::new().with(PgmqBroker);
//! assert_eq!(brokers.keys(), ["pgmq"]);
//! ```
//!
//! A message is a row. A receive raises its `read_ct`, which is the delivery count. A lease or a
//! delay sets `vt`, the time at which the message is due.
//!
//! To *print* a row is to convert its `jsonb` to text.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and destinations.
//! 2. `source`, `rows`, `sink` and `provision` run the statements in the folder `sql`.
//! 3. `queue` puts a queue's name into a statement, and `pool` runs it. `statements` prepares the
//!    frequent ones, unless `pooler` detects a connection pooler such as PgBouncer.
//! 4. `wire` converts messages to rows and back.

mod broker;
mod connection;
mod key_index;
mod pool;
mod pooler;
mod provision;
mod queue;
mod rows;
mod sink;
mod source;
mod statements;
mod wire;

pub use crate::broker::PgmqBroker;
pub use crate::connection::{HoldsDeadLetters, Pgmq};
pub use crate::source::{Order, broker_count};
