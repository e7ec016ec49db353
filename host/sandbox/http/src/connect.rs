//! Opens connections, but only to addresses that it has checked.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tokio::task::coop;
use tokio::time::{Instant, timeout_at};
use tokio_util::io::InspectReader;
use wasmtime_wasi_http::Error;

use crate::connection::{Connection, Stream};
use crate::dialer::{Dialer, Socket, SocketRequest};
use crate::dns::{Resolver, dns_error};
use crate::errors::{Failure, Refusal, shorten_names};
use crate::grant::{HttpRule, HttpScheme};
use crate::proxy::Proxies;
use crate::reserved::ReservedServers;
use crate::target::Target;
use crate::tcp::{self, convert_error, try_each};
use crate::{address, tls};

/// Tokio lets a task take 128 steps before it must yield. Reading this many bytes counts as one.
const BYTES_PER_STEP: usize = 2 * 1024;

/// Keeps a handler that tries many names from flooding the host's log.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(1);

/// Opens the connections of one handler.
#[derive(Debug)]
pub(crate) struct Connector {
    pub(crate) handler: String,
    /// The rules other than `host = "*"`.
    pub(crate) named_rules: Vec<HttpRule>,
    pub(crate) last_logged: Mutex<Option<Instant>>,
    pub(crate) resolver: Resolver,
    pub(crate) reserved: Arc<ReservedServers>,
    pub(crate) proxies: Arc<Proxies>,
    /// `None` if no rule allows HTTPS.
    pub(crate) tls: Option<Arc<ClientConfig>>,
    /// Set in a worker.
    pub(crate) dialer: Option<Box<dyn Dialer>>,
}

impl Connector {
    pub(crate) async fn connect(
        &self,
        target: &Target,
        rule: &HttpRule,
        deadline: Instant,
    ) -> Result<Connection, Failure> {
        let Socket { stream, is_private, guard } =
            self.dial(target, rule.allows_private(), deadline).await?;
        let stream = TcpStream::from_std(stream).map_err(|error| convert_error(&error))?;
        let stream = InspectReader::new(stream, move |received| {
            let _owned_by_the_stream = &guard;
            count_steps(received);
        });
        let stream: Box<dyn Stream> = match target.scheme {
            HttpScheme::Http => Box::new(stream),
            HttpScheme::Https => {
                let config = self.tls.clone().ok_or(Error::ConfigurationError)?;
                let stream = timeout_at(deadline, tls::connect(config, &target.host, stream)).await;
                stream.map_err(|_| Error::ConnectionTimeout)??
            }
        };
        Ok(Connection::new(stream, target.clone(), is_private).await?)
    }

    pub(crate) async fn dial(
        &self,
        target: &Target,
        allows_private: bool,
        deadline: Instant,
    ) -> Result<Socket, Failure> {
        if let Some(dialer) = &self.dialer {
            let Target { scheme, host, port } = target.clone();
            let timeout = deadline.saturating_duration_since(Instant::now());
            let request = SocketRequest { scheme, host, port, allows_private, timeout };
            return Ok(dialer.dial(request).await?);
        }

        let addresses = timeout_at(deadline, self.resolve(target)).await;
        let addresses = addresses.unwrap_or_else(|_| Err(Error::DnsTimeout.into()));
        let addresses = addresses.map_err(|failure| self.hide_cause(target, failure))?;
        let is_private = has_private(&addresses);
        if is_private && !allows_private {
            return Err(self.hide_cause(target, Refusal::Private.into()));
        }

        let stream = try_each(&addresses, deadline, |ip| self.open(target, ip, deadline)).await?;
        let stream = stream.into_std().map_err(|error| convert_error(&error))?;
        Ok(Socket { stream, is_private, guard: None })
    }

    /// Gives one answer for all unusable names that only `host = "*"` allows. Otherwise a tenant
    /// could find out which private names exist. This runs in the host, so no worker sees the cause.
    fn hide_cause(&self, target: &Target, failure: Failure) -> Failure {
        let is_named = self.named_rules.iter().any(|rule| target.matches(rule));
        if is_named || !target.known_addresses().is_empty() {
            return failure;
        }

        let mut last_logged = self.last_logged.lock();
        if last_logged.is_none_or(|time| time.elapsed() >= MIN_LOG_INTERVAL) {
            *last_logged = Some(Instant::now());
            let (_, host) = shorten_names("", &target.host);
            let cause = match failure {
                Failure::Refused(_) => "private or reserved address".to_owned(),
                Failure::Failed(_) => failure.to_string(),
            };
            tracing::info!(handler = self.handler, host, cause, "no public address found");
        }
        dns_error("no public address found").into()
    }

    /// Refuses what [`Connector::connect`] would refuse, as far as the URL shows it.
    pub(crate) fn check_url(&self, target: &Target, rule: &HttpRule) -> Result<(), Refusal> {
        if let Some(refusal) = self.reserved.find_by_url(target) {
            return Err(refusal);
        }
        if has_private(&target.known_addresses()) && !rule.allows_private() {
            return Err(Refusal::Private);
        }
        Ok(())
    }

    /// Returns the server's addresses, unless one of them is reserved.
    async fn resolve(&self, target: &Target) -> Result<Vec<IpAddr>, Failure> {
        let addresses = self.resolver.resolve(&target.host).await?;
        self.reserved.check(target, &addresses, &self.resolver).await?;
        Ok(addresses)
    }

    async fn open(
        &self,
        target: &Target,
        address: IpAddr,
        deadline: Instant,
    ) -> Result<TcpStream, Error> {
        let server = SocketAddr::new(address, target.port);
        match self.proxies.find(target, address)? {
            Some(proxy) => proxy.open_tunnel(server, &self.resolver, deadline).await,
            None => tcp::connect(server).await,
        }
    }
}

/// The engine can't interrupt the host's parser. Without this, a server that sends endlessly would
/// keep a thread from other guests for 128 full buffers at a time.
fn count_steps(received: &[u8]) {
    let mut cx = Context::from_waker(Waker::noop());
    for _ in 0..received.len() / BYTES_PER_STEP {
        let Poll::Ready(step) = coop::poll_proceed(&mut cx) else { return };
        step.made_progress();
    }
}

/// One private address makes the whole host private.
fn has_private(addresses: &[IpAddr]) -> bool {
    !addresses.iter().all(|ip| address::is_public(*ip))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::HttpClients;
    use crate::grant::HttpGrant;

    #[test]
    fn one_private_address_makes_the_host_private() {
        let addresses = ["1.1.1.1".parse().unwrap(), "10.0.0.1".parse().unwrap()];
        assert!(has_private(&addresses));
        assert!(!has_private(&addresses[..1]));
    }

    #[tokio::test]
    async fn a_rule_for_any_host_does_not_reveal_which_names_exist() {
        let grant = HttpGrant { rules: vec![HttpRule::parse("http://*").unwrap()] };
        let client = HttpClients::default().create("acme/hooks", &grant).unwrap();

        // The resolver needs no network for these: private, a metadata service, and not found.
        for host in ["127.1", "169.254.43518", "no..name"] {
            let target = Target { scheme: HttpScheme::Http, host: host.to_owned(), port: 80 };
            let deadline = Instant::now() + Duration::from_secs(60);
            let failure = client.connector.dial(&target, false, deadline).await.unwrap_err();
            assert_eq!(failure.kind(), "dns", "{host}");
            assert_eq!(failure.to_string(), "no public address found", "{host}");
        }
    }
}
