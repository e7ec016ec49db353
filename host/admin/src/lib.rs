//! The admin HTTP interface of a host: health, metrics, status, dead letters and embedded queues.
//!
//! The endpoints reach the host only through the *ports*, which are the traits in [`AdminPorts`].
//!
//! # Example
//!
//! ```no_run
//! # async fn example(ports: pumphouse_admin::AdminPorts) -> std::io::Result<()> {
//! let listener = tokio::net::TcpListener::bind("127.0.0.1:9180").await?;
//! let shutdown = async {
//!     let _ = tokio::signal::ctrl_c().await;
//! };
//! pumphouse_admin::serve(listener, None, ports, shutdown).await
//! # }
//! ```
//!
//! # Layers
//!
//! Each layer imports only those after it.
//!
//! 1. `server.rs` accepts connections, and `routes.rs` lists the endpoints.
//! 2. `endpoints/` answers requests. Their comments and attributes become `/openapi.json`, which
//!    `openapi.rs` completes. `docs/openapi.json` is a copy.
//! 3. `access/` checks the token and its role, and hides the other tenants.
//! 4. `http/` reads bodies, writes responses and serves the web UI's files.
//! 5. `attention/` decides what needs attention.
//! 6. `ports/` has the traits that the host implements.
//! 7. `hosts/` combines the reports of hosts that share a store.
//! 8. `json/` has bodies of requests and responses, which the commands use too.

mod access;
mod attention;
mod endpoints;
mod hosts;
mod http;
mod json;
mod openapi;
mod ports;
mod publishing;
mod routes;
mod server;

pub use endpoints::dead_letters::{JsonDeadLetter, JsonDeadLetters, MAX_READ_IDS};
pub use endpoints::logs::{LogEntry, LogPage};
pub use endpoints::removal::SignupRequest;
pub use endpoints::sign_in::NewSignInCode;
pub use endpoints::timeline::MAX_SERIES;
pub use endpoints::tokens::{JsonToken, TokenList, TokenRequest};
pub use endpoints::values::{ValueList, ValueRequest};
pub use endpoints::versions::RollbackRequest;
pub use hosts::*;
pub use http::tls::{Tls, TlsError};
pub use http::{CONNECTION_TIMEOUT, DEPLOYMENT_TIMEOUT, HEADER_TIMEOUT, SHUTDOWN_TIMEOUT};
pub use json::*;
pub use ports::*;
pub use publishing::{MAX_BATCH_MESSAGES, PublishResult, PublishedBatch};
pub use server::{serve, serve_metrics};
