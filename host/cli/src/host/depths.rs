//! Measures how many messages are in sources, rejection destinations (S-7) and queues that nobody reads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use pumphouse_config::{SinkConfig, SourceConfig};
use pumphouse_contract::Destination;
use pumphouse_contract::ports::{Sink, UnreadQueue};
use pumphouse_pump::Sinks;
use pumphouse_telemetry::Metrics;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::host::active::ActiveConfig;

/// How long `pumphouse status` waits for the brokers.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONCURRENT_REQUESTS: usize = 16;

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

/// The number of messages in each subscription's source. Only SQS and the embedded broker report it.
pub(crate) async fn of_sources(active: &ActiveConfig) -> BTreeMap<String, u64> {
    let embedded = active.transports.embedded_depths();
    let (mut depths, mut requests) = (BTreeMap::new(), Vec::new());
    for subscription in &active.config.subscriptions {
        let name = subscription.name.clone();
        match &subscription.source {
            SourceConfig::Embedded(queue) => {
                depths.extend(embedded.get(queue).map(|depth| (name, *depth)))
            }
            source @ SourceConfig::Sqs(_) => {
                requests.push(async { Some((name, active.transports.depth(source).await?)) });
            }
            // A RocketMQ group's lag omits deferred messages, because a pop on a normal topic advances the offset.
            SourceConfig::Pubsub(_) | SourceConfig::Rocketmq(_) => {}
        }
    }
    let answers = stream::iter(requests).buffer_unordered(MAX_CONCURRENT_REQUESTS);
    let answers: Vec<_> = answers.take_until(sleep(STATUS_TIMEOUT)).collect().await;
    depths.extend(answers.into_iter().flatten());
    depths
}

pub(crate) fn unread_queues(active: &ActiveConfig) -> Vec<UnreadQueue> {
    let depths = active.transports.embedded_depths().into_iter().filter(|(_, depth)| *depth > 0);
    let mut queues: BTreeMap<_, _> = depths
        .map(|(name, messages)| {
            (name.clone(), UnreadQueue { name, messages, is_destination: false })
        })
        .collect();
    for subscription in &active.config.subscriptions {
        if let SourceConfig::Embedded(name) = &subscription.source {
            queues.remove(name);
        }
        for sink in [&subscription.dead_letter, &subscription.invalid_message] {
            if let Some(SinkConfig::Embedded(name)) = sink
                && let Some(queue) = queues.get_mut(name)
            {
                queue.is_destination = true;
            }
        }
    }
    queues.into_values().collect()
}
