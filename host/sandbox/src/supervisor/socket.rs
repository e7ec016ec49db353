//! The connections that the host has opened for a worker.

use std::net::{Shutdown, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};

use pumphouse_http::Permit;

/// A closed socket may keep this much, which is enough to end the connection in good order.
#[cfg(target_os = "linux")]
const MAX_LEFTOVER_BYTES: u64 = 4 * 1024;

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

    /// The kernel's memory for unread and unsent data, in bytes.
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "no safe function reads a socket's memory")]
    pub(super) fn memory(&self) -> u64 {
        let socket = std::os::fd::AsRawFd::as_raw_fd(&self.stream);
        let mut values = [0_u32; 6];
        let mut size = size_of_val(&values) as libc::socklen_t;
        let output = values.as_mut_ptr().cast();
        // SAFETY: the kernel writes at most `size` bytes.
        unsafe { libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_MEMINFO, output, &mut size) };

        // `SK_MEMINFO_RMEM_ALLOC` and `SK_MEMINFO_WMEM_QUEUED` in sock_diag(7).
        let [unread, .., unsent] = values;
        u64::from(unread) + u64::from(unsent)
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn memory(&self) -> u64 {
        0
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
