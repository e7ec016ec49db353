//! Tells systemd when the host is ready, and why it isn't yet, as `sd_notify` does.

use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use pumphouse_runtime::{Host, Readiness};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports each change of the host's readiness, until it is ready. Does nothing outside a service
/// with `Type=notify`. The workers that run handlers can't forge such reports, because they inherit
/// no variables and no sockets.
pub(crate) async fn notify_until_ready(host: &Host) {
    let Some(address) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let mut reported = None;
    while reported != Some(Readiness::Ready) {
        let readiness = host.readiness();
        if reported != Some(readiness)
            && let Err(error) = send(&address, readiness)
        {
            tracing::warn!(%error, "readiness not reported to systemd");
        }
        reported = Some(readiness);
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn send(address: &OsStr, readiness: Readiness) -> io::Result<()> {
    let report = match readiness {
        // An empty status removes the previous one.
        Readiness::Ready => "READY=1\nSTATUS=",
        Readiness::Starting => "STATUS=loading the handlers",
        Readiness::SubscriptionsFailed => "STATUS=no subscription can start; see the log",
        Readiness::Stopping => "STATUS=stopping",
        Readiness::StoreFailed => "STATUS=the store can't be read or written; see the log",
        Readiness::EmbeddedBrokerFailed => "STATUS=the embedded broker has failed; see the log",
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.send_to_addr(report.as_bytes(), &parse_address(address)?)?;
    Ok(())
}

/// `@name` is an abstract socket, which only Linux has.
fn parse_address(address: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = address.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;

        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(address)
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::os::linux::net::SocketAddrExt;

    use super::*;

    #[test]
    fn a_status_reaches_an_abstract_socket() {
        let name = format!("pumphouse-test-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(&name).unwrap();
        let systemd = UnixDatagram::bind_addr(&address).unwrap();
        systemd.set_nonblocking(true).unwrap();

        send(OsStr::new(&format!("@{name}")), Readiness::StoreFailed).unwrap();

        let mut report = [0; 128];
        let length = systemd.recv(&mut report).unwrap();
        assert!(report[..length].starts_with(b"STATUS=the store"));
    }
}
