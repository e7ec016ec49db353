//! A test helper that runs both halves of outgoing HTTP in one process: the host's network, which
//! opens sockets, and the HTTP clients, which normally run in each tenant's worker process.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_net::{Connector, GrantedSocket, Network, NetworkSettings};
use pumphouse_outbound::{Dialer, HttpClient, HttpClients, HttpSettings, Socket};
use pumphouse_protocol::network::{DialError, HttpGrant, SocketRequest};

pub(crate) struct Host {
    network: Network,
    settings: HttpSettings,
    tenants: Mutex<BTreeMap<String, HttpClients>>,
}

impl Default for Host {
    fn default() -> Self {
        Self::new(NetworkSettings::default(), |_| None)
    }
}

impl Host {
    pub(crate) fn new(
        settings: NetworkSettings,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Self {
        let NetworkSettings { admin_addresses, max_open_files, .. } = settings.clone();
        Self {
            network: Network::new(settings, variable),
            settings: HttpSettings { admin_addresses, max_open_files, mock: None },
            tenants: Mutex::default(),
        }
    }

    pub(crate) fn create_client(&self, handler: &str, grant: &HttpGrant) -> HttpClient {
        let mut tenants = self.tenants.lock();
        let entry = tenants.entry(tenant_of(handler).to_owned());
        let clients = entry.or_insert_with(|| HttpClients::new(self.settings.clone()));
        clients.set_roots(self.network.roots(grant).unwrap());
        clients.create(grant, DirectDialer(self.network.connector(handler, grant))).unwrap()
    }

    pub(crate) fn close_expired(&self) {
        self.tenants.lock().values().for_each(HttpClients::close_expired);
    }
}

#[derive(Debug)]
struct DirectDialer(Connector);

impl Dialer for DirectDialer {
    fn dial(&self, request: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>> {
        Box::pin(async move {
            let GrantedSocket { stream, is_private, permit } = self.0.connect(request).await?;
            Ok(Socket { stream, is_private, guard: Some(Box::new(permit)) })
        })
    }
}
