//! The admin HTTP interface of a host.
//!
//! - `/healthz`, `/readyz`, `/status` and `/metrics` report the host's state.
//! - `/v1/tenants` and `/v1/handlers` list tenants and handlers with their limits, grants and usage.
//! - `/v1/deliveries` shows deliveries as they happen.
//! - `/v1/queues/{queue}/messages` publishes to a queue of the embedded broker and shows its messages.
//!
//! There is no encryption and no authentication. Keep it on a loopback address or a trusted network.

mod api;
mod deliveries;
mod message;
mod queues;
mod routes;
mod server;
mod stages;
mod status;
mod tenants;

pub use api::{AdminPorts, Metrics};
pub use deliveries::outcome_json;
pub use message::{JsonMessage, MessageList};
pub use server::{CONNECTION_TIMEOUT, HEADER_TIMEOUT, SHUTDOWN_TIMEOUT, serve};
