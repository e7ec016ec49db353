//! Classifies the addresses that a handler wants to connect to: whether they are private, belong to
//! this machine, or lead to a given listener.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

pub(crate) use pumphouse_contract::network::{is_metadata, is_metadata_host, is_public};

/// The addresses of `host` that are known without a DNS lookup. Empty unless `host` is `localhost`
/// or an IP address.
pub(crate) fn known_addresses(host: &str) -> Vec<IpAddr> {
    match host {
        "localhost" => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
        _ => host.parse().into_iter().collect(),
    }
}

/// Whether any of a server's addresses isn't public. One such address makes the server private.
pub(crate) fn has_private(addresses: &[IpAddr]) -> bool {
    !addresses.iter().all(|ip| is_public(*ip))
}

/// Whether a connection to `target` may arrive at a listener on this machine.
pub(crate) fn reaches(target: SocketAddr, listener: SocketAddr) -> bool {
    if target.port() != listener.port() {
        return false;
    }
    let target = target.ip().to_canonical();
    let listener = listener.ip().to_canonical();
    // A connection to an unspecified address (`0.0.0.0`) goes to loopback. A listener on an
    // unspecified address accepts connections to every address of this machine.
    target == listener || target.is_unspecified() || (listener.is_unspecified() && is_local(target))
}

/// Whether the address belongs to this machine. This tries to bind it, which only works for local
/// addresses. If binding fails for an unrelated reason, the address counts as local.
pub(crate) fn is_local(address: IpAddr) -> bool {
    // macOS can bind only one of the loopback addresses.
    if address.is_loopback() {
        return true;
    }
    UdpSocket::bind((address, 0))
        .err()
        .is_none_or(|error| error.kind() != ErrorKind::AddrNotAvailable)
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

    #[test]
    fn a_listener_is_recognized_under_each_of_its_addresses() {
        for (target, listener, expected) in [
            ("127.0.0.1:9180", "127.0.0.1:9180", true),
            ("0.0.0.0:9180", "127.0.0.1:9180", true),
            ("[::ffff:127.0.0.1]:9180", "127.0.0.1:9180", true),
            ("[::]:9180", "[::1]:9180", true),
            ("127.0.0.1:9180", "0.0.0.0:9180", true),
            ("127.0.0.1:9180", "[::]:9180", true),
            ("127.0.0.1:8080", "127.0.0.1:9180", false),
            ("127.0.0.2:9180", "127.0.0.1:9180", false),
            ("203.0.113.7:9180", "0.0.0.0:9180", false),
        ] {
            let result = reaches(target.parse().unwrap(), listener.parse().unwrap());
            assert_eq!(result, expected, "{target} and {listener}");
        }
    }
}
