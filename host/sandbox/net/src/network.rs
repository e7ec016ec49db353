//! Holds the limits and settings that all handlers' connections share, and creates each handler's
//! `Connector`, which opens its sockets.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::TextError;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::StoreServers;
use pumphouse_protocol::network::HttpGrant;

use crate::connector::Connector;
use crate::dns::{self, Resolver};
use crate::limit::{Limits, MAX_CONNECTIONS_PER_TENANT};
use crate::proxy::Proxies;
use crate::reserved::ReservedServers;
use crate::roots::{NO_ROOTS, parse_roots, read_roots};

/// The host's settings for the connections of handlers.
#[derive(Debug, Clone, Default)]
pub struct NetworkSettings {
    /// PEM files with certificate authorities to trust in addition to the system's.
    pub ca_files: Vec<PathBuf>,
    /// The host's addresses for the admin API and for metrics. No handler connects to them.
    pub admin_addresses: Vec<SocketAddr>,
    /// The servers of the host's store. `grants.tcp` can't reach them.
    pub store_servers: Option<Arc<dyn StoreServers>>,
    /// The process's limit on open files, if it has one. Connections use at most half of that
    /// limit.
    pub max_open_files: Option<u64>,
}

/// The resources that the connections of all tenants share.
#[derive(Debug)]
pub struct Network {
    ca_files: Vec<PathBuf>,
    lookup_limits: Limits,
    proxies: Arc<Proxies>,
    reserved: Arc<ReservedServers>,
    active_limits: Limits,
    idle_limits: Limits,
    /// The trusted certificate authorities, as DER. They are read only when a handler first needs
    /// them, because reading takes milliseconds.
    roots: OnceLock<Vec<Bytes>>,
}

impl Network {
    /// `variable` reads one of the host's environment variables. These variables name the host's
    /// proxy, and the servers from which the host gets its cloud credentials.
    pub fn new(settings: NetworkSettings, variable: impl Fn(&str) -> Option<String>) -> Self {
        let active_limits = Limits::for_connections(settings.max_open_files);
        if active_limits.max_per_tenant < MAX_CONNECTIONS_PER_TENANT {
            tracing::warn!(
                connections_per_tenant = active_limits.max_per_tenant,
                "open file limit reduces HTTP concurrency: raise the hard limit to 8192"
            );
        }

        let mut reserved = ReservedServers::new(settings.admin_addresses, &variable);
        reserved.store = settings.store_servers;
        Self {
            ca_files: settings.ca_files,
            lookup_limits: dns::limits(),
            proxies: Arc::new(Proxies::from_variables(&variable)),
            reserved: Arc::new(reserved),
            active_limits,
            idle_limits: Limits::for_connections(settings.max_open_files),
            roots: OnceLock::new(),
        }
    }

    /// Creates the connector for one version of a handler.
    pub fn connector(&self, handler: &str, grant: &HttpGrant) -> Connector {
        let tenant = tenant_of(handler);
        Connector {
            handler: handler.to_owned(),
            grant: grant.clone(),
            active_limit: self.active_limits.for_tenant(tenant),
            idle_limit: self.idle_limits.for_tenant(tenant),
            last_logged: Mutex::default(),
            resolver: Resolver(self.lookup_limits.for_tenant(tenant)),
            reserved: self.reserved.clone(),
            proxies: self.proxies.clone(),
        }
    }

    /// The trusted certificate authorities, as DER. Empty if no rule allows HTTPS. May read files.
    ///
    /// # Errors
    /// A file is unreadable or invalid, or there is no trusted certificate authority. Failures
    /// aren't cached, so the next deployment tries again.
    pub fn roots(&self, grant: &HttpGrant) -> Result<Vec<Bytes>, TextError> {
        if !grant.allows_https() {
            return Ok(Vec::new());
        }

        let roots = self.roots_for_tcp()?;
        if roots.is_empty() {
            return Err(NO_ROOTS.into());
        }
        Ok(roots)
    }

    /// Like [`Self::roots`], but an empty list is no error, because TCP also works without TLS.
    ///
    /// # Errors
    /// A file is unreadable or invalid.
    pub fn roots_for_tcp(&self) -> Result<Vec<Bytes>, TextError> {
        if let Some(roots) = self.roots.get() {
            return Ok(roots.clone());
        }

        let roots = read_roots(&self.ca_files)?;
        if parse_roots(&roots).is_err() {
            return Ok(Vec::new());
        }
        Ok(self.roots.get_or_init(|| roots).clone())
    }

    /// Forgets the tenants that have no connector and no connection.
    pub fn forget_unused_tenants(&self) {
        for limits in [&self.lookup_limits, &self.active_limits, &self.idle_limits] {
            limits.forget_unused();
        }
    }

    /// Whether all tenants together have as many connections as the host allows.
    pub fn is_full(&self) -> bool {
        self.active_limits.is_exhausted() && self.idle_limits.is_exhausted()
    }

    /// The tenants that must give up their idle TCP connections. Normally these are the tenants
    /// that have reached their own limit. If the host is full, this returns every tenant with at
    /// least the average number of connections. Choosing only the largest tenant wouldn't be
    /// enough, because it may have no idle connection to close.
    pub fn tenants_to_reclaim_from(&self) -> BTreeSet<String> {
        let mut usage = BTreeMap::new();
        self.active_limits.add_usage(&mut usage);
        self.idle_limits.add_usage(&mut usage);

        let threshold = if self.is_full() {
            usage.values().sum::<usize>().div_ceil(usage.len().max(1))
        } else {
            self.active_limits.max_per_tenant + self.idle_limits.max_per_tenant
        };
        usage.retain(|_, connections| *connections >= threshold);
        usage.into_keys().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use pumphouse_protocol::network::{DialError, HttpRule};
    use tokio::time::Instant;

    use super::*;
    use crate::connector::GrantedServer;

    #[test]
    fn only_the_tenants_with_the_most_connections_lose_idle_ones() {
        let settings = NetworkSettings { max_open_files: Some(64), ..NetworkSettings::default() };
        let network = Network::new(settings, |_| None);
        let mut permits = Vec::new();

        // The host allows 16 active and 16 idle connections. A tenant may have 8 of each kind, and
        // its first of each kind doesn't count towards the host's 16.
        for (tenant, count, is_full, expected) in [
            ("modest", 1, false, vec![]),
            ("large", 7, false, vec![]),
            ("at-limit", 8, false, vec!["at-limit"]),
            ("small", 4, true, vec!["at-limit", "large"]),
        ] {
            for limits in [&network.active_limits, &network.idle_limits] {
                let limit = limits.for_tenant(tenant);
                permits.extend((0..count).map(|_| limit.try_acquire().unwrap()));
            }
            assert_eq!(network.is_full(), is_full, "{tenant}");
            assert_eq!(Vec::from_iter(network.tenants_to_reclaim_from()), expected);
        }
    }

    #[tokio::test]
    async fn a_rule_for_any_host_does_not_reveal_which_names_exist() {
        let grant = HttpGrant { rules: vec![HttpRule::parse("http://*").unwrap()] };
        let network = Network::new(NetworkSettings::default(), |_| None);
        let connector = network.connector("acme/hooks", &grant);

        // These names resolve without a network. The first is a private address, the second is
        // 169.254.169.254 (a metadata service), and the third is invalid.
        for host in ["127.1", "169.254.43518", "no..name"] {
            let server = GrantedServer { host, port: 80, allows_private: false, is_named: false };
            let deadline = Instant::now() + Duration::from_secs(60);
            let failure = connector.find_addresses(&server, deadline).await.unwrap_err();
            assert!(matches!(failure, DialError::Dns(_)), "{host}");
            assert_eq!(failure.to_string(), "no public address found", "{host}");
        }
    }
}
