//! A proxy between a client and a gRPC server that simulates faults.
//!
//! It supports HTTP/2 without TLS. It counts calls by the name of their method, such as `Pull`, `Acknowledge` or
//! `StreamingPull`, and applies rules:
//!
//! ```no_run
//! # use std::time::Duration;
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::{PubsubEmulator, grpc::{GrpcProxy, code}};
//!
//! let server = PubsubEmulator::start().await?;
//! let proxy = GrpcProxy::start(&server.endpoint()).await?;
//! // The first acknowledgement reaches the server, but its answer is lost. The second is rejected.
//! let lost = proxy.on("Acknowledge").nth(1).drop_after();
//! let refused = proxy.on("Acknowledge").times(1).status(code::UNAVAILABLE, "busy");
//! // … a client works against `proxy.endpoint()` …
//! assert!(proxy.wait_for("Acknowledge", 2, Duration::from_secs(30)).await);
//! assert_eq!((lost.count(), refused.count()), (1, 1));
//! # Ok(())
//! # }
//! ```
//!
//! Rules are checked in the order in which they were added, and the first that applies is used. The proxy checks them
//! when the request has arrived completely. If the method's name starts with `Streaming`, it checks them after the
//! first message. Answers are forwarded as they arrive, unless a rule needs them completely.
//!
//! Each client connection has its own connection to the server, and both end together. If the server is down, clients
//! therefore see closed connections. HTTP/1.1 connections, for example from REST clients, are forwarded without counts
//! and rules. The faults of connections apply to them too.
//!
//! The proxy runs in the caller's runtime. Dropping it closes all connections.

mod body;
pub mod code;
mod message;
mod rule;
mod tally;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::Error;
use crate::faults::Door;
pub use crate::faults::{ANY, Applied, Seen};
pub use rule::On;
use tally::Side;
use wire::Wire;

/// A running proxy. Closed when dropped.
#[derive(Debug)]
pub struct GrpcProxy {
    door: Door,
    wire: Arc<Wire>,
}

impl GrpcProxy {
    /// Listens on a free port of loopback and forwards to `upstream`, which is `http://HOST:PORT` or `HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(upstream: &str) -> Result<Self, Error> {
        let (door, wire) = Door::open(|_| Arc::new(Wire::new(upstream))).await?;
        Ok(Self { door, wire })
    }

    /// `http://127.0.0.1:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.host())
    }

    /// `127.0.0.1:PORT`, the format of `PUBSUB_EMULATOR_HOST`.
    #[must_use]
    pub fn host(&self) -> String {
        self.door.host()
    }

    /// Starts a rule for a method. The action completes it, as in `on("X").nth(2).hang()`.
    pub fn on(&self, method: &str) -> On<'_> {
        On::new(&self.wire.rules, method)
    }

    /// Ends every open stream with this status, between two messages of its answer. A stream is a call of a method
    /// whose name starts with `Streaming`. New streams work.
    pub fn reset_streams(&self, code: u32) {
        self.wire.reset_streams(code);
    }

    /// Closes every connection, like a load balancer that restarts, and returns when all are closed. New connections
    /// work.
    pub async fn cut(&self) {
        self.door.close_all().await;
    }

    /// Refuses new connections, or accepts them again, from the time it returns. Open connections stay open. To
    /// simulate a server that is down, call `refuse(true)` and then [`cut`](Self::cut).
    pub async fn refuse(&self, refuse: bool) {
        if refuse { self.door.refuse().await } else { self.door.accept().await }
    }

    /// Stops all data on open connections without closing them, like a router that lost their state. New connections
    /// work. A stopped connection stays open until the client or [`cut`](Self::cut) closes it.
    pub fn half_open(&self) {
        self.wire.valve.freeze();
    }

    /// Limits each connection to this many bytes per second in each direction. 0 removes the limit.
    pub fn slow(&self, bytes_per_second: u64) {
        self.wire.valve.limit(bytes_per_second);
    }

    /// Accepts connections again, and removes all rules and limits. Calls and connections that already hang stay that
    /// way. Counts are kept.
    pub async fn heal(&self) {
        self.wire.rules.clear();
        self.wire.valve.limit(0);
        self.door.accept().await;
    }

    /// Calls by method since the start or the last [`reset`](Self::reset). Includes those that rules reject or drop.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<String, u64> {
        self.wire.journal.counts()
    }

    /// Calls of one method, or of [`ANY`].
    #[must_use]
    pub fn count(&self, method: &str) -> u64 {
        self.wire.journal.count(method)
    }

    /// Calls of one method, or of [`ANY`], that haven't ended. For a streaming method, these are the open streams.
    #[must_use]
    pub fn in_flight(&self, method: &str) -> u64 {
        self.wire.journal.in_flight(method)
    }

    /// Messages of one method, or of [`ANY`], that were forwarded to the server. A stream may have many.
    #[must_use]
    pub fn stream_up(&self, method: &str) -> u64 {
        self.wire.tally.count(Side::Up, method)
    }

    /// Messages of one method, or of [`ANY`], that came from the server.
    #[must_use]
    pub fn stream_down(&self, method: &str) -> u64 {
        self.wire.tally.count(Side::Down, method)
    }

    /// The last 4,096 calls, oldest first. Each has its first message in protobuf format, cut off after 16 KiB.
    #[must_use]
    pub fn requests(&self) -> Vec<Seen> {
        self.wire.journal.requests()
    }

    /// Waits until a method was called this many times in total. Returns false if the time is over first.
    pub async fn wait_for(&self, method: &str, count: u64, limit: Duration) -> bool {
        self.wire.journal.wait_for(method, count, limit).await
    }

    /// The number of open client connections.
    #[must_use]
    pub fn open_connections(&self) -> u64 {
        self.wire.valve.open()
    }

    /// Sets all counts to 0 and removes the recorded calls. Keeps the rules.
    pub fn reset(&self) {
        self.wire.journal.reset();
        self.wire.tally.reset();
    }
}
