//! Checks sources and destinations as `provision = "validate"` does, without creating anything.

use std::time::Duration;

use pumphouse_broker_common::Provision;
use pumphouse_config::{Endpoint, SourceConfig, Subscription};
use tokio::time::Instant;

use super::{Connections, Validity};

impl Connections {
    /// Checks a subscription's source and destinations. A destination's result is reused for
    /// `max_age`.
    pub(crate) async fn validate(
        &self,
        subscription: &Subscription,
        max_age: Duration,
    ) -> Validity {
        let mut worst = self.validate_source(&subscription.source).await;
        for sink in subscription.outputs() {
            worst = worst.max(self.validate_sink(sink, max_age).await);
        }
        worst
    }

    async fn validate_source(&self, source: &SourceConfig) -> Validity {
        let provision = source.endpoint.provision;
        if provision == Provision::Assume {
            return Validity::Valid;
        }

        let Ok(connection) = self.connect(&source.endpoint).await else { return Validity::Unknown };
        let result = connection.validate_source(source).await.map(drop);
        Validity::new(result, provision, &source.endpoint.connection)
    }

    async fn validate_sink(&self, sink: &Endpoint, max_age: Duration) -> Validity {
        if sink.provision == Provision::Assume {
            return Validity::Valid;
        }

        let last = self.sink_results.of(sink);
        let mut last = last.lock().await;
        if let Some((checked_at, validity)) = &*last
            && checked_at.elapsed() < max_age
        {
            return validity.clone();
        }

        let Ok(connection) = self.connect(sink).await else { return Validity::Unknown };
        let result = connection.validate_sink(sink).await.map(drop);
        let validity = Validity::new(result, sink.provision, &sink.connection);
        *last = Some((Instant::now(), validity.clone()));
        validity
    }
}
