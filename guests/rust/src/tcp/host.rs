//! Blocking operations on the host's connections.

use std::io::{self, ErrorKind, Read};
use std::time::Duration;

use super::bindings::pumphouse::tcp::connections::{
    Connection, Direction, Failure, FailureKind, TlsOptions, connect,
};

/// The host transfers at most this many bytes in one call.
const MAX_CHUNK: usize = 64 * 1024;

#[derive(Debug)]
pub(super) struct Socket(Connection);

impl Socket {
    pub(super) fn connect(host: &str, port: u16) -> io::Result<Self> {
        let socket = Self(connect(host, port));
        socket.wait_until_established(None)?;
        Ok(socket)
    }

    pub(super) fn start_tls(&self, timeout: Option<Duration>) -> io::Result<()> {
        let options =
            TlsOptions { server_name: None, certificate_authorities: None, identity: None };
        self.0.start_tls(&options);
        self.wait_until_established(timeout)
    }

    pub(super) fn is_readable(&self) -> bool {
        self.0.wait(Direction::Read, Some(0))
    }

    pub(super) fn read(&self, buffer: &mut [u8], timeout: Option<Duration>) -> io::Result<usize> {
        loop {
            self.wait(Direction::Read, timeout)?;
            match self.0.read(buffer.len().min(MAX_CHUNK) as u32).map_err(io_error)? {
                None => return Ok(0),
                Some(bytes) if bytes.is_empty() => {}
                Some(bytes) => return bytes.as_slice().read(buffer),
            }
        }
    }

    pub(super) fn write(&self, bytes: &[u8], timeout: Option<Duration>) -> io::Result<usize> {
        let chunk = bytes.get(..MAX_CHUNK).unwrap_or(bytes);
        loop {
            match self.0.write(chunk).map_err(io_error)? {
                0 => self.wait(Direction::Write, timeout)?,
                accepted => return Ok(accepted as usize),
            }
        }
    }

    fn wait_until_established(&self, timeout: Option<Duration>) -> io::Result<()> {
        while !self.0.is_established().map_err(io_error)? {
            self.wait(Direction::Write, timeout)?;
        }
        Ok(())
    }

    fn wait(&self, direction: Direction, timeout: Option<Duration>) -> io::Result<()> {
        let millis = timeout.map(|it| crate::wit::millis(it).try_into().unwrap_or(u32::MAX));
        if self.0.wait(direction, millis) { Ok(()) } else { Err(ErrorKind::TimedOut.into()) }
    }
}

fn io_error(failure: Failure) -> io::Error {
    let kind = match failure.kind {
        FailureKind::Denied => ErrorKind::PermissionDenied,
        FailureKind::Dns => ErrorKind::NotFound,
        FailureKind::Refused => ErrorKind::ConnectionRefused,
        FailureKind::Unreachable => ErrorKind::HostUnreachable,
        FailureKind::Timeout => ErrorKind::TimedOut,
        FailureKind::Limit => ErrorKind::QuotaExceeded,
        FailureKind::Reset => ErrorKind::ConnectionReset,
        FailureKind::Certificate | FailureKind::Tls => ErrorKind::InvalidData,
    };
    io::Error::new(kind, failure.message)
}
