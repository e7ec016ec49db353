//! Implements `pumphouse:tcp`. See docs/adr/0100.
//!
//! A handler version has one [`TcpClient`], and each of its instances one [`TcpConnections`]. A
//! `connection` gets its socket from the host, and then uses it as a `stream`. A connection has no
//! background task: the guest's host calls read and write the socket directly, so that work counts
//! as the guest's time.

mod client;
mod connection;
mod instance;
mod linker;
mod stream;
mod types;

pub use client::TcpClient;
pub use connection::TcpConnection;
pub use instance::{TcpConnections, TcpDialer};
pub use linker::{TcpGuest, add_to_linker};
pub use types::{Direction, Failure, FailureKind, TlsOptions};
