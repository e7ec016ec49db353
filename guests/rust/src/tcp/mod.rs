//! Connects to servers such as Redis. Needs `grants.tcp = [{ host = "HOST:PORT" }]`.
//!
//! ```no_run
//! use std::io::{BufRead, BufReader, Write};
//!
//! use pumphouse_sdk::tcp::TcpStream;
//!
//! let mut stream = TcpStream::connect("redis.internal", 6379)?;
//! stream.start_tls()?;
//! stream.write_all(b"INCR orders\r\n")?;
//! let mut reply = String::new();
//! BufReader::new(&mut stream).read_line(&mut reply)?;
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! Bytes are sent immediately, without waiting for the handler's outcome. If the message is
//! retried, the handler sends them again.
//!
//! With `reuse_instances = true`, a stream in a global variable stays open between messages. The
//! server may close it meanwhile, so check [`TcpStream::is_reusable`] first. After a failed call,
//! the next message gets a new instance.
//!
//! In tests, a stream is an ordinary socket, without TLS.

#[cfg(target_family = "wasm")]
#[allow(unsafe_code, unreachable_pub, clippy::all, clippy::restriction)]
#[rustfmt::skip]
mod bindings;
#[cfg(target_family = "wasm")]
mod host;
#[cfg(not(target_family = "wasm"))]
mod testing;

use std::io::{self, Read, Write};
use std::time::Duration;

#[cfg(target_family = "wasm")]
use host::Socket;
#[cfg(not(target_family = "wasm"))]
use testing::Socket;

/// A connection to a server. Dropping it closes the connection.
#[derive(Debug)]
pub struct TcpStream {
    socket: Socket,
    timeout: Option<Duration>,
}

impl TcpStream {
    /// Connects to a name or an address.
    ///
    /// # Errors
    ///
    /// Fails if the server can't be reached, or with `PermissionDenied` if it isn't granted.
    pub fn connect(host: &str, port: u16) -> io::Result<Self> {
        Ok(Self { socket: Socket::connect(host, port)?, timeout: None })
    }

    /// Encrypts the connection from here on, and discards unread input.
    ///
    /// # Errors
    ///
    /// Fails with `InvalidData` if the host doesn't trust the server's certificate.
    pub fn start_tls(&mut self) -> io::Result<()> {
        self.socket.start_tls(self.timeout)
    }

    /// Makes each later read, write or handshake fail with `TimedOut` after this time. By default,
    /// only the call's deadline limits them.
    pub fn set_timeout(&mut self, timeout: Option<Duration>) {
        self.timeout = timeout;
    }

    /// Whether the connection is still open, and has no unread input. Doesn't wait.
    pub fn is_reusable(&self) -> bool {
        !self.socket.is_readable()
    }
}

impl Read for TcpStream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        self.socket.read(buffer, self.timeout)
    }
}

impl Write for TcpStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.is_empty() {
            return Ok(0);
        }
        self.socket.write(bytes, self.timeout)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_stream_is_reusable_until_it_has_unread_input_or_is_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut stream = TcpStream::connect("127.0.0.1", port).unwrap();
        let (mut server, _) = listener.accept().unwrap();

        stream.set_timeout(Some(Duration::ZERO));
        assert_eq!(stream.read(&mut [0]).unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert!(stream.is_reusable());

        stream.set_timeout(None);
        server.write_all(b"ab").unwrap();
        stream.read_exact(&mut [0]).unwrap();
        assert!(!stream.is_reusable());

        drop(server);
        assert_eq!(io::read_to_string(&mut stream).unwrap(), "b");
        assert!(!stream.is_reusable());
    }
}
