//! The connections that the host has opened for a worker. The host keeps a copy of each socket, to
//! measure its buffers and to end it.

use std::io::{self, ErrorKind};
use std::net::{Shutdown, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use pumphouse_net::Permit;
use rustix::net::{RecvFlags, recv, sockopt};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

/// When the host drops a socket, the kernel's buffers may still hold this much data for it, which
/// is enough for an orderly shutdown. If they hold more, the host resets the connection.
const MAX_LEFTOVER_BYTES: u64 = 4 * 1024;
/// How long a socket may go on sending after the worker has closed it. A server may answer before
/// it has read the whole request, so the call can end during an upload.
pub(super) const MAX_LINGER: Duration = Duration::from_secs(30);

/// The time between keepalive probes. It is below the idle timeouts of the usual NAT gateways and
/// load balancers.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);
const KEEPALIVE_RETRIES: u32 = 3;

const MAX_DRAIN_TIME: Duration = Duration::from_secs(10);
const MAX_DRAIN_BYTES: usize = 4 * 1024 * 1024;
/// The first pause between two reads while a socket is drained. It doubles while the server is
/// silent, and all pauses together take about a second.
const MIN_DRAIN_PAUSE: Duration = Duration::from_millis(1);
const MAX_DRAIN_PAUSE: Duration = Duration::from_millis(512);

/// The sockets of one worker.
#[derive(Default)]
pub(super) struct Sockets {
    all: Vec<Weak<WorkerSocket>>,
    /// The closed sockets that are still sending, each with the time when the worker closed it.
    lingering: Vec<(Arc<WorkerSocket>, Instant)>,
}

impl Sockets {
    pub(super) fn add(&mut self, socket: &Arc<WorkerSocket>) {
        self.all.push(Arc::downgrade(socket));
    }

    pub(super) fn close(&mut self, socket: &Arc<WorkerSocket>) {
        let is_sending = socket.is_sending();
        // Shut the socket down explicitly. Dropping it may not be enough: if the worker doesn't
        // read its commands, the reply that passes it the socket is still queued, and holds a
        // reference.
        let _ = socket.stream.shutdown(Shutdown::Both);
        if is_sending {
            self.lingering.push((socket.clone(), Instant::now()));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn is_sending(&self) -> bool {
        self.all.iter().filter_map(Weak::upgrade).any(|socket| socket.is_sending())
    }

    pub(super) fn has_lingering(&self) -> bool {
        !self.lingering.is_empty()
    }

    /// Forgets the sockets that have ended. Returns the kernel's memory for the others, in bytes.
    pub(super) fn measure(&mut self) -> u64 {
        self.lingering
            .retain(|(socket, since)| socket.is_sending() && since.elapsed() < MAX_LINGER);
        self.all.retain(|socket| socket.strong_count() > 0);
        self.all.iter().filter_map(Weak::upgrade).map(|socket| socket.memory()).sum()
    }
}

/// The host's copy of a worker's socket, with which it counts and measures the connection. Dropping
/// this ends the connection, even if the worker keeps its own copy.
pub(super) struct WorkerSocket {
    stream: TcpStream,
    _permit: Permit,
}

impl WorkerSocket {
    pub(super) fn new(stream: TcpStream, permit: Permit) -> Self {
        Self { stream, _permit: permit }
    }

    /// Turns on TCP keepalive. An idle instance sends no heartbeats, and NAT gateways silently drop
    /// idle connections.
    pub(super) fn enable_keepalive(&self) -> rustix::io::Result<()> {
        sockopt::set_socket_keepalive(self, true)?;
        sockopt::set_tcp_keepidle(self, KEEPALIVE_INTERVAL)?;
        sockopt::set_tcp_keepintvl(self, KEEPALIVE_INTERVAL)?;
        sockopt::set_tcp_keepcnt(self, KEEPALIVE_RETRIES)
    }

    /// Ends the output, and discards input until the server closes too. If the socket were simply
    /// closed, the server's next reply would reset the connection, and the server would lose the
    /// commands that it hasn't read yet.
    pub(super) async fn drain(&self) {
        let _ = self.stream.shutdown(Shutdown::Write);
        let _ = timeout(MAX_DRAIN_TIME, self.discard_input()).await;
    }

    /// Discards input until the server closes or falls silent. Polls, because Tokio would need
    /// another descriptor to wait for this socket.
    async fn discard_input(&self) {
        let (mut discarded, mut pause) = (0, MIN_DRAIN_PAUSE);
        while discarded < MAX_DRAIN_BYTES {
            match self.discard_once().map_err(|error| error.kind()) {
                Ok(length) if length > 0 => {
                    discarded += length;
                    pause = MIN_DRAIN_PAUSE;
                    yield_now().await;
                }
                Err(ErrorKind::WouldBlock) if pause <= MAX_DRAIN_PAUSE => {
                    sleep(pause).await;
                    pause *= 2;
                }
                Err(ErrorKind::WouldBlock) if self.is_sending() => sleep(MAX_DRAIN_PAUSE).await,
                _ => return,
            }
        }
    }

    fn discard_once(&self) -> io::Result<usize> {
        // Pass `DONTWAIT`, because the worker's copy shares the non-blocking mode, which the worker
        // could have turned off.
        Ok(recv(self, &mut [0_u8; 16 * 1024], RecvFlags::DONTWAIT)?.0)
    }

    /// Whether the socket has much unsent data that is worth waiting for. If the worker has also
    /// left much data unread, waiting is pointless, because the kernel would reset such a
    /// connection when it is closed.
    fn is_sending(&self) -> bool {
        let (unread, unsent) = self.buffers();
        unsent > MAX_LEFTOVER_BYTES && unread <= MAX_LEFTOVER_BYTES
    }

    fn memory(&self) -> u64 {
        let (unread, unsent) = self.buffers();
        unread + unsent
    }

    /// The kernel's memory for unread and for unsent data, in bytes.
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "no safe function reads a socket's memory")]
    fn buffers(&self) -> (u64, u64) {
        let socket = std::os::fd::AsRawFd::as_raw_fd(&self.stream);
        let mut values = [0_u32; 6];
        let mut size = size_of_val(&values) as libc::socklen_t;
        let output = values.as_mut_ptr().cast();
        // SAFETY: the kernel writes at most `size` bytes.
        unsafe { libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_MEMINFO, output, &mut size) };

        // `SK_MEMINFO_RMEM_ALLOC` and `SK_MEMINFO_WMEM_QUEUED` in sock_diag(7).
        let [unread, .., unsent] = values;
        (unread.into(), unsent.into())
    }

    #[cfg(not(target_os = "linux"))]
    fn buffers(&self) -> (u64, u64) {
        (0, 0)
    }
}

impl AsFd for WorkerSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

impl Drop for WorkerSocket {
    fn drop(&mut self) {
        let _ = self.stream.shutdown(Shutdown::Both);

        // Nothing measures the buffers from now on. Resetting the connection frees them.
        #[cfg(target_os = "linux")]
        if self.memory() > MAX_LEFTOVER_BYTES {
            let _ = rustix::net::connect_unspec(&self.stream);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::TcpListener;

    use pumphouse_net::Limit;

    use super::*;

    /// Opens a local connection, and returns the host's end and the server's end.
    fn connect() -> (Arc<WorkerSocket>, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let permit = Limit::for_worker(None).try_acquire().unwrap();
        stream.set_nonblocking(true).unwrap();
        (Arc::new(WorkerSocket::new(stream, permit)), listener.accept().unwrap().0)
    }

    #[test]
    fn keepalive_does_not_use_the_systems_default_of_hours() {
        let (socket, _server) = connect();
        socket.enable_keepalive().unwrap();
        assert_eq!(sockopt::socket_keepalive(&socket), Ok(true));
        assert_eq!(sockopt::tcp_keepidle(&socket), Ok(KEEPALIVE_INTERVAL));
    }

    #[tokio::test(start_paused = true)]
    async fn draining_ends_the_output_and_gives_up_on_a_silent_server() {
        let (socket, _server) = connect();
        timeout(MAX_DRAIN_TIME / 2, socket.drain()).await.unwrap();
        assert!((&socket.stream).write_all(b"x").is_err());
    }

    #[test]
    fn closing_ends_a_connection_that_has_other_owners() {
        let (socket, _server) = connect();
        Sockets::default().close(&socket);
        assert!((&socket.stream).write_all(b"x").is_err());
    }
}
