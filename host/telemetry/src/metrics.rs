//! The metrics of a host.
//!
//! Each metric is defined where it gets its value: in `events/` if it counts the events of a
//! subscription, or in `sampled.rs` if it is read from the host's status at each scrape.
//!
//! Names that start with `messaging_` follow OpenTelemetry's messaging conventions, which are still
//! in development. Labels contain only names from the configuration or fixed words, never a
//! message's id, key or text.

mod events;
mod histogram;
mod sampled;
mod scrape;
mod series;
mod usage;

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::Destination;
use pumphouse_contract::ports::{Depth, Observer};

use events::{NATIVE, Recorder};
use sampled::{Sampler, SourceStats};
use scrape::Scrape;
use series::Families;

pub use events::Subscription;
pub use sampled::{HostStatus, SharedStoreStatus};

const DEFAULT_MAX_LABELS: usize = 1_000;

/// All metrics of a host. Clones share the same values.
#[derive(Debug, Clone)]
pub struct Metrics {
    families: Arc<Families>,
    sampler: Arc<Mutex<Sampler>>,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

impl Metrics {
    /// Creates empty metrics with labels for up to 1,000 handlers and 1,000 tenants.
    #[must_use]
    pub fn new() -> Self {
        Self::with_max_labels(DEFAULT_MAX_LABELS)
    }

    /// Creates empty metrics with labels for up to `max_labels` handlers, and as many tenants. The
    /// others share the label `_other`.
    #[must_use]
    pub fn with_max_labels(max_labels: usize) -> Self {
        Self { families: Arc::default(), sampler: Arc::new(Mutex::new(Sampler::new(max_labels))) }
    }

    /// Returns an observer that records a subscription's events. Recording takes a few atomic
    /// additions, without locks or allocations. The exception is the first failure of each kind,
    /// which creates its histogram.
    ///
    /// The counters start at 0 immediately, so that alerts notice the first event. The same labels
    /// return the same counters, even after a reload.
    ///
    /// `native_limit` is the number of deliveries after which the broker's own policy moves a
    /// message to a dead-letter queue. No broker reports that move, so deferring the last allowed
    /// delivery counts as a dead letter (S-7).
    #[must_use]
    pub fn subscription(
        &self,
        subscription: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Arc<dyn Observer> {
        Arc::new(Recorder::for_subscription(&self.families, subscription, native_limit))
    }

    /// Returns an observer for one handler of a subscription that has several. It has no series for
    /// receiving and acknowledging. Those belong to the subscription's own observer, whose label
    /// for the handler is `tenant/*`.
    #[must_use]
    pub fn binding(
        &self,
        labels: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Arc<dyn Observer> {
        Arc::new(Recorder::for_binding(&self.families, labels, native_limit))
    }

    /// Sets the depth (number and age of messages) of the queue to which the broker's own
    /// dead-letter policy moves a subscription's messages.
    pub fn set_native_depth(&self, subscription: &str, depth: Depth) {
        self.sampler.lock().depths.insert((subscription.to_owned(), NATIVE), depth);
    }

    /// Sets the depth (number and age of messages) of a subscription's dead-letter or
    /// invalid-message destination.
    pub fn set_depth(&self, subscription: &str, destination: Destination, depth: Depth) {
        self.sampler.lock().depths.insert((subscription.to_owned(), destination.label()), depth);
    }

    /// Forgets the depths of a subscription's destinations, which a reload may have changed.
    pub fn clear_depths(&self, subscription: &str) {
        self.sampler.lock().depths.retain(|(name, _), _| name != subscription);
    }

    /// Sets the statistics of a subscription's source. `buffered` messages have arrived, and wait
    /// for a handler. `early_redeliveries` counts the messages that the broker delivered again
    /// while a handler was still working on them. `lost` counts those that the broker deleted
    /// before they were handled.
    pub fn set_source_stats(
        &self,
        subscription: &str,
        buffered: usize,
        early_redeliveries: u64,
        lost: u64,
    ) {
        let stats = SourceStats { buffered, early_redeliveries, lost };
        self.sampler.lock().sources.insert(subscription.to_owned(), stats);
    }

    /// Returns all metrics as OpenMetrics text. Forgets the depths and source statistics of
    /// subscriptions that aren't in `status`.
    #[must_use]
    pub fn encode(&self, status: &HostStatus) -> String {
        let mut scrape = Scrape::default();
        self.families.add_to(&mut scrape);
        self.sampler.lock().sample(status, &mut scrape);
        scrape.encode()
    }
}
