use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::forwarder::{Forwarder, Shared};
use super::rule::{Request, RuleBuilder};
use crate::faults::Network;
use crate::{Error, RocketMq};

/// A running proxy in front of a name server and its brokers. Closed when dropped.
#[derive(Debug)]
pub struct RemotingProxy {
    network: Network,
    namesrv: SocketAddr,
    shared: Arc<Shared>,
}

impl RemotingProxy {
    /// Listens on free ports of loopback, one for the name server and one for each broker. The
    /// servers can restart while the proxy runs.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(servers: &RocketMq) -> Result<Self, Error> {
        let shared = Arc::<Shared>::default();
        let mut network = Network::default();
        let mut addresses = Vec::new();
        for broker in servers.brokers() {
            let forwarder = Forwarder::new(broker.clone(), Vec::new(), shared.clone());
            let (address, _) = network.listen(|_| forwarder).await?;
            addresses.push((broker, address.to_string()));
        }
        let forwarder = Forwarder::new(servers.namesrv(), addresses, shared.clone());
        let (namesrv, _) = network.listen(|_| forwarder).await?;
        Ok(Self { network, namesrv, shared })
    }

    /// The address of the name server's proxy, `127.0.0.1:PORT`. Its answers contain the addresses
    /// of the brokers' proxies.
    #[must_use]
    pub fn namesrv(&self) -> String {
        self.namesrv.to_string()
    }

    /// Starts a rule for a request code. The action completes it, as in
    /// `on(…).nth(2).drop_after()`.
    pub fn on(&self, code: i32) -> RuleBuilder<'_> {
        RuleBuilder::new(&self.shared.rules, code)
    }

    /// Simulates faults of the connections.
    #[must_use]
    pub fn network(&self) -> &Network {
        &self.network
    }

    /// Removes all rules.
    pub fn clear_rules(&self) {
        self.shared.rules.clear();
    }

    /// Requests by code since the start or the last [`reset`](Self::reset). Includes those that
    /// rules reject or drop.
    #[must_use]
    pub fn counts(&self) -> BTreeMap<i32, u64> {
        let counts = self.shared.request_log.counts();
        counts.into_iter().filter_map(|(code, count)| Some((code.parse().ok()?, count))).collect()
    }

    /// Requests of one code.
    #[must_use]
    pub fn count(&self, code: i32) -> u64 {
        self.shared.request_log.count(&code.to_string())
    }

    /// Requests of one code that have no answer yet.
    #[must_use]
    pub fn in_flight(&self, code: i32) -> u64 {
        self.shared.request_log.in_flight(&code.to_string())
    }

    /// The last 4,096 requests, oldest first.
    #[must_use]
    pub fn requests(&self) -> Vec<Request> {
        self.shared.request_log.requests()
    }

    /// Waits until a code was requested this many times in total. Returns false if the time is over
    /// first.
    pub async fn wait_for(&self, code: i32, count: u64, limit: Duration) -> bool {
        self.shared.request_log.wait_for(&code.to_string(), count, limit).await
    }

    /// Sets all counts to 0 and removes the recorded requests. Keeps the rules.
    pub fn reset(&self) {
        self.shared.request_log.reset();
    }
}
