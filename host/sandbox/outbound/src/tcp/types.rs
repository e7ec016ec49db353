//! The types of `wit/deps/pumphouse-tcp.wit`.

use wasmtime::component::{ComponentType, Lift, Lower};

/// The category of a failure. A guest uses it to choose the matching error of its language.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ComponentType, Lower)]
#[component(enum)]
#[repr(u8)]
pub enum FailureKind {
    /// The configuration doesn't grant the server or its address.
    #[component(name = "denied")]
    Denied,
    /// The lookup failed.
    #[component(name = "dns")]
    Dns,
    /// The server refused the connection.
    #[component(name = "refused")]
    Refused,
    /// Connecting failed for another reason.
    #[component(name = "unreachable")]
    Unreachable,
    /// Connecting took too long.
    #[component(name = "timeout")]
    Timeout,
    /// Too many connections are open.
    #[component(name = "limit")]
    Limit,
    /// The connection is broken or closed.
    #[component(name = "reset")]
    Reset,
    /// The server's certificate isn't trusted, or is for another name.
    #[component(name = "certificate")]
    Certificate,
    /// Any other failure of TLS.
    #[component(name = "tls")]
    Tls,
}

/// Why a connection is unusable.
#[derive(Debug, Clone, PartialEq, Eq, ComponentType, Lower)]
#[component(record)]
pub struct Failure {
    /// The category.
    pub kind: FailureKind,
    /// One line for the handler's author.
    pub message: String,
}

/// What a guest waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
pub enum Direction {
    /// Input, or its end.
    #[component(name = "read")]
    Read,
    /// Room for output.
    #[component(name = "write")]
    Write,
}

/// A guest's settings for a handshake. They may have a private key, so there is no `Debug`.
#[derive(Default, ComponentType, Lift)]
#[component(record)]
pub struct TlsOptions {
    /// The name that the certificate must have, if it isn't the connection's host.
    #[component(name = "server-name")]
    pub server_name: Option<String>,
    /// The authorities to trust instead of the host's, in PEM.
    #[component(name = "certificate-authorities")]
    pub certificate_authorities: Option<String>,
    /// The client's certificates and private key, in PEM.
    pub identity: Option<String>,
}
