//! A proxy between a client and an SQS or SNS server that simulates faults.
//!
//! It supports HTTP/1.1 without TLS. It counts requests by operation, and applies rules:
//!
//! ```no_run
//! # use std::time::Duration;
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::{Fauxqs, proxy::Proxy};
//!
//! let server = Fauxqs::start().await?;
//! let proxy = Proxy::start(&server.endpoint()).await?;
//! // The third receive gets no answer.
//! let hung = proxy.on("ReceiveMessage").nth(3).hang();
//! // … a client works against `proxy.endpoint()` …
//! assert!(proxy.wait_for("ReceiveMessage", 4, Duration::from_secs(30)).await);
//! assert_eq!(hung.count(), 1);
//! # Ok(())
//! # }
//! ```
//!
//! The operation comes from the header `X-Amz-Target` (`ReceiveMessage` for `AmazonSQS.ReceiveMessage`), or from the
//! form parameter `Action`. [`ANY`] matches every operation. Rules are checked in the order in which they were added,
//! and the first that applies is used. The proxy replaces the server's address in queue URLs by its own, so that
//! clients keep using the proxy.
//!
//! The proxy runs in the caller's runtime. Dropping it closes all connections.

pub mod edit;
mod exchange;
mod rule;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::Error;
use crate::faults::Door;
pub use crate::faults::{ANY, Applied, Seen};
use exchange::Exchange;
pub use rule::On;

/// A running proxy. Closed when dropped.
#[derive(Debug)]
pub struct Proxy {
    door: Door,
    exchange: Arc<Exchange>,
}

impl Proxy {
    /// Listens on a free port of loopback and forwards to `upstream`, which is `http://HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(upstream: &str) -> Result<Self, Error> {
        let (door, exchange) = Door::open(|own| Arc::new(Exchange::new(upstream, own))).await?;
        Ok(Self { door, exchange })
    }

    /// `http://127.0.0.1:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.door.host())
    }

    /// Starts a rule for an operation. The action completes it, as in `on("X").nth(2).hang()`.
    pub fn on(&self, operation: &str) -> On<'_> {
        On::new(&self.exchange.rules, operation)
    }

    /// Closes every connection and refuses new ones until [`heal`](Self::heal). Returns when all are closed.
    pub async fn cut_all(&self) {
        self.door.refuse().await;
        self.door.close_all().await;
    }

    /// Closes every connection, like a load balancer that restarts. New connections work.
    pub async fn cut_once(&self) {
        self.door.close_all().await;
    }

    /// Stops all data on open connections without closing them, like a router that lost their state. New connections
    /// work. A stopped connection stays open until the client or the proxy closes it.
    pub fn half_open(&self) {
        self.exchange.valve.freeze();
    }

    /// Limits each connection to this many bytes per second in each direction. 0 removes the limit.
    pub fn slow(&self, bytes_per_second: u64) {
        self.exchange.valve.limit(bytes_per_second);
    }

    /// Accepts connections again, and removes all rules and limits. Requests and connections that already hang stay
    /// that way. Counts are kept.
    pub async fn heal(&self) {
        self.exchange.rules.clear();
        self.exchange.valve.limit(0);
        self.door.accept().await;
    }

    /// Requests by operation since the start or the last [`reset`](Self::reset). Includes those that rules reject or
    /// drop.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.exchange.journal.counts()
    }

    /// Requests of one operation, or of [`ANY`].
    #[must_use]
    pub fn count(&self, operation: &str) -> u64 {
        self.exchange.journal.count(operation)
    }

    /// Requests of one operation, or of [`ANY`], that have no answer yet. An answer counts from its headers on.
    #[must_use]
    pub fn in_flight(&self, operation: &str) -> u64 {
        self.exchange.journal.in_flight(operation)
    }

    /// The last 4,096 requests, oldest first. Bodies are cut off after 16 KiB.
    #[must_use]
    pub fn requests(&self) -> Vec<Seen> {
        self.exchange.journal.requests()
    }

    /// Waits until an operation was requested this many times in total. Returns false if the time is over first.
    pub async fn wait_for(&self, operation: &str, count: u64, limit: Duration) -> bool {
        self.exchange.journal.wait_for(operation, count, limit).await
    }

    /// The number of open client connections.
    #[must_use]
    pub fn open_connections(&self) -> u64 {
        self.exchange.valve.open()
    }

    /// Sets all counts to 0 and removes the recorded requests. Keeps the rules.
    pub fn reset(&self) {
        self.exchange.journal.reset();
    }
}
