//! The admin HTTP interface of a host.
//!
//! - `/healthz`, `/readyz`, `/status` and `/metrics` report the host's state.
//! - `/v1/tenants` and `/v1/handlers` list tenants and handlers with their limits, grants and usage.
//! - `/v1/queues/{queue}/messages` publishes to a queue of the embedded broker and shows its messages.
//!
//! There is no encryption and no authentication. Keep it on a loopback address or a trusted network.

mod answers;
mod queues;
mod server;
mod stages;
mod tenants;

use std::sync::Arc;

use pumphouse_contract::ports::{EffectiveLimits, Handlers, Queues, Subscriptions, Tenants};

pub use server::{CONNECTION_TIMEOUT, HEADER_TIMEOUT, STOP_GRACE, serve};

/// Returns the host's metrics as OpenMetrics text. Must not block.
pub type Metrics = Arc<dyn Fn() -> String + Send + Sync>;

/// The parts of the host that the admin interface uses.
#[derive(Clone)]
pub struct AdminPorts {
    /// The subscriptions, and why the configuration file isn't in use, if so.
    pub subscriptions: Arc<dyn Subscriptions>,
    /// The handlers.
    pub handlers: Arc<dyn Handlers>,
    /// The tenants and their usage.
    pub tenants: Arc<dyn Tenants>,
    /// The current limits and grants of tenants and handlers.
    pub terms: Arc<dyn EffectiveLimits>,
    /// The metrics.
    pub metrics: Metrics,
    /// The queues of the embedded broker, if there is one.
    pub queues: Option<Arc<dyn Queues>>,
    /// The host's version.
    pub version: &'static str,
}
