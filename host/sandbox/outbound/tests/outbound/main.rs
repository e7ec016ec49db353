//! Tests outgoing HTTP and TCP against local servers, without WebAssembly. The tests in
//! `host/sandbox/tests` use real handlers.
#![allow(missing_docs, clippy::unwrap_used, clippy::indexing_slicing, reason = "a test")]

mod addresses;
mod aws;
mod bodies;
mod client;
mod connections;
mod host;
mod proxy;
mod receipt_handles;
mod server;
mod tcp;
