//! Outgoing HTTP for handlers. The host checks every request against the handler's grant.
//!
//! Guests use `wasi:http` (`wasi`) or the simpler `pumphouse:handler/http` (`fetch`).
//!
//! Start at `exchange`. For each request, the host finds the matching rule (`target`) and takes one
//! of the handler's idle connections (`pool`). If there is none, it looks up the server's addresses
//! (`dns`), checks all of them (`address`, `reserved`) and connects to one of them (`connect`),
//! perhaps through a `proxy`. There is no second lookup that could return another address. The host
//! doesn't follow redirects: a guest that follows one sends a new request, which is checked again.
//! The guest's `call` runs its `open_requests`, and ends them. Their `memory` is counted. The host
//! itself answers a request for the handler's `aws` keys, and requests to SQS with the host's own
//! `receipt_handles`. In a handler's tests, a `mock` answers all others.
//!
//! A worker can't open sockets. It does all of this except connecting, for which it has a `dialer`.
//!
//! Each layer uses only the layers after it:
//!
//! 1. `wasi` and `fetch`: the guest's interfaces.
//! 2. `exchange` and `response_body`: one request.
//! 3. `call` and `client`: what the requests of a call, and of a handler, share.
//! 4. `connect`, `pool`, `proxy`, `tls` and `connection`: connections.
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
//! use pumphouse_http::{CallTrace, FetchRequest, HttpClients, HttpGrant, HttpState, OpenRequests};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), pumphouse_contract::TextError> {
//! let client = HttpClients::default().create("acme/orders", &HttpGrant::default())?;
//! let deadline = Instant::now() + Duration::from_secs(30);
//! let trace = CallTrace::default();
//! let (client, requests) = (client.into(), OpenRequests::default().into());
//! let call = HttpState::new(client, requests, trace, deadline, Arc::new(()));
//!
//! let url = "https://api.example.com/prices".to_owned();
//! let request = FetchRequest { method: "GET".into(), url, headers: Vec::new(), body: Vec::new() };
//! let response = call.fetch(request, 1 << 20).await;
//! assert!(response.is_err_and(|error| error.contains("is not granted")));
//! # Ok(())
//! # }
//! ```

mod address;
mod aws;
mod call;
mod client;
mod connect;
mod connection;
mod dialer;
mod dns;
mod errors;
mod exchange;
mod fetch;
mod grant;
mod gzip;
mod limit;
mod log;
mod memory;
mod mock;
mod open_requests;
mod pool;
mod proxy;
mod receipt_handles;
mod request_body;
mod reserved;
mod response_body;
mod target;
mod tcp;
mod tls;
mod trace;
mod traffic;
mod unsent;
mod wasi;

pub use aws::AwsEndpoint;
pub use client::{HttpClient, HttpClients, HttpSettings};
pub use dialer::{DialError, Dialer, Socket, SocketRequest};
pub use errors::FAILURE_KINDS;
pub use fetch::{FetchRequest, FetchResponse};
pub use grant::{HttpGrant, HttpHost, HttpRule, HttpScheme};
pub use limit::Permit;
pub use log::{LoggedRequest, RequestLog};
pub use mock::HttpMock;
pub use open_requests::OpenRequests;
pub use trace::CallTrace;
pub use wasi::{HttpState, add_to_linker};
