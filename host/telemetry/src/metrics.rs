//! The metrics of a host.

mod accounts;
mod calls;
mod families;
mod histogram;
mod observer;
mod requests;
mod sampled;
mod series;
mod spent;

use std::sync::Arc;

use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use pumphouse_contract::Destination;
use pumphouse_contract::ports::{Depth, HandlerStatus, Observer, SubscriptionStatus, TenantStatus};

use accounts::Accounts;
use families::Families;
use observer::Recorder;
use sampled::Sampled;
use spent::Spent;

pub use accounts::OTHER;

/// The media type of [`Metrics::encode`].
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The labels of a subscription's metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subscription<'a> {
    /// Its name.
    pub name: &'a str,
    /// The tenant of its handler.
    pub tenant: &'a str,
    /// Its handler: `tenant/name`.
    pub handler: &'a str,
    /// OpenTelemetry's `messaging.system` for its source.
    pub system: &'a str,
    /// Its source, as configured.
    pub source: &'a str,
}

/// All metrics of a host. Clones share the same values.
#[derive(Debug, Clone)]
pub struct Metrics(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    registry: Registry,
    families: Families,
    sampled: Arc<Sampled>,
    accounts: Arc<Accounts>,
}

/// Default maximum number of handlers with separate series.
const DEFAULT_HANDLERS: usize = 1_000;

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Creates empty metrics with separate series for up to a thousand handlers.
    #[must_use]
    pub fn new() -> Self {
        Self::with_handlers(DEFAULT_HANDLERS)
    }

    /// Creates empty metrics. In the usage from [`Metrics::accounts`], at most `most` handlers and as many tenants
    /// have separate series. The others are summed as [`OTHER`].
    #[must_use]
    pub fn with_handlers(most: usize) -> Self {
        let mut registry = Registry::default();
        let families = Families::registered_in(&mut registry);
        let accounts = Arc::new(Accounts::new(most));
        let sampled = Arc::new(Sampled::new(most, Arc::clone(&accounts)));
        registry.register_collector(Box::new(Arc::clone(&sampled)));
        registry.register_collector(Box::new(Spent(Arc::clone(&accounts))));
        Self(Arc::new(Inner { registry, families, sampled, accounts }))
    }

    /// Returns an observer that records a subscription's events. Recording takes a few atomic additions, without
    /// locks or allocations. Only the first failure of each kind needs both, to create its histogram.
    ///
    /// The counters start at 0 immediately, so that alerts notice the first event. The same labels return the same
    /// counters, even after a reload.
    #[must_use]
    pub fn subscription(&self, subscription: Subscription<'_>) -> Arc<dyn Observer> {
        Arc::new(Recorder::new(&self.0.families, subscription))
    }

    /// Replaces the sampled values: deliveries in progress, readiness, handler versions, and whether the
    /// configuration file was rejected. Subscriptions and handlers that aren't listed disappear. Call this before
    /// each [`encode`](Self::encode).
    pub fn refresh(
        &self,
        subscriptions: &[SubscriptionStatus],
        handlers: &[HandlerStatus],
        configuration_rejected: bool,
    ) {
        self.0.sampled.refresh(subscriptions, handlers, configuration_rejected);
    }

    /// Updates the usage of tenants and handlers. Call this before each [`encode`](Self::encode), and before
    /// [`refresh`](Self::refresh).
    pub fn accounts(&self, tenants: &[TenantStatus]) {
        self.0.accounts.look(tenants);
    }

    /// Sets the depth of a rejection destination. Unknown values aren't shown. A [`refresh`](Self::refresh) without
    /// the subscription removes it.
    pub fn depth(&self, subscription: &str, destination: Destination, depth: Depth) {
        self.0.sampled.depth(subscription, destination, depth);
    }

    /// Sets the number of messages that a subscription's source has buffered. A [`refresh`](Self::refresh) without
    /// the subscription removes it.
    pub fn held(&self, subscription: &str, messages: usize) {
        self.0.sampled.held(subscription, messages);
    }

    /// Sets the total number of messages that the broker delivered again while a handler was working on them. A
    /// [`refresh`](Self::refresh) without the subscription removes it.
    pub fn delivered_again(&self, subscription: &str, messages: u64) {
        self.0.sampled.delivered_again(subscription, messages);
    }

    /// Returns all metrics as OpenMetrics text.
    #[must_use]
    pub fn encode(&self) -> String {
        let mut text = String::new();
        if let Err(error) = text::encode(&mut text, &self.0.registry) {
            tracing::error!(%error, "metrics not encoded");
        }
        text
    }
}
