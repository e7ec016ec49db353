//! Redis Streams, on Redis 7 or later and on Valkey. `docs/adr/0123-redis-streams.md` has the
//! reasons for the design.
//!
//! A host uses it through [`RedisBroker`]:
//!
//! ```
//! use pumphouse_broker_common::Brokers;
//! use pumphouse_redis::RedisBroker;
//!
//! let brokers = Brokers::new().with(RedisBroker);
//! assert_eq!(brokers.keys(), ["redis"]);
//! ```
//!
//! A source is a stream and a consumer group. Redis keeps a list of the group's *pending* entries,
//! which were delivered but not acknowledged. For each, it stores the number of deliveries, and the
//! *idle time* since the last one.
//!
//! Redis has no leases or delays, so we keep both in the pending entries. An entry is *due*, which
//! means ready for another delivery, when it has been idle for long enough:
//!
//! - A leased entry belongs to a consumer whose name includes the lease's length in milliseconds.
//!   An entry of the consumer `pumphouse-60000` is due after a minute.
//! - Delays vary too much to have a consumer for each. So all deferred entries belong to the
//!   consumer `pumphouse`, and are due after seven idle days. Redis lets us set an entry's idle
//!   time. To delay an entry for a minute, we set it to one minute short of seven days.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `broker` reads the configuration, and `connection` opens sources and destinations.
//! 2. `source` receives and settles, and `sink` publishes. `server` has what they share.
//! 3. `provision` creates and checks streams. `search` decides when a source looks for due entries,
//!    `watcher` waits for new ones, `archive` copies oversized ones, and `losses` reports deleted
//!    ones.
//! 4. `client` connects, `scripts` loads the folder `lua`, and `wire` converts entries to messages
//!    and back.
//! 5. `settings` has the plain data.

mod archive;
mod broker;
mod client;
mod connection;
mod losses;
mod provision;
mod scripts;
mod search;
mod server;
mod settings;
mod sink;
mod source;
mod watcher;
mod wire;

pub use crate::broker::RedisBroker;
