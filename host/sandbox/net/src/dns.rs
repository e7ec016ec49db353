//! Looks up the addresses of a server's name with the system's resolver.

use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::thread;

use pumphouse_protocol::network::DialError;
use tokio::sync::oneshot;

use crate::limit::{Limit, Limits};

/// Maximum number of concurrent lookups, for all handlers and for one tenant.
const MAX_LOOKUPS: usize = 256;
const MAX_LOOKUPS_PER_TENANT: usize = 32;

/// Maximum number of addresses used for one name.
const MAX_ADDRESSES: usize = 16;

const THREAD: &str = "pumphouse-lookup";
const STACK: usize = 256 * 1024;

/// Limits concurrent lookups. The system's resolver can't be interrupted, so each lookup has a
/// separate thread and counts until it has really ended. The limit for each tenant keeps slow names
/// of one tenant from blocking others.
pub(crate) fn limits() -> Limits {
    Limits::new(MAX_LOOKUPS, MAX_LOOKUPS_PER_TENANT)
}

#[derive(Debug)]
pub(crate) struct Resolver(pub(crate) Limit);

impl Resolver {
    /// Returns the addresses of a host, at least one. If `host` is already an IP address, there is
    /// no lookup. Has no timeout, so the caller must set one. Dropping the future doesn't stop the
    /// lookup.
    pub(crate) async fn resolve(&self, host: &str) -> Result<Vec<IpAddr>, DialError> {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }

        let permit = self.0.acquire().await;
        let (sender, receiver) = oneshot::channel();
        let host = host.to_owned();
        let lookup = move || {
            let addresses = look_up(&host);
            drop(permit);
            // Sending fails if the caller no longer waits for the result.
            let _ = sender.send(addresses);
        };

        let thread = thread::Builder::new().name(THREAD.to_owned()).stack_size(STACK);
        thread.spawn(lookup).map_err(|_| dns_error("no thread"))?;
        match receiver.await {
            Ok(Ok(addresses)) if !addresses.is_empty() => Ok(addresses),
            _ => Err(dns_error("name not found")),
        }
    }
}

fn look_up(host: &str) -> io::Result<Vec<IpAddr>> {
    let addresses = (host, 0).to_socket_addrs()?;
    Ok(addresses.map(|address| address.ip()).take(MAX_ADDRESSES).collect())
}

pub(crate) fn dns_error(reason: &str) -> DialError {
    DialError::Dns(Some(reason.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn names_are_resolved_and_addresses_are_returned_unchanged() {
        let resolver = Resolver(limits().for_tenant("acme"));
        let local = resolver.resolve("localhost").await.unwrap();
        assert!(local.iter().all(IpAddr::is_loopback) && !local.is_empty(), "{local:?}");
        let literal = resolver.resolve("2001:db8::1").await.unwrap();
        assert_eq!(literal, ["2001:db8::1".parse::<IpAddr>().unwrap()]);
        let missing = resolver.resolve("no-such-name.invalid").await;
        assert!(matches!(missing, Err(DialError::Dns(_))), "{missing:?}");
    }
}
