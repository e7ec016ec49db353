//! Opens sockets in the host for a tenant's worker process, which can't open any itself. Checks
//! each server against the handler's grant, and connects only to the addresses that passed the
//! check.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_protocol::network::{DialError, HttpGrant, Refusal, SocketRequest, TcpRule};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use crate::address::{has_private, known_addresses};
use crate::dns::{Resolver, dns_error};
use crate::limit::{Limit, Permit};
use crate::proxy::Proxies;
use crate::reserved::ReservedServers;
use crate::target::{Target, shorten_names};
use crate::tcp::{self, convert_error, try_each};

/// The minimum time between two log lines about names without a public address. It keeps a handler
/// that tries many names from flooding the host's log.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// A connection that a grant allows.
#[derive(Debug)]
pub struct GrantedSocket {
    /// In non-blocking mode.
    pub stream: std::net::TcpStream,
    /// Whether the server has a private address.
    pub is_private: bool,
    /// Counts the connection towards its tenant's limit. Keep it as long as the connection is open.
    pub permit: Permit,
}

/// A server that one of the grant's rules matches. Its addresses aren't checked yet.
pub(crate) struct GrantedServer<'a> {
    /// In lower case.
    pub(crate) host: &'a str,
    pub(crate) port: u16,
    pub(crate) allows_private: bool,
    /// Whether a rule names this server. False if only the wildcard `host = "*"` matches.
    pub(crate) is_named: bool,
}

/// Opens the connections of one version of a handler.
#[derive(Debug)]
pub struct Connector {
    pub(crate) handler: String,
    pub(crate) grant: HttpGrant,
    pub(crate) active_limit: Limit,
    pub(crate) idle_limit: Limit,
    pub(crate) last_logged: Mutex<Option<Instant>>,
    pub(crate) resolver: Resolver,
    pub(crate) reserved: Arc<ReservedServers>,
    pub(crate) proxies: Arc<Proxies>,
}

impl Connector {
    /// Connects for a worker. The request is untrusted, so this checks it against the grant again.
    ///
    /// # Errors
    /// No rule allows the server, or it can't be reached.
    pub async fn connect(&self, request: SocketRequest) -> Result<GrantedSocket, DialError> {
        let SocketRequest { scheme, host, port, allows_private, timeout } = request;
        let target = Target { scheme, host: host.to_ascii_lowercase(), port };
        let rules = self.grant.rules.iter().filter(|rule| target.matches(rule));
        let rule = rules.max_by_key(|rule| rule.allows_private());
        let rule = rule.ok_or(Refusal::NoRule)?;
        let is_named =
            self.grant.rules.iter().any(|rule| !rule.host.is_any() && target.matches(rule));
        let allows_private = allows_private && rule.allows_private();
        let server = GrantedServer { host: &target.host, port, allows_private, is_named };

        let deadline = Instant::now().checked_add(timeout).ok_or(DialError::Timeout)?;
        let permit = self.acquire_permit(deadline).await?;
        let (addresses, is_private) = self.find_addresses(&server, deadline).await?;
        let stream = try_each(&addresses, deadline, |ip| self.open(&target, ip, deadline)).await?;
        let stream = stream.into_std().map_err(|error| convert_error(&error))?;
        Ok(GrantedSocket { stream, is_private, permit })
    }

    /// Connects to `host` on the port of a rule in `grants.tcp`, without the proxy. The caller must
    /// enforce the rule's `max_connections`.
    ///
    /// # Errors
    /// The rule doesn't allow the server, or it can't be reached.
    pub async fn connect_tcp(
        &self,
        rule: &TcpRule,
        host: &str,
        timeout: Duration,
    ) -> Result<GrantedSocket, DialError> {
        let (host, port) = (host.to_ascii_lowercase(), rule.port);
        if !rule.host.matches(&host) {
            return Err(Refusal::NoRule.into());
        }
        let (allows_private, is_named) = (rule.allows_private(), !rule.host.is_any());
        let server = GrantedServer { host: &host, port, allows_private, is_named };

        let deadline = Instant::now().checked_add(timeout).ok_or(DialError::Timeout)?;
        let permit = self.acquire_permit(deadline).await?;
        let (addresses, is_private) = self.find_addresses(&server, deadline).await?;
        let check = self.reserved.check_tcp(port, &addresses, &self.resolver);
        timeout_at(deadline, check).await.unwrap_or(Err(DialError::DnsTimeout))?;

        let open = |ip| tcp::connect(SocketAddr::new(ip, port));
        let stream = try_each(&addresses, deadline, open).await?;
        let stream = stream.into_std().map_err(|error| convert_error(&error))?;
        Ok(GrantedSocket { stream, is_private, permit })
    }

    /// Waits until the tenant may have another connection. The tenant has one limit for active
    /// connections and one for idle ones. Only the worker knows which connections are idle. So the
    /// host enforces just the sum of the two limits, by taking a permit from whichever has room.
    async fn acquire_permit(&self, deadline: Instant) -> Result<Permit, DialError> {
        let permit = async {
            tokio::select! {
                permit = self.active_limit.acquire() => permit,
                permit = self.idle_limit.acquire() => permit,
            }
        };
        timeout_at(deadline, permit).await.ok().flatten().ok_or(DialError::LimitReached)
    }

    /// Returns the server's checked addresses, and whether one of them is private.
    pub(crate) async fn find_addresses(
        &self,
        server: &GrantedServer<'_>,
        deadline: Instant,
    ) -> Result<(Vec<IpAddr>, bool), DialError> {
        let addresses = timeout_at(deadline, self.resolve(server)).await;
        let addresses = addresses.unwrap_or(Err(DialError::DnsTimeout));
        let addresses = addresses.map_err(|failure| self.hide_cause(server, failure))?;
        let is_private = has_private(&addresses);
        if is_private && !server.allows_private {
            return Err(self.hide_cause(server, Refusal::Private.into()));
        }

        Ok((addresses, is_private))
    }

    /// Replaces `failure` with a generic error if only the wildcard rule `host = "*"` allows the
    /// server's name. With the real error, a tenant could tell a name that has a private address
    /// from a name that doesn't exist, and so explore the private network. The real cause goes only
    /// to the host's log, and never to the worker.
    fn hide_cause(&self, server: &GrantedServer<'_>, failure: DialError) -> DialError {
        if server.is_named || !known_addresses(server.host).is_empty() {
            return failure;
        }

        let mut last_logged = self.last_logged.lock();
        if last_logged.is_none_or(|time| time.elapsed() >= MIN_LOG_INTERVAL) {
            *last_logged = Some(Instant::now());
            let (_, host) = shorten_names("", server.host);
            let cause = failure.to_string();
            tracing::info!(handler = self.handler, host, cause, "no public address found");
        }
        dns_error("no public address found")
    }

    /// Looks up the server's addresses. Fails if one of them is reserved, such as the host's admin
    /// address.
    async fn resolve(&self, server: &GrantedServer<'_>) -> Result<Vec<IpAddr>, DialError> {
        let addresses = self.resolver.resolve(server.host).await?;
        self.reserved.check(server.host, server.port, &addresses, &self.resolver).await?;
        Ok(addresses)
    }

    async fn open(
        &self,
        target: &Target,
        address: IpAddr,
        deadline: Instant,
    ) -> Result<TcpStream, DialError> {
        let server = SocketAddr::new(address, target.port);
        match self.proxies.find(target, address)? {
            Some(proxy) => proxy.open_tunnel(server, &self.resolver, deadline).await,
            None => tcp::connect(server).await,
        }
    }
}
