//! Outgoing HTTP with local servers, without a guest. The sandbox's tests add one.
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
