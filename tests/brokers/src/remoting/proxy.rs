//! Starts the test proxy for RocketMQ.

use super::forwarder::Forwarder;
use super::protocol::Remoting;
use crate::proxy::{Network, Proxy, Traffic};
use crate::{Error, RocketMq};

/// The proxy in front of a name server and its brokers.
pub type RemotingProxy = Proxy<Remoting>;

impl RemotingProxy {
    /// Listens on free ports of loopback, one for the name server and one for each broker. The
    /// servers can restart while the proxy runs.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(servers: &RocketMq) -> Result<Self, Error> {
        let traffic = Traffic::new();
        let mut network = Network::default();
        let mut addresses = Vec::new();
        for broker in servers.brokers() {
            let forwarder = Forwarder::new(broker.clone(), Vec::new(), traffic.clone());
            let address = network.listen(|_| forwarder).await?;
            addresses.push((broker, address.to_string()));
        }
        let forwarder = Forwarder::new(servers.namesrv(), addresses, traffic.clone());
        let address = network.listen(|_| forwarder).await?;
        Ok(Self { network, address, traffic })
    }

    /// The address of the name server's proxy, `127.0.0.1:PORT`. Its answers contain the addresses
    /// of the brokers' proxies.
    #[must_use]
    pub fn namesrv(&self) -> String {
        self.address.to_string()
    }
}
