//! The interface through which a worker gets sockets from the host, because it can't open them
//! itself. Asking for a socket is called *dialing*.

use std::any::Any;
use std::fmt;
use std::net::TcpStream;

use pumphouse_contract::ports::BoxFuture;
use pumphouse_protocol::network::{DialError, SocketRequest};

/// Passes a worker's requests for sockets to [`pumphouse_net::Connector`] in the host.
pub trait Dialer: fmt::Debug + Send + Sync {
    /// Returns a connected socket. Dropping the future withdraws the request.
    fn dial(&self, request: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>>;
}

/// A connection that a grant allows.
#[derive(Debug)]
pub struct Socket {
    /// In non-blocking mode.
    pub stream: TcpStream,
    /// Whether the server has a private address.
    pub is_private: bool,
    /// Dropped together with the stream, so that a [`Dialer`] can tell the host that the connection
    /// has closed.
    pub guard: Option<Box<dyn Any + Send>>,
}
