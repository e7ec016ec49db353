//! Lets the host connect for a worker, which can't open sockets.

use std::any::Any;
use std::fmt;
use std::net::TcpStream;
use std::time::Duration;

use pumphouse_contract::ports::BoxFuture;
use serde::{Deserialize, Serialize};
use wasmtime_wasi_http::Error;

use crate::errors::{Failure, Refusal};
use crate::grant::HttpScheme;

/// Passes a worker's requests for sockets to `HttpClient::dial` in the host.
pub trait Dialer: fmt::Debug + Send + Sync {
    /// Returns a connected socket. Dropping the future withdraws the request.
    fn dial(&self, request: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>>;
}

/// Asks for a connection to a server.
#[derive(Debug, Serialize, Deserialize)]
pub struct SocketRequest {
    /// The scheme, which must be the rule's.
    pub scheme: HttpScheme,
    /// The server's name or address.
    pub host: String,
    /// The server's port.
    pub port: u16,
    /// Whether the HTTP request's rule allows private addresses. This can only narrow the grant.
    pub allows_private: bool,
    /// How long the lookup and the connection may take together.
    pub timeout: Duration,
}

/// A connection that a grant allows.
#[derive(Debug)]
pub struct Socket {
    /// In non-blocking mode.
    pub stream: TcpStream,
    /// Whether the server has a private address.
    pub is_private: bool,
    /// Dropped together with the stream, so that a [`Dialer`] can tell the host.
    pub guard: Option<Box<dyn Any + Send>>,
}

/// Why there is no connection.
#[derive(Debug, Serialize, Deserialize)]
pub struct DialError(pub(crate) Cause);

/// The failures that connecting can have. The library's own type can't be serialized.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Cause {
    NotAllowed(Refusal),
    Dns(Option<String>),
    DnsTimeout,
    Timeout,
    LimitReached,
    Refused,
    Unroutable,
    Proxy(Option<String>),
    Unavailable,
}

impl DialError {
    /// The error if there is no better explanation.
    pub const UNAVAILABLE: Self = Self(Cause::Unavailable);
}

impl From<Failure> for DialError {
    fn from(failure: Failure) -> Self {
        Self(match failure {
            Failure::Refused(refusal) => Cause::NotAllowed(refusal),
            Failure::Failed(Error::DnsError { rcode, .. }) => Cause::Dns(rcode),
            Failure::Failed(Error::DnsTimeout) => Cause::DnsTimeout,
            Failure::Failed(Error::ConnectionTimeout) => Cause::Timeout,
            Failure::Failed(Error::ConnectionRefused) => Cause::Refused,
            Failure::Failed(Error::DestinationIpUnroutable) => Cause::Unroutable,
            Failure::Failed(Error::InternalError(text)) => Cause::Proxy(text),
            Failure::Failed(_) => Cause::Unavailable,
        })
    }
}

impl From<DialError> for Failure {
    fn from(DialError(cause): DialError) -> Self {
        Self::Failed(match cause {
            Cause::NotAllowed(refusal) => return Self::Refused(refusal),
            Cause::Dns(rcode) => Error::DnsError { rcode, info_code: None },
            Cause::DnsTimeout => Error::DnsTimeout,
            Cause::Timeout => Error::ConnectionTimeout,
            Cause::LimitReached => Error::ConnectionLimitReached,
            Cause::Refused => Error::ConnectionRefused,
            Cause::Unroutable => Error::DestinationIpUnroutable,
            Cause::Proxy(text) => Error::InternalError(text),
            Cause::Unavailable => Error::DestinationUnavailable,
        })
    }
}
