//! Outgoing HTTP and TCP for handlers. This crate runs only in a worker, which the host doesn't
//! trust. In comments that contrast the guest with "the host", the host is the native code around
//! the guest, which includes this crate.
//!
//! Guests use `wasi:http` (`wasi`) or the simpler `pumphouse:handler/http` (`fetch`). Our runtimes for
//! JavaScript, Python and Go prefer `pumphouse:requests` (`requests`), which needs fewer host calls.
//!
//! Start at `exchange`. For each request, the worker finds the grant's matching rule and takes one
//! of the handler's idle connections (`pool`). If there is none, it gets a socket from its `dialer`
//! and starts TLS and HTTP on it (`connect`). A worker can't open sockets: `pumphouse-net` does
//! that in the host, after checking the server's addresses and repeating the check of the grant.
//!
//! The worker doesn't follow redirects: a guest that follows one sends a new request, which is
//! checked again. Requests make progress only during the guest's call, and end with it (`call`,
//! `open_requests`). Their buffers count towards the guest's memory limit (`memory`).
//!
//! Some requests never reach a network. The worker itself answers requests for the handler's AWS
//! keys (`aws`) and Google tokens (`google`), and requests to SQS about the call's own messages
//! (`receipt_handles`). In a handler's tests, a `mock` answers all other requests.
//!
//! [`tcp`] has the connections of `grants.tcp`. They get their sockets and certificate authorities
//! from the host too.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `requests`, `wasi` and `fetch`: the guest's interfaces.
//! 2. `exchange` and `response_body`: one request.
//! 3. `call` and `client`: what the requests of a call, and of a handler, share.
//! 4. `connect`, `pool`, `tls` and `connection`: connections.
//! 5. All other modules: checks, counters and errors.
//!
//! # Example
//!
//! A handler version has one [`HttpClient`], each of its instances one [`OpenRequests`], and each
//! call one [`HttpState`]:
//!
//! ```
//! use std::sync::Arc;
//! use std::time::{Duration, Instant};
//!
//! use pumphouse_outbound::{CallTrace, FetchRequest, HttpClients, HttpState, OpenRequests};
//! use pumphouse_protocol::network::HttpGrant;
//! # use pumphouse_contract::ports::BoxFuture;
//! # use pumphouse_outbound::{Dialer, Socket};
//! # use pumphouse_protocol::network::{DialError, SocketRequest};
//! # #[derive(Debug)]
//! # struct HostDialer;
//! # impl Dialer for HostDialer {
//! #     fn dial(&self, _: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>> {
//! #         Box::pin(async { Err(DialError::Unavailable) })
//! #     }
//! # }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), pumphouse_contract::TextError> {
//! let client = HttpClients::default().create(&HttpGrant::default(), HostDialer)?;
//! let deadline = Instant::now() + Duration::from_secs(30);
//! let trace = CallTrace::default();
//! let (client, requests) = (client.into(), OpenRequests::default().into());
//! let call = HttpState::new(client, requests, trace, deadline, 1, Arc::new(()));
//!
//! let url = "https://api.example.com/prices".to_owned();
//! let request = FetchRequest { method: "GET".into(), url, headers: Vec::new(), body: Vec::new() };
//! let response = call.fetch(request, 1 << 20).await;
//! assert!(response.is_err_and(|error| error.contains("is not granted")));
//! # Ok(())
//! # }
//! ```

mod aws;
mod call;
mod client;
mod connect;
mod connection;
mod dialer;
mod errors;
mod exchange;
mod fetch;
mod google;
mod gzip;
mod log;
mod memory;
mod mock;
mod open_requests;
mod pool;
mod receipt_handles;
mod request_body;
mod requests;
mod response_body;
pub mod tcp;
mod tls;
mod trace;
mod traffic;
mod unsent;
mod wasi;

pub use aws::AwsEndpoint;
pub use client::{HttpClient, HttpClients, HttpSettings};
pub use dialer::{Dialer, Socket};
pub use fetch::{FetchRequest, FetchResponse};
pub use google::{GOOGLE_METADATA_HOST, GoogleAccount};
pub use log::RequestLog;
pub use mock::HttpMock;
pub use open_requests::OpenRequests;
pub use receipt_handles::MessageRequests;
pub use requests::add_requests_to_linker;
pub use trace::CallTrace;
pub use wasi::{HttpGuest, HttpState, add_to_linker};
