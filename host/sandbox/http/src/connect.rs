//! Opens connections, but only to addresses that it has checked.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use rustls::ClientConfig;
use tokio::net::TcpStream;
use tokio::task::coop;
use tokio::time::{Instant, timeout_at};
use tokio_util::io::InspectReader;
use wasmtime_wasi_http::Error;

use crate::connection::{Connection, Stream};
use crate::dialer::{Dialer, Socket, SocketRequest};
use crate::dns::Resolver;
use crate::errors::{Failure, Refusal};
use crate::grant::{HttpRule, HttpScheme};
use crate::proxy::Proxies;
use crate::reserved::ReservedServers;
use crate::target::Target;
use crate::tcp::{self, convert_error, try_each};
use crate::{address, tls};

/// Tokio lets a task take 128 steps before it must yield. Reading this many bytes counts as one.
const BYTES_PER_STEP: usize = 2 * 1024;

/// Opens the connections of one handler.
#[derive(Debug)]
pub(crate) struct Connector {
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
        let addresses = addresses.map_err(|_| Error::DnsTimeout)??;
        let is_private = has_private(&addresses);
        if is_private && !allows_private {
            return Err(Refusal::Private.into());
        }

        let stream = try_each(&addresses, deadline, |ip| self.open(target, ip, deadline)).await?;
        let stream = stream.into_std().map_err(|error| convert_error(&error))?;
        Ok(Socket { stream, is_private, guard: None })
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

    #[test]
    fn one_private_address_makes_the_host_private() {
        let addresses = ["1.1.1.1".parse().unwrap(), "10.0.0.1".parse().unwrap()];
        assert!(has_private(&addresses));
        assert!(!has_private(&addresses[..1]));
    }
}
