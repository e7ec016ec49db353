//! The operating system's sockets, for tests.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// The standard library refuses a timeout of zero.
const MIN_TIMEOUT: Duration = Duration::from_micros(1);

#[derive(Debug)]
pub(super) struct Socket(TcpStream);

impl Socket {
    pub(super) fn connect(host: &str, port: u16) -> io::Result<Self> {
        TcpStream::connect((host, port)).map(Self)
    }

    pub(super) fn start_tls(&self, _timeout: Option<Duration>) -> io::Result<()> {
        Err(io::Error::new(ErrorKind::Unsupported, "tests have no TLS; use `pumphouse dev`"))
    }

    pub(super) fn is_readable(&self) -> bool {
        let result =
            self.0.set_read_timeout(Some(MIN_TIMEOUT)).and_then(|()| self.0.peek(&mut [0]));
        !result.is_err_and(|error| rename_timeout(error).kind() == ErrorKind::TimedOut)
    }

    pub(super) fn read(&self, buffer: &mut [u8], timeout: Option<Duration>) -> io::Result<usize> {
        self.0.set_read_timeout(timeout.map(|it| it.max(MIN_TIMEOUT)))?;
        (&self.0).read(buffer).map_err(rename_timeout)
    }

    pub(super) fn write(&self, bytes: &[u8], timeout: Option<Duration>) -> io::Result<usize> {
        self.0.set_write_timeout(timeout.map(|it| it.max(MIN_TIMEOUT)))?;
        (&self.0).write(bytes).map_err(rename_timeout)
    }
}

/// Unix reports a timeout as `WouldBlock`.
fn rename_timeout(error: io::Error) -> io::Error {
    if error.kind() == ErrorKind::WouldBlock { ErrorKind::TimedOut.into() } else { error }
}
