//! Describes a queue, and warns about the settings that can lose, hide or reorder its messages.

use std::time::Duration;

use pumphouse_broker_common::{
    Endpoint, Provision, SourceConfig, SourceInfo, Warning, none_if_missing,
};

use crate::amqp::Error;
use crate::client::Client;
use crate::limit::{self, Limit};
use crate::management::{self, Lifetime, Queue};
use crate::routing;
use crate::settings::{Kind, Purpose, Route, SinkSpec, SourceSpec};

const DEFAULT_CONSUMER_TIMEOUT: Duration = Duration::from_mins(30);
const MOVES_AT_MOST_ONCE: &str = "it moves rejected messages at most once, so a failure can lose them; set `dead_letter`, or give a quorum queue the `dead-letter-strategy` `at-least-once` and the `overflow` `reject-publish`";

pub(crate) fn setting(queue: &str, text: &str) -> Warning {
    Warning::Setting(format!("queue {queue}: {text}"))
}

pub(crate) fn alarm(queue: &str) -> Warning {
    Warning::Unverified(format!(
        "queue {queue}: a memory or disk alarm hides its settings and blocks publishing, so retries and dead letters may wait; free memory or disk space on the server"
    ))
}

pub(crate) async fn source(
    client: &Client,
    config: &SourceConfig,
    spec: &SourceSpec,
    queue: &Queue,
) -> SourceInfo {
    let description = match queue.kind {
        Kind::Quorum => "quorum queue",
        Kind::Classic => "classic queue",
    };
    let has_dead_letters = spec.purpose == Purpose::DeadLetters;
    let mut info = SourceInfo {
        description: Some(description.to_owned()),
        warnings: any_queue(client, &spec.queue, queue, has_dead_letters),
        // With a dead-letter exchange, an expired message moves instead of being deleted.
        retention: if queue.dead_letter_route.is_none() { queue.ttl } else { None },
        ..SourceInfo::default()
    };
    if has_dead_letters {
        return info;
    }

    if let Limit::Moves(deliveries) = Limit::of(queue, spec) {
        info.native_limit = Some(deliveries);
    }
    info.warnings.extend(receiving(queue).iter().map(|text| setting(&spec.queue, text)));
    let Some(route) = &queue.dead_letter_route else { return info };

    let to = describe(route);
    if queue.ttl.is_some() {
        info.description = Some(format!("{description}; moves expired messages to {to}"));
    }
    let target = find_target(client, spec, queue, route).await;
    info.warnings.extend(target.warning);
    info.native_queue = target.queue.map(|name| match config.native_dead_letter() {
        Some(sink) if sink.endpoint.name == name => sink.endpoint.clone(),
        _ => Endpoint {
            provision: Provision::Assume,
            ..SinkSpec::to_queue(&name).into_endpoint(&config.endpoint.connection)
        },
    });
    if target.is_missing {
        info.retention = queue.ttl;
    }
    if target.takes_rejections {
        info.routes_rejections_to = Some(to);
    }
    if target.takes_rejections && !spec.has_dead_letter {
        if !queue.confirms_moves {
            info.warnings.push(setting(&spec.queue, MOVES_AT_MOST_ONCE));
        }
        info.warnings.extend(check_loop(client, &spec.queue, route).await);
    }
    info
}

/// The warnings that apply to sources and destinations.
pub(crate) fn any_queue(
    client: &Client,
    name: &str,
    queue: &Queue,
    has_dead_letters: bool,
) -> Vec<Warning> {
    let mut texts = Vec::from_iter(match queue.lifetime {
        Lifetime::Durable => None,
        Lifetime::Transient => Some(
            "it isn't durable, so a restart of RabbitMQ deletes it with its messages; use a durable queue",
        ),
        Lifetime::Expiring => Some(
            "`expires` deletes it with its messages if it has no consumer for a while; remove that setting",
        ),
        Lifetime::AutoDelete => Some(
            "auto-delete deletes it with its messages when its last consumer disconnects; use a durable queue",
        ),
        Lifetime::Exclusive => Some(
            "it is exclusive, so it disappears with its owner's connection; use a durable queue",
        ),
    });

    // With a dead-letter exchange, a message that expires or overflows moves to another queue, and
    // isn't lost. For a dead letter, that is still a loss: the host can only redrive it from this
    // queue.
    let loses_messages = has_dead_letters || queue.dead_letter_route.is_none();
    if queue.ttl.is_some() && loses_messages {
        texts.push(
            "`message-ttl` removes messages that wait too long; remove that setting to keep them",
        );
    }
    if queue.drops_oldest && loses_messages {
        texts.push(
            "its length limit removes the oldest messages; set `overflow` to `reject-publish`",
        );
    }
    if queue.has_single_consumer && has_dead_letters {
        texts.push("with `x-single-active-consumer`, another consumer hides all dead letters from a scan; use a queue without it");
    }
    if queue.is_federated {
        texts.push("it is federated, so messages can wait on other servers, where `status` and scans don't see them; monitor those too");
    }
    if queue.delays_returns && has_dead_letters {
        texts.push("`delayed-retry-type` hides dead letters for a while after each scan; remove that setting");
    }

    let mut warnings = Vec::from_iter(texts.into_iter().map(|text| setting(name, text)));
    if client.settings.management_port.is_none() && queue.dead_letter_route.is_none() {
        warnings.push(Warning::Unverified(format!(
            "queue {name}: a policy may let messages expire, or drop them if the queue is full; set `management_port` in `[rabbitmq]`"
        )));
    }
    warnings
}

/// The warnings that apply only to a subscription.
fn receiving(queue: &Queue) -> Vec<String> {
    let mut texts = Vec::new();
    if queue.has_single_consumer {
        texts.push("it has `x-single-active-consumer`, but the host doesn't keep the order of messages; concurrent calls and retries change it".to_owned());
    }
    if let Some(timeout) = queue.consumer_timeout.filter(|it| *it < DEFAULT_CONSUMER_TIMEOUT) {
        texts.push(format!(
            "`consumer-timeout` takes a message back after {timeout:?}, which aborts all calls; keep `limits.deadline` below half of that"
        ));
    }
    texts
}

fn describe(route: &Route) -> String {
    match (route.exchange.as_str(), route.routing_key.as_str()) {
        ("", "") => "the default exchange".to_owned(),
        ("", queue) => format!("the queue {queue}"),
        (exchange, _) => format!("the exchange {exchange}"),
    }
}

/// What is behind a queue's dead-letter exchange.
struct Target {
    /// Its only queue, so that the host can report how many dead letters wait there (S-7).
    queue: Option<String>,
    /// False if rejected messages would be lost there, or nobody would look for them.
    takes_rejections: bool,
    /// Whether it is certain that no queue gets the messages.
    is_missing: bool,
    /// Says that the queue is unknown or missing, or has messages that nobody expects there.
    warning: Option<Warning>,
}

async fn find_target(client: &Client, spec: &SourceSpec, queue: &Queue, route: &Route) -> Target {
    let (name, to) = (&spec.queue, describe(route));
    let unknown = |reason: &str| {
        let warning = Warning::Unverified(format!(
            "queue {name}: RabbitMQ moves dead letters to {to}, and their number is unknown ({reason}); set `management_port` and route them to one queue, or name it in `native.dead_letter.queue`"
        ));
        Target { queue: None, takes_rejections: true, is_missing: false, warning: Some(warning) }
    };
    let lost = |queue, problem| {
        let warning = setting(name, &format!("RabbitMQ moves dead letters to {to}, {problem}"));
        Target { queue, takes_rejections: false, is_missing: true, warning: Some(warning) }
    };

    let found = match limit::moves_to(queue, spec) {
        Some(known) => Ok(vec![known.to_owned()]),
        None => routing::queues_behind(client, route).await,
    };
    let target = match found.as_deref() {
        Ok([only]) if only == name => {
            return Target {
                queue: None,
                takes_rejections: true,
                is_missing: false,
                warning: None,
            };
        }
        Ok([only]) => only,
        Ok([]) => return lost(None, "which has no queue for them, so they can be lost; bind one"),
        Ok(_) => return unknown("several queues can get them"),
        Err(error) => return unknown(&error.text),
    };

    // The host creates `NAME.dropped` only to catch the messages that RabbitMQ would drop from the
    // queue `NAME`.
    let should_be_empty = *target == spec.dropped_queue() && !spec.uses_dropped_queue;
    let queue = Some(target.clone());
    let warning = match none_if_missing(management::get_depth(client, target).await) {
        Ok(None) => return lost(queue, "which does not exist, so they can be lost; create it"),
        Ok(Some(Some(1..))) if should_be_empty => Some(dropped_messages(name, target)),
        Ok(_) => None,
        Err(Error { text, .. }) => Some(Warning::Unverified(format!(
            "queue {target}: its number of dead letters is unknown ({text}); check that queue's nodes"
        ))),
    };
    Target { queue, takes_rejections: !should_be_empty, is_missing: false, warning }
}

/// Warns if RabbitMQ has moved dead letters on, to the queue that catches what it would drop.
pub(crate) async fn find_moved_dead_letters(
    client: &Client,
    reader: &SourceSpec,
    queue: &Queue,
) -> Option<Warning> {
    let target = limit::moves_to(queue, reader).filter(|to| *to == reader.dropped_queue())?;
    let depth = management::get_depth(client, target).await.ok()??;
    (depth > 0).then(|| dropped_messages(&reader.queue, target))
}

fn dropped_messages(queue: &str, target: &str) -> Warning {
    let text = format!(
        "messages that expired or exceeded a policy's limit wait in queue {target}; to handle them, add a subscription with that source"
    );
    setting(queue, &text)
}

async fn check_loop(client: &Client, name: &str, route: &Route) -> Option<Warning> {
    const EFFECT: &str = "rejected messages return forever; set `dead_letter`";
    match routing::leads_to(client, route, name).await {
        Ok(false) => None,
        Ok(true) => {
            Some(setting(name, &format!("its dead-letter exchange leads back to it, so {EFFECT}")))
        }
        Err(Error { text, .. }) => Some(Warning::Unverified(format!(
            "queue {name}: the host can't follow its dead-letter exchange ({text}); if that leads back, {EFFECT}"
        ))),
    }
}
