//! Measures the depth of sources, of destinations for rejected messages (S-7), and of queues that
//! no subscription reads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use pumphouse_broker_common::{SinkConfig, SourceConfig};
use pumphouse_contract::Destination;
use pumphouse_contract::ports::{Depth, PublishError, Sink, UnreadQueue};
use pumphouse_dead_letters::IndexedDepths;
use pumphouse_telemetry::Metrics;
use tokio::sync::OnceCell;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::active::ActiveConfig;
use super::subscription::SubscriptionState;
use crate::connections::Endpoints;

/// How long `pumphouse status` waits for the brokers.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

const INTERVAL: Duration = Duration::from_secs(15);
/// Sources are measured less often than destinations, because SQS charges for each request.
const SOURCE_INTERVAL: Duration = Duration::from_mins(1);
/// Delays the first measurement, because starting many subscriptions already sends many requests.
const FIRST_DELAY_PER_SUBSCRIPTION: Duration = Duration::from_millis(250);
/// Maximum duration of one request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Measures a subscription's destinations in the background, until the subscription stops.
pub(crate) fn spawn(
    state: &SubscriptionState,
    endpoints: &Endpoints,
    active: &ActiveConfig,
    metrics: &Metrics,
    indexed_depths: &Arc<IndexedDepths>,
) {
    let subscription = &state.config;
    let Endpoints { sinks, native_queue, .. } = endpoints;
    let name = |sink: Option<&SinkConfig>| active.destination_name(&sink?.endpoint).cloned();

    metrics.clear_depths(&subscription.name);
    for (destination, sink, name_in_index) in [
        (
            Some(Destination::DeadLetter),
            &sinks.dead_letter,
            name(subscription.dead_letter.as_ref()),
        ),
        (
            Some(Destination::InvalidMessage),
            &sinks.invalid_message,
            name(subscription.invalid_message.as_ref()),
        ),
        (None, native_queue, name(subscription.source.native_dead_letter())),
    ] {
        let Some(sink) = sink.clone() else { continue };
        let (metrics, index) = (metrics.clone(), indexed_depths.clone());
        let task =
            watch(subscription.name.clone(), destination, sink, name_in_index, metrics, index);
        tokio::spawn(state.stopping.clone().run_until_cancelled_owned(task));
    }
}

/// Keeps the metric with one destination's depth up to date. `destination` is `None` for the queue
/// of the broker's own (native) dead-letter policy. If a request fails, the metric keeps the last
/// depth instead of showing an empty destination.
async fn watch(
    subscription: String,
    destination: Option<Destination>,
    sink: Arc<dyn Sink>,
    name_in_index: Option<String>,
    metrics: Metrics,
    indexed_depths: Arc<IndexedDepths>,
) {
    let complete = |depth| {
        let (name, index) = (&name_in_index, &indexed_depths);
        async move {
            let Some(name) = name else { return depth };
            index.complete(name, depth).await
        }
    };

    let mut ticks = interval(INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut warned_refused = false;
    loop {
        ticks.tick().await;
        match (timeout(TIMEOUT, sink.depth()).await, destination) {
            (Ok(Ok(depth)), Some(destination)) => {
                let depth = complete(depth).await;
                if depth != Depth::default() {
                    metrics.set_depth(&subscription, destination, depth);
                }
            }
            (Ok(Ok(reported)), None) => {
                // The broker moves messages to this queue without the host. They reach the store's
                // index of dead letters only when a job scans the queue. So if the index supplies a
                // count of 0, don't report it: the queue may still have messages.
                let depth = complete(reported).await;
                let depth = if depth.messages == Some(0) { reported } else { depth };
                metrics.set_native_depth(&subscription, depth);
            }
            (Ok(Err(PublishError::Refused(destination, error))), _) if !warned_refused => {
                warned_refused = true;
                tracing::warn!(
                    subscription,
                    destination,
                    error,
                    "depth of a destination not measured"
                );
            }
            _ => {}
        }
    }
}

/// Whether the broker reports the source's depth if the host asks for it.
pub(crate) fn is_measured_by_request(source: &SourceConfig) -> bool {
    !source.endpoint.connection.is_embedded() && source.endpoint.broker().reports_depth
}

/// Measures a source in the background, until its subscription stops. If a request fails, the depth
/// is unknown. The failure isn't logged, because the pump already reports outages, and the
/// permission to read the depth is optional.
pub(crate) fn spawn_for_source(state: &Arc<SubscriptionState>, active: &ActiveConfig) {
    if !is_measured_by_request(&state.config.source) {
        return;
    }

    let subscriptions = u32::try_from(active.config.subscriptions.len()).unwrap_or(u32::MAX);
    let delay = FIRST_DELAY_PER_SUBSCRIPTION.saturating_mul(subscriptions).min(SOURCE_INTERVAL);
    let (state, connections) = (state.clone(), active.connections.clone());

    tokio::spawn(state.stopping.clone().run_until_cancelled_owned(async move {
        // The jitter spreads the requests of subscriptions that started together.
        sleep(delay.mul_f64(1.0 + rand::random::<f64>())).await;

        let source = &state.config.source;
        let sink = OnceCell::new();
        loop {
            let depth =
                timeout(TIMEOUT, Box::pin(connections.depth_with_sink(source, &sink))).await;
            state.set_source_depth(depth.ok().flatten().unwrap_or_default());
            sleep(if source.endpoint.connection.is_backlog() { INTERVAL } else { SOURCE_INTERVAL })
                .await;
        }
    }));
}

/// Whether messages wait in the source. False if the broker doesn't report the source's depth, or
/// doesn't answer.
pub(crate) async fn has_messages(source: &SourceConfig, active: &ActiveConfig) -> bool {
    if !source.endpoint.broker().reports_depth {
        return false;
    }
    let depth = timeout(TIMEOUT, Box::pin(active.connections.depth(source))).await;
    matches!(depth, Ok(Some(1..)))
}

/// The number of messages in each subscription's source, if its broker reports it.
pub(crate) async fn of_sources(
    active: &ActiveConfig,
    tenant: Option<&str>,
) -> BTreeMap<String, u64> {
    let (mut depths, mut requests) = (of_embedded_sources(active, tenant), Vec::new());
    for subscription in &active.config.subscriptions {
        let (name, source) = (subscription.name.clone(), &subscription.source);
        if tenant.is_none_or(|it| it == subscription.tenant) && is_measured_by_request(source) {
            requests.push(async { Some((name, active.connections.depth(source).await?)) });
        }
    }

    let answers = FuturesUnordered::from_iter(requests);
    let answers: Vec<_> = answers.take_until(sleep(STATUS_TIMEOUT)).collect().await;
    depths.extend(answers.into_iter().flatten());
    depths
}

/// The number of messages in each embedded source, by subscription. Only those of `tenant`, if
/// given.
pub(crate) fn of_embedded_sources(
    active: &ActiveConfig,
    tenant: Option<&str>,
) -> BTreeMap<String, u64> {
    let ActiveConfig { config, connections, .. } = active;
    let subscriptions = config.subscriptions.iter();
    subscriptions
        .filter(|it| tenant.is_none_or(|name| name == it.tenant))
        .filter(|it| it.source.endpoint.connection.is_embedded())
        .filter_map(|it| {
            Some((it.name.clone(), connections.embedded_depth(&it.source.endpoint.name)?))
        })
        .collect()
}

/// The embedded queues that have messages, but that no subscription reads.
pub(crate) fn unread_queues(active: &ActiveConfig) -> Vec<UnreadQueue> {
    let depths = active.connections.embedded_depths().into_iter().filter(|(_, depth)| *depth > 0);
    let mut queues: BTreeMap<_, _> = depths
        .map(|(name, messages)| {
            (name.clone(), UnreadQueue { name, messages, is_destination: false })
        })
        .collect();
    for subscription in &active.config.subscriptions {
        let source = &subscription.source.endpoint;
        if source.connection.is_embedded() {
            queues.remove(&source.name);
        }
        for (_, sink) in subscription.sinks() {
            if sink.endpoint.connection.is_embedded()
                && let Some(queue) = queues.get_mut(&sink.endpoint.name)
            {
                queue.is_destination = true;
            }
        }
    }
    queues.into_values().collect()
}
