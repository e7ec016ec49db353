//! Checks the rules that involve several keys of a subscription's configuration, or several
//! subscriptions.
//!
//! Some rules concern `NAME.dropped`. If the host creates a quorum queue `NAME`, it creates that
//! queue too, to catch the messages that RabbitMQ would otherwise drop.

use pumphouse_broker_common::{Endpoint, Provision, Settings, SubscriptionView};
use pumphouse_contract::Rule;
use pumphouse_reader::{Code, Problem, Report};

use crate::limit::Limit;
use crate::management::Queue;
use crate::routing::matches;
use crate::settings::{Purpose, SinkSpec, SourceSpec};

pub(crate) fn review(subscriptions: &mut [SubscriptionView<'_>], report: &Report<'_>) {
    let sources = Vec::from_iter(subscriptions.iter().map(|it| it.source.endpoint.clone()));
    for subscription in &mut *subscriptions {
        review_one(subscription, &sources, report);
    }
    for subscription in &*subscriptions {
        let source = &subscription.source;
        let Some(spec) = source.endpoint.settings.get::<SourceSpec>() else { continue };
        for (_, to) in subscriptions.iter().flat_map(|it| &it.publishes_to) {
            if let Some(SinkSpec::Queue { as_source, .. }) = to.settings.get()
                && is_same(to, &source.endpoint)
            {
                as_source.get_or_init(|| spec.new_queue());
            }
        }
        for dropped in &source.failed_messages {
            check_dropped_is_not_shared(subscription, dropped, subscriptions, report);
            if !spec.has_dead_letter {
                check_loop_through(dropped, subscription, subscriptions, report);
            }
        }
    }
}

/// Copies the facts that a source needs from its subscription into the `SourceSpec`. Then checks
/// the delivery limit, and looks for loops.
fn review_one(subscription: &mut SubscriptionView<'_>, sources: &[Endpoint], report: &Report<'_>) {
    let Some(spec) = subscription.source.endpoint.settings.get::<SourceSpec>() else { return };
    let purpose = Purpose::Subscription {
        budget: subscription.delivery_limit,
        handlers: u32::try_from(subscription.handlers).unwrap_or(u32::MAX),
        needs_ids: subscription.deduplicates_by_id
            || subscription.handlers > 1
            || !subscription.publishes_to.is_empty(),
    };
    let has_dead_letter = subscription.sinks.iter().any(|(key, _)| *key == "dead_letter");
    let is_dropped = |to| subscription.source.failed_messages.iter().any(|it| is_same(it, to));
    let uses_dropped_queue = subscription.discards
        || destinations(subscription).map(|(_, to)| to).chain(sources).any(is_dropped);
    let spec = SourceSpec { purpose, has_dead_letter, uses_dropped_queue, ..spec.clone() };

    check_limit(subscription, &spec, report);
    check_loops(subscription, &spec, report);
    subscription.source.endpoint.settings = Settings::new(spec);
}

/// Warns if the subscription's retries don't fit into RabbitMQ's default delivery limit. This isn't
/// an error, because the queue may have another limit, which the host learns only when it starts.
fn check_limit(subscription: &SubscriptionView<'_>, spec: &SourceSpec, report: &Report<'_>) {
    let queue = Queue { kind: spec.kind, ..Queue::default() };
    // The subscription's table `native` states the queue's limit, so the default doesn't apply. The
    // host checks that limit when it starts.
    if spec.native.is_some() {
        return;
    }
    let Err(problem) = Limit::of(&queue, spec).check(spec.purpose) else { return };

    let key = format!("{}.max_deliveries", subscription.path);
    let key = if report.is_set(&key) { &key } else { &subscription.path };
    // The warning tells the operator to lift the limit with a policy, and to set `management_port`.
    // We have no connection here, so we can't see that policy. Don't warn if the port is set, or
    // the warning would stay after the operator has followed it.
    if subscription.source.endpoint.provision != Provision::Create && spec.has_hidden_policy {
        let message = format!(
            "the host won't start if queue {} has the default limit: {problem}",
            spec.queue
        );
        report.warn(key, Problem::new(Code::Rule(Rule::F2), message));
    }
}

/// Reports a destination whose exchange and routing key lead back to the subscription's source. The
/// check for loops that all brokers share (F-5) only compares names, so it misses such a route.
fn check_loops(subscription: &SubscriptionView<'_>, spec: &SourceSpec, report: &Report<'_>) {
    let source = &subscription.source.endpoint;
    let leads_back = |to: &Endpoint| {
        let Some(route) = to.settings.get().and_then(SinkSpec::route) else { return false };
        to.connection.has_same_broker(&source.connection)
            && to.resource.scope == source.resource.scope
            && spec.bindings.iter().any(|binding| {
                binding.exchange == route.exchange
                    && matches(&binding.routing_key, &route.routing_key)
            })
    };

    let sinks = subscription.sinks.iter();
    let sinks = sinks.map(|(key, sink)| (format!("{}.{key}", subscription.path), &sink.endpoint));
    for (key, _) in sinks.chain(subscription.publishes_to.clone()).filter(|(_, to)| leads_back(to))
    {
        let message = format!(
            "messages would go in a loop: their routing key leads back to {source}; use another key or exchange"
        );
        report.error(&key, Problem::new(Code::Rule(Rule::F5), message));
    }
}

/// `dropped` is the `NAME.dropped` of `owner`'s source. Reports any subscription that reads another
/// source, and uses `dropped` as a destination. A tenant can read all messages in its destinations,
/// so it would see the messages of `owner`.
fn check_dropped_is_not_shared(
    owner: &SubscriptionView<'_>,
    dropped: &Endpoint,
    all: &[SubscriptionView<'_>],
    report: &Report<'_>,
) {
    let others =
        all.iter().filter(|other| !is_same(&other.source.endpoint, &owner.source.endpoint));
    for (key, _) in others.flat_map(destinations).filter(|(_, to)| is_same(to, dropped)) {
        let message = format!(
            "{dropped} is for the messages that RabbitMQ drops from `{}`; use another queue",
            owner.path
        );
        report.error(&key, Problem::new(Code::Shared, message));
    }
}

/// Reports a loop (F-5) through `NAME.dropped`. If a subscription reads that queue, and `owner` has
/// no `dead_letter`, RabbitMQ moves `owner`'s rejected messages there. The reader may pass them on,
/// until they reach `owner`'s source again.
fn check_loop_through(
    dropped: &Endpoint,
    owner: &SubscriptionView<'_>,
    all: &[SubscriptionView<'_>],
    report: &Report<'_>,
) {
    let (mut queues, mut unvisited) = (vec![dropped], Vec::from_iter(all));
    while let Some(queue) = queues.pop() {
        if is_same(queue, &owner.source.endpoint) {
            let message = format!(
                "rejected messages would go in a loop: RabbitMQ moves them to {dropped}, whose reader leads back to {queue}; set `dead_letter`"
            );
            report.error(&owner.path, Problem::new(Code::Rule(Rule::F5), message));
            return;
        }
        let reads_queue = |it: &mut &SubscriptionView<'_>| {
            is_same(it.source.publisher.as_ref().unwrap_or(&it.source.endpoint), queue)
        };
        for reader in unvisited.extract_if(.., reads_queue) {
            queues.extend(destinations(reader).map(|(_, to)| to));
            queues.extend(reader.publishes_to.iter().map(|(_, to)| *to));
            queues.extend(&reader.source.failed_messages);
        }
    }
}

/// The destinations that the configuration names for a subscription's failed messages, each with
/// its configuration key.
fn destinations<'a>(
    subscription: &'a SubscriptionView<'a>,
) -> impl Iterator<Item = (String, &'a Endpoint)> {
    let native = subscription.source.native_dead_letter().map(|sink| ("native.dead_letter", sink));
    let sinks = subscription.sinks.iter().copied().chain(native);
    sinks.map(|(key, sink)| (format!("{}.{key}", subscription.path), &sink.endpoint))
}

fn is_same(a: &Endpoint, b: &Endpoint) -> bool {
    a.resource == b.resource && a.connection.has_same_broker(&b.connection)
}
