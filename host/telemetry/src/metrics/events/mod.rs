//! The metrics that count the events of a subscription.
//!
//! Events are reported to *observers*. A subscription with a single handler has one observer. With
//! several handlers, each binding has its own observer. The subscription as a whole then has a
//! further observer, with the label `handler="TENANT/*"`. An observer omits the groups of metrics
//! that its events never change.

mod calls;
mod labels;
mod outcomes;
mod source;

use prometheus_client::metrics::counter::Counter;
use pumphouse_contract::ports::{Event, Observer};
use pumphouse_contract::routing::is_all_handlers;

use self::calls::CallMetrics;
pub(super) use self::labels::NATIVE;
pub use self::labels::Subscription;
use self::outcomes::OutcomeMetrics;
use self::source::SourceMetrics;
use super::series::Families;

/// The counters and histograms of one observer.
pub(super) struct Recorder {
    source: Option<SourceMetrics>,
    calls: Option<CallMetrics>,
    outcomes: OutcomeMetrics,
    unmatched: Option<Counter>,
}

impl Recorder {
    pub(super) fn for_subscription(
        families: &Families,
        labels: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Self {
        let scope = labels.scope(families);
        let source = Some(SourceMetrics::new(&scope, labels));
        if !is_all_handlers(labels.handler) {
            return Self { source, ..Self::for_binding(families, labels, native_limit) };
        }

        let unmatched = scope.counter(
            "pumphouse_unmatched_messages_total",
            "Deliveries that matched the condition of no handler, acknowledged or rejected",
        );
        // No `native_limit` here. Each handler's own observer counts the deferrals after which the
        // broker moves a message to its dead-letter queue.
        let outcomes = OutcomeMetrics::new(&scope, labels, None);
        Self { source, calls: None, outcomes, unmatched: Some(unmatched) }
    }

    pub(super) fn for_binding(
        families: &Families,
        labels: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Self {
        let scope = labels.scope(families);
        Self {
            source: None,
            calls: Some(CallMetrics::new(&scope, labels)),
            outcomes: OutcomeMetrics::new(&scope, labels, native_limit),
            unmatched: None,
        }
    }
}

impl Observer for Recorder {
    fn record(&self, event: Event<'_>) {
        self.outcomes.record(&event);
        if let Some(source) = &self.source {
            source.record(&event);
        }
        if let Some(calls) = &self.calls {
            calls.record(&event);
        }
        if let (Event::Unmatched, Some(unmatched)) = (event, &self.unmatched) {
            unmatched.inc();
        }
    }
}
