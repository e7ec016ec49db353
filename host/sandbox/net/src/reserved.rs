//! The *reserved* servers, which no rule in a handler's grants can allow. A handler that reached
//! one, such as the admin API or a cloud's metadata service, would gain the host's own privileges.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use http::Uri;
use pumphouse_contract::ports::StoreServers;
use pumphouse_protocol::network::{DialError, HttpRule, Refusal};

use crate::address::{self, known_addresses};
use crate::dns::Resolver;
use crate::target::Target;

/// The variables that tell the clouds' SDKs where to get the host's credentials.
const CREDENTIAL_VARIABLES: [&str; 3] = [
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_EC2_METADATA_SERVICE_ENDPOINT",
    "GCE_METADATA_HOST",
];

const PROXY_VARIABLES: [&str; 6] =
    ["ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY", "all_proxy", "http_proxy", "https_proxy"];

/// A name or an address, and a port.
type Server = (String, u16);

/// The host's admin addresses, the servers that have its credentials, its proxies and its store.
#[derive(Debug)]
pub struct ReservedServers {
    admin: Vec<SocketAddr>,
    credential_servers: Vec<Server>,
    proxies: Vec<Server>,
    pub(crate) store: Option<Arc<dyn StoreServers>>,
}

impl ReservedServers {
    /// `variable` reads one of the host's environment variables.
    pub fn new(admin: Vec<SocketAddr>, variable: impl Fn(&str) -> Option<String>) -> Self {
        let read = |names: &[&str]| -> Vec<Server> {
            names.iter().filter_map(|name| parse_server(&variable(name)?)).collect()
        };
        let credential_servers = read(&CREDENTIAL_VARIABLES);
        Self { admin, credential_servers, proxies: read(&PROXY_VARIABLES), store: None }
    }

    /// Refuses a server if any of its addresses is reserved.
    pub(crate) async fn check(
        &self,
        host: &str,
        port: u16,
        addresses: &[IpAddr],
        resolver: &Resolver,
    ) -> Result<(), DialError> {
        self.check_without_lookup(host, port, addresses)?;

        // A handler could reach a credential server under another name, so compare the addresses
        // too. That needs a DNS lookup of the credential server, and the handler's request fails if
        // the lookup does. To spare requests to public servers that risk, compare only if the
        // handler's server has a private address.
        if address::has_private(addresses)
            && reaches_one_of(&self.credential_servers, port, addresses, resolver).await?
        {
            return Err(Refusal::Metadata.into());
        }
        Ok(())
    }

    /// Refuses the host's proxies and the servers of its store. Only `grants.tcp` needs this check,
    /// because a handler could abuse these servers only through a raw socket.
    pub(crate) async fn check_tcp(
        &self,
        port: u16,
        addresses: &[IpAddr],
        resolver: &Resolver,
    ) -> Result<(), DialError> {
        if reaches_one_of(&self.proxies, port, addresses, resolver).await? {
            return Err(Refusal::Proxy.into());
        }

        let Some(store) = &self.store else { return Ok(()) };
        let servers = store.list().await.map_err(|_| DialError::Unavailable)?;
        if reaches_one_of(&servers, port, addresses, resolver).await? {
            return Err(Refusal::Store.into());
        }
        Ok(())
    }

    /// Returns why a server is reserved. `None` if it isn't, or if only a DNS lookup could tell.
    pub fn find_by_name(&self, host: &str, port: u16) -> Option<Refusal> {
        self.check_without_lookup(host, port, &known_addresses(host)).err()
    }

    /// Checks a request's server as far as that is possible without a DNS lookup. This is for a
    /// handler's tests, in which a mock answers the requests and nothing connects.
    ///
    /// # Errors
    /// The server is reserved, or it is private and the rule doesn't allow that.
    pub fn check_url(&self, target: &Target, rule: &HttpRule) -> Result<(), Refusal> {
        if let Some(refusal) = self.find_by_name(&target.host, target.port) {
            return Err(refusal);
        }
        if address::has_private(&known_addresses(&target.host)) && !rule.allows_private() {
            return Err(Refusal::Private);
        }
        Ok(())
    }

    fn check_without_lookup(
        &self,
        host: &str,
        port: u16,
        addresses: &[IpAddr],
    ) -> Result<(), Refusal> {
        if self.admin.iter().any(|admin| any_reaches(addresses, port, *admin)) {
            return Err(Refusal::Admin);
        }

        if addresses.iter().any(|ip| address::is_metadata(*ip))
            || address::is_metadata_host(host)
            || self.credential_servers.contains(&(host.to_owned(), port))
        {
            return Err(Refusal::Metadata);
        }
        Ok(())
    }
}

/// Whether a connection to one of `addresses` on `port` may arrive at one of `servers`. Looks up
/// only the servers that have this port.
async fn reaches_one_of(
    servers: &[Server],
    port: u16,
    addresses: &[IpAddr],
    resolver: &Resolver,
) -> Result<bool, DialError> {
    for (host, server_port) in servers {
        if *server_port != port {
            continue;
        }
        for ip in resolver.resolve(host).await? {
            // A server on this machine may listen on every local address.
            let ip = if address::is_local(ip) { Ipv4Addr::UNSPECIFIED.into() } else { ip };
            if any_reaches(addresses, port, SocketAddr::new(ip, port)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn any_reaches(addresses: &[IpAddr], port: u16, listener: SocketAddr) -> bool {
    addresses.iter().any(|ip| address::reaches(SocketAddr::new(*ip, port), listener))
}

/// Extracts the host and port from an environment variable's URL. The URL may lack a scheme, as
/// `GCE_METADATA_HOST` does, or contain a password, as a proxy's may.
fn parse_server(url: &str) -> Option<Server> {
    let scheme = if url.contains("://") { "" } else { "http://" };
    let uri: Uri = format!("{scheme}{}", url.trim()).parse().ok()?;
    let default_port = if uri.scheme_str() == Some("https") { 443 } else { 80 };
    let host = uri.host()?.trim_matches(['[', ']']).to_ascii_lowercase();
    Some((host, uri.port_u16().unwrap_or(default_port)))
}
