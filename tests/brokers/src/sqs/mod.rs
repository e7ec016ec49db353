//! A proxy between a client and an SQS or SNS server that simulates faults.
//!
//! It supports HTTP/1.1 without TLS. It counts requests by operation, and applies rules:
//!
//! ```no_run
//! # use std::time::Duration;
//! # async fn example() -> Result<(), pumphouse_test_brokers::Error> {
//! use pumphouse_test_brokers::{Fauxqs, sqs::SqsProxy};
//!
//! let server = Fauxqs::start().await?;
//! let proxy = SqsProxy::start(&server.endpoint()).await?;
//! // The third receive gets no answer.
//! let hung = proxy.on("ReceiveMessage").nth(3).hang();
//! // … a client works against `proxy.endpoint()` …
//! assert!(proxy.wait_for("ReceiveMessage", 4, Duration::from_secs(30)).await);
//! assert_eq!(hung.count(), 1);
//! # Ok(())
//! # }
//! ```
//!
//! The operation comes from the header `X-Amz-Target` (`ReceiveMessage` for
//! `AmazonSQS.ReceiveMessage`), or from the form parameter `Action`. The proxy replaces the server's
//! address in queue URLs by its own, so that clients keep using the proxy.

pub mod edit;
mod forwarder;
mod protocol;

use crate::Error;
use crate::proxy::{Network, Proxy, Traffic};
use forwarder::Forwarder;
pub use protocol::SqsHttp;

/// The proxy for SQS and SNS.
pub type SqsProxy = Proxy<SqsHttp>;

impl SqsProxy {
    /// Listens on a free port of loopback and forwards to `upstream`, which is `http://HOST:PORT`.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(upstream: &str) -> Result<Self, Error> {
        let mut network = Network::default();
        let traffic = Traffic::new();
        let address =
            network.listen(|address| Forwarder::new(upstream, address, traffic.clone())).await?;
        Ok(Self { network, address, traffic })
    }

    /// `http://127.0.0.1:PORT`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }
}
