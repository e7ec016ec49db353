//! A proxy between a client and a gRPC server that simulates faults.
//!
//! It supports HTTP/2 without TLS. It counts calls by the name of their method, such as `Pull`,
//! `Acknowledge` or `StreamingPull`, and applies rules:
//!
//! ```no_run
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::{PubsubEmulator, grpc::{GrpcProxy, code}};
//!
//! let server = PubsubEmulator::start().await?;
//! let proxy = GrpcProxy::start(&server.endpoint()).await?;
//! // The first acknowledgement reaches the server, but its answer is lost. The second is rejected.
//! let lost = proxy.on("Acknowledge").nth(1).drop_after();
//! let refused = proxy.on("Acknowledge").times(1).status(code::UNAVAILABLE, "busy");
//! // … a client works against `proxy.endpoint()` …
//! assert_eq!((lost.count(), refused.count()), (1, 1));
//! # Ok(())
//! # }
//! ```
//!
//! The proxy checks the rules when the request has arrived completely. If the method's name starts
//! with `Streaming`, it checks them after the first message. Answers are forwarded as they arrive,
//! unless a rule needs the complete answer.
//!
//! Each client connection has its own connection to the server, and both end together. If the
//! server is down, clients therefore see closed connections. The host uses HTTP/1.1 to create
//! topics and subscriptions. Such requests take from the quota, but aren't counted, and no rule
//! applies to them.

mod body;
pub mod code;
mod forwarder;
mod limits;
mod message;
mod protobuf;
mod protocol;
mod rest;

use crate::Error;
use crate::proxy::{Network, Proxy, Traffic};
use forwarder::Forwarder;
pub use protocol::Grpc;

/// The proxy for gRPC.
pub type GrpcProxy = Proxy<Grpc>;

impl GrpcProxy {
    /// Listens on a free port of loopback and forwards to `upstream`, which is `http://HOST:PORT`
    /// or `HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(upstream: &str) -> Result<Self, Error> {
        Self::listen(upstream, false).await
    }

    /// Like [`Self::start`], but streams keep to their limits on outstanding messages, as Google's
    /// do.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start_with_flow_control(upstream: &str) -> Result<Self, Error> {
        Self::listen(upstream, true).await
    }

    async fn listen(upstream: &str, has_flow_control: bool) -> Result<Self, Error> {
        let mut network = Network::default();
        let traffic = Traffic::new();
        let address =
            network.listen(|_| Forwarder::new(upstream, traffic.clone(), has_flow_control)).await?;
        Ok(Self { network, address, traffic })
    }

    /// `http://127.0.0.1:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }
}
