//! What the configuration says, as plain data.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use pumphouse_broker_common::keys::Tls;
use pumphouse_broker_common::{ConnectionConfig, Endpoint, Resource, Settings};
use pumphouse_contract::names::hash;
use pumphouse_reader::{Secret, Setting};

use crate::amqp::{escape, queue_address};

pub(crate) const NO_LIMIT: i64 = -1;
/// The longest queue name that gets the suffix `.dropped` without being shortened. The names of a
/// quorum queue and of its virtual host must fit into 255 bytes together.
const MAX_BYTES_BEFORE_SUFFIX: usize = 200;

/// The settings of the section `[rabbitmq]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClientSettings {
    pub(crate) addresses: Vec<String>,
    pub(crate) virtual_host: String,
    /// `username` and `password`.
    pub(crate) user: Option<(Setting, Secret)>,
    pub(crate) tls: Option<Tls>,
    /// The port of the management API, on the hosts in `addresses`.
    pub(crate) management_port: Option<u16>,
    pub(crate) max_silence: Duration,
    pub(crate) check_interval: Duration,
}

/// The type of a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Kind {
    #[default]
    Quorum,
    Classic,
}

/// A queue to receive from.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct SourceSpec {
    pub(crate) queue: String,
    /// The type of queue to create. The host also assumes this type until the server reports the
    /// real one.
    pub(crate) kind: Kind,
    pub(crate) bindings: Vec<Route>,
    /// Whether a retry on a classic queue publishes a copy of the message that carries its delivery
    /// count. A classic queue doesn't count deliveries itself.
    pub(crate) republish: bool,
    /// Whether the subscription names a queue or an exchange in `dead_letter`. Otherwise RabbitMQ may
    /// pass rejected messages to the queue's dead-letter exchange.
    pub(crate) has_dead_letter: bool,
    /// Whether `management_port` isn't set, so that the host can't see the queue's policy.
    pub(crate) has_hidden_policy: bool,
    /// Whether messages are expected in the queue from `dropped_queue`: the subscription names it as
    /// a destination, another reads it, or the subscription discards by rejecting at RabbitMQ.
    pub(crate) uses_dropped_queue: bool,
    pub(crate) native: Option<Native>,
    pub(crate) purpose: Purpose,
}

impl SourceSpec {
    pub(crate) fn new(queue: String, connection: &ConnectionConfig) -> Self {
        let port = connection.settings::<ClientSettings>().ok().and_then(|it| it.management_port);
        Self { queue, has_hidden_policy: port.is_none(), ..Self::default() }
    }

    pub(crate) fn new_queue(&self) -> NewQueue {
        match (self.kind, &self.native) {
            (Kind::Classic, _) => NewQueue::Classic,
            (Kind::Quorum, Some(Native { limit, dead_letter })) => {
                let to = dead_letter.clone().unwrap_or_else(|| self.dropped_queue());
                NewQueue::DeadLettering { limit: *limit, to }
            }
            // The queue has no limit now, but a policy can set one at any time. The dead-letter
            // exchange then keeps the messages that exceed that limit.
            (Kind::Quorum, _) => {
                NewQueue::DeadLettering { limit: NO_LIMIT, to: self.dropped_queue() }
            }
        }
    }

    /// The name of the source's *queue for dropped messages*, usually `NAME.dropped`. If the host
    /// has created the source's queue, this queue gets the messages that RabbitMQ would otherwise
    /// drop.
    pub(crate) fn dropped_queue(&self) -> String {
        let name = &self.queue;
        if name.len() <= MAX_BYTES_BEFORE_SUFFIX {
            return format!("{name}.dropped");
        }
        let suffix = format!("-{}.dropped", hash(&[name.as_bytes()], 16));
        let end = name.floor_char_boundary(MAX_BYTES_BEFORE_SUFFIX - suffix.len());
        format!("{}{suffix}", name.get(..end).unwrap_or_default())
    }
}

/// A durable queue to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NewQueue {
    Classic,
    /// A quorum queue without a delivery limit or a dead-letter exchange.
    Unlimited,
    /// A quorum queue that moves a message to the queue `to` if the message is rejected, or has
    /// returned more than `limit` times.
    DeadLettering {
        limit: i64,
        to: String,
    },
}

/// A subscription's `native` table, which describes the queue's own delivery limit. The queue moves
/// or drops a message that has returned more than `limit` times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Native {
    pub(crate) limit: i64,
    pub(crate) dead_letter: Option<String>,
}

/// The reason for which the host receives from a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Purpose {
    /// The jobs that list, redrive and discard dead letters.
    #[default]
    DeadLetters,
    Subscription {
        /// `max_deliveries`, if it's enforced.
        budget: Option<u32>,
        handlers: u32,
        /// Whether the subscription must recognize a message that it has handled before, and so
        /// needs messages to have ids.
        needs_ids: bool,
    },
}

/// An exchange and a routing key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) exchange: String,
    pub(crate) routing_key: String,
}

/// Where to publish.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SinkSpec {
    Queue {
        name: String,
        /// An exchange that leads to the queue. `None` to publish straight to it.
        route: Option<Route>,
        /// How the host reads the queue, if it's for dead letters.
        reader: Option<Box<SourceSpec>>,
        /// How to create the queue if it is also a subscription's source. The sink may open before
        /// that subscription, and must then create the queue as the subscription needs it.
        /// `rules::review` sets this field once the whole configuration has been read.
        as_source: OnceLock<NewQueue>,
    },
    Exchange(Route),
}

impl SinkSpec {
    /// Publishes straight to a queue.
    pub(crate) fn to_queue(name: &str) -> Self {
        Self::Queue { name: name.to_owned(), route: None, reader: None, as_source: OnceLock::new() }
    }

    pub(crate) fn into_endpoint(self, connection: &Arc<ConnectionConfig>) -> Endpoint {
        let name = self.name();
        let prefix = if self.queue().is_some() { "" } else { "exchanges/" };
        let virtual_host = connection.section.identity.clone();
        Endpoint {
            resource: Resource { prefix, name: name.clone(), scope: virtual_host },
            settings: Settings::new(self),
            ..Endpoint::new(connection, &name)
        }
    }

    pub(crate) fn queue(&self) -> Option<&str> {
        let Self::Queue { name, .. } = self else { return None };
        Some(name)
    }

    pub(crate) fn route(&self) -> Option<&Route> {
        match self {
            Self::Queue { route, .. } => route.as_ref(),
            Self::Exchange(route) => Some(route),
        }
    }

    /// The destination's name in logs and errors.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Queue { name, .. } => name.clone(),
            Self::Exchange(Route { exchange, routing_key }) => format!("{exchange}/{routing_key}"),
        }
    }

    pub(crate) fn address(&self) -> String {
        match self {
            Self::Queue { name, route: None, .. } => queue_address(name),
            Self::Queue { route: Some(route), .. } | Self::Exchange(route) => {
                format!("/exchanges/{}/{}", escape(&route.exchange), escape(&route.routing_key))
            }
        }
    }
}
