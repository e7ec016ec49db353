//! Tells systemd when the host is ready, as `sd_notify` does.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;

use pumphouse_runtime::Host;

const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Does nothing outside a service with `Type=notify`. Workers can't send such reports, because they
/// inherit no variables and no sockets.
pub(crate) async fn notify_when_ready(host: &Host) {
    let Some(path) = std::env::var_os("NOTIFY_SOCKET") else { return };
    host.ready().await;
    if let Err(error) = send_ready(Path::new(&path)) {
        tracing::warn!(%error, "readiness not reported to systemd");
    }
}

fn send_ready(path: &Path) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.send_to(b"READY=1", path)?;
    Ok(())
}
