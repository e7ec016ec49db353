//! Measures the depth of the rejection destinations (S-7).

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Destination;
use pumphouse_contract::ports::Sink;
use pumphouse_pump::Sinks;
use pumphouse_telemetry::Metrics;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(15);
/// Maximum duration of one request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Measures a subscription's destinations until `stop` is cancelled. If a request fails, the metric keeps the last
/// depth instead of showing an empty destination. Failures to publish there have a separate metric.
pub(crate) async fn watch(
    subscription: String,
    sinks: Sinks,
    metrics: Metrics,
    stop: CancellationToken,
) {
    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = ticks.tick() => {}
        }
        for (destination, sink) in destinations(&sinks) {
            if let Ok(Ok(depth)) = timeout(TIMEOUT, sink.depth()).await {
                metrics.set_depth(&subscription, destination, depth);
            }
        }
    }
}

fn destinations(sinks: &Sinks) -> impl Iterator<Item = (Destination, &Arc<dyn Sink>)> {
    let dead_letter = sinks.dead_letter.iter().map(|sink| (Destination::DeadLetter, sink));
    dead_letter.chain(sinks.invalid_message.iter().map(|sink| (Destination::InvalidMessage, sink)))
}
