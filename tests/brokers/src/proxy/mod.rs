//! A proxy between a client and a broker that counts requests and simulates faults.
//!
//! A test adds *rules*, each of which says what happens to certain requests. Rules are checked in
//! the order in which they were added, and the first that applies is used. The proxy runs in the
//! caller's runtime.
//!
//! Each [`Protocol`] has a module with an example: [`sqs`](crate::sqs), [`grpc`](crate::grpc) and
//! [`remoting`](crate::remoting). That module splits a connection into requests, and adds the faults
//! that only its protocol has.

mod connection;
mod network;
mod protocol;
mod quota;
mod rules;
mod traffic;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use tokio::time::timeout;

pub(crate) use connection::Connection;
pub use network::Network;
pub(crate) use network::Serve;
pub(crate) use protocol::Action;
pub use protocol::Protocol;
pub use quota::{Quota, Rate};
pub use rules::{Applied, RuleBuilder};
pub(crate) use traffic::{InFlight, Traffic};

/// A running proxy. Dropping it closes all connections.
pub struct Proxy<P: Protocol> {
    pub(crate) network: Network,
    /// The address that clients are given. A proxy for RocketMQ has further ports, which clients
    /// learn there.
    pub(crate) address: SocketAddr,
    pub(crate) traffic: Arc<Traffic<P>>,
}

impl<P: Protocol> Proxy<P> {
    /// Starts a rule for an operation. Complete the rule with an action, as in
    /// `on("X").nth(2).drop_after()`.
    pub fn on(&self, operation: impl Into<P::Operation>) -> RuleBuilder<'_, P> {
        self.traffic.rules.on(operation.into())
    }

    /// Simulates faults of the connections.
    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// The service's quota for administrative requests.
    #[must_use]
    pub fn quota(&self) -> &Quota {
        &self.traffic.quota
    }

    /// Removes all rules. Requests that already hang stay that way.
    pub fn clear_rules(&self) {
        self.traffic.rules.clear();
    }

    /// Requests by operation since the start or the last [`reset`](Self::reset). Includes those
    /// that rules reject or drop.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<P::Operation, u64> {
        self.traffic.counts.borrow().clone()
    }

    /// Requests of one operation.
    #[must_use]
    pub fn count(&self, operation: impl Into<P::Operation>) -> u64 {
        self.counts().get(&operation.into()).copied().unwrap_or_default()
    }

    /// Requests of one operation that have no answer yet, or streams that are still open.
    #[must_use]
    pub fn in_flight(&self, operation: impl Into<P::Operation>) -> u64 {
        self.traffic.in_flight.lock().get(&operation.into()).copied().unwrap_or_default()
    }

    /// When the last 4,096 requests or streams of one operation ended.
    #[must_use]
    pub fn end_times(&self, operation: impl Into<P::Operation>) -> Vec<SystemTime> {
        self.traffic.end_times.lock().get(&operation.into()).cloned().unwrap_or_default().into()
    }

    /// The last 4,096 requests, oldest first.
    #[must_use]
    pub fn requests(&self) -> Vec<<P::Request as ToOwned>::Owned> {
        self.traffic.requests.lock().iter().cloned().collect()
    }

    /// Waits until an operation was requested this many times in total. Returns false if the time
    /// is over first.
    pub async fn wait_for(
        &self,
        operation: impl Into<P::Operation>,
        count: u64,
        limit: Duration,
    ) -> bool {
        let operation = operation.into();
        let mut counts = self.traffic.counts.subscribe();
        let reached = counts.wait_for(|counts| *counts.get(&operation).unwrap_or(&0) >= count);
        timeout(limit, reached).await.is_ok()
    }

    /// Sets all counts to 0 and removes the recorded requests. Keeps the rules.
    pub fn reset(&self) {
        let mut requests = self.traffic.requests.lock();
        requests.clear();
        self.traffic.counts.send_modify(BTreeMap::clear);
    }
}
