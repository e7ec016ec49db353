//! Queues, topics and subscriptions, as they are written in the file.

mod pubsub;
mod rocketmq;
mod sqs;

use std::fmt;

use pumphouse_contract::ports::Ordering;
use toml_span::value::Value;

use crate::diagnostic::Code;
use crate::keys::Kind;
use crate::report::{At, Note};
use crate::section::{Reader, Section};
use crate::values::{Bad, text};
use crate::words::TopicKind;

pub use pubsub::{PubsubPlace, PubsubSource, ResourceRef};
pub(crate) use pubsub::{project, topic};
pub(crate) use rocketmq::{LONGEST_GROUP, LONGEST_TOPIC, name_servers, namespace};
pub use rocketmq::{RocketmqPlace, RocketmqReader};
pub(crate) use sqs::sqs_queue;
pub use sqs::{QueueRef, SqsPlace, TopicRef};

const LONGEST_EMBEDDED: usize = 120;

/// The place that messages come from or go to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Place {
    /// A queue of the embedded broker.
    Embedded {
        /// The queue's name.
        queue: String,
    },
    /// An SQS queue.
    Sqs(SqsPlace),
    /// A Pub/Sub subscription or topic.
    Pubsub(PubsubPlace),
    /// A RocketMQ topic.
    Rocketmq(RocketmqPlace),
}

/// The use of a place. A Pub/Sub source is a subscription, and a Pub/Sub destination is a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Source,
    /// A RocketMQ topic gets this message type.
    Destination(TopicKind),
}

impl Place {
    /// The broker's key in the configuration.
    #[must_use]
    pub fn transport(&self) -> &'static str {
        match self {
            Self::Embedded { .. } => "embedded",
            Self::Sqs(_) => "sqs",
            Self::Pubsub(_) => "pubsub",
            Self::Rocketmq(_) => "rocketmq",
        }
    }

    /// The queue, subscription or topic as written in the file. Rejected copies have the source's in `originalTopic`.
    #[must_use]
    pub fn spelled(&self) -> &str {
        match self {
            Self::Embedded { queue } => queue,
            Self::Sqs(place) => &place.queue.spelled,
            Self::Pubsub(PubsubPlace::Source(source)) => &source.subscription.spelled,
            Self::Pubsub(PubsubPlace::Target(topic)) => &topic.spelled,
            Self::Rocketmq(place) => &place.topic,
        }
    }

    /// The order in which the place delivers messages (S-6).
    #[must_use]
    pub fn ordering(&self) -> Ordering {
        let ordered = match self {
            Self::Embedded { .. } => true,
            Self::Sqs(place) => place.queue.is_fifo(),
            Self::Pubsub(PubsubPlace::Source(source)) => source.ordered,
            Self::Pubsub(PubsubPlace::Target(_)) => false,
            Self::Rocketmq(place) => place.kind == TopicKind::Fifo,
        };
        if ordered { Ordering::Key } else { Ordering::None }
    }

    /// The Pub/Sub subscription, if this is a source on Pub/Sub.
    #[must_use]
    pub fn pubsub_source(&self) -> Option<&PubsubSource> {
        match self {
            Self::Pubsub(PubsubPlace::Source(source)) => Some(source),
            Self::Pubsub(PubsubPlace::Target(_))
            | Self::Embedded { .. }
            | Self::Sqs(_)
            | Self::Rocketmq(_) => None,
        }
    }

    /// The topic, if this is on RocketMQ.
    #[must_use]
    pub fn rocketmq(&self) -> Option<&RocketmqPlace> {
        match self {
            Self::Rocketmq(place) => Some(place),
            Self::Embedded { .. } | Self::Sqs(_) | Self::Pubsub(_) => None,
        }
    }
}

impl fmt::Display for Place {
    /// `SQS orders`, `Pub/Sub orders-sub`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let broker = match self {
            Self::Embedded { .. } => "embedded",
            Self::Sqs(_) => "SQS",
            Self::Pubsub(_) => "Pub/Sub",
            Self::Rocketmq(_) => "RocketMQ",
        };
        let name = match self {
            Self::Sqs(place) => &place.queue.name,
            Self::Embedded { .. } | Self::Pubsub(_) | Self::Rocketmq(_) => self.spelled(),
        };
        write!(f, "{broker} {name}")
    }
}

/// Reads a `source`, `dead_letter` or `invalid_message`. None if it's missing or wrong.
pub(crate) fn read(section: &Section<'_>, role: Role) -> Option<Place> {
    let on = |key: &'static str, read: &dyn Fn(&Section<'_>) -> Option<Place>| {
        let section = section.below(key);
        section.is_present().then(|| (key, read(&section)))
    };
    let named = [
        on("embedded", &read_embedded),
        on("sqs", &sqs::read),
        on("pubsub", &|section| pubsub::read(section, role)),
        on("rocketmq", &|section| rocketmq::read(section, role)),
    ];
    let mut named = named.into_iter().flatten();
    let first = named.next();
    let others: Vec<&str> = named.map(|(key, _)| key).collect();
    for other in &others {
        let message = "a queue is on one broker: remove the others";
        section.error(other, At::Key, Note::new(Code::Contradiction, message));
    }
    match first {
        Some((_, place)) => place.filter(|_| others.is_empty()),
        None => {
            if section.is_present() && section.names().is_empty() {
                section.error("", At::Key, missing("no broker is named", role));
            }
            None
        }
    }
}

/// The error for a missing source or destination.
pub(crate) fn missing(message: &str, role: Role) -> Note {
    let (pubsub, group) = match role {
        Role::Source => ("subscription", ", rocketmq.group = \"NAME\""),
        Role::Destination(_) => ("topic", ""),
    };
    Note::new(Code::Missing, message).allowed(format!(
        "`{{ embedded.queue = \"NAME\" }}`, `{{ sqs.queue = \"NAME\" }}`, `{{ pubsub.{pubsub} = \"NAME\" }}` or `{{ rocketmq.topic = \"NAME\"{group} }}`"
    ))
}

fn read_embedded(section: &Section<'_>) -> Option<Place> {
    let queue = required(section, "queue", embedded_queue)?;
    Some(Place::Embedded { queue })
}

/// Reads the name of a place and reports it if it's missing.
fn required<T>(section: &Section<'_>, key: &str, read: Reader<T>) -> Option<T> {
    if section.has(key) {
        return section.read(key, read);
    }
    let message = format!("`{key}` is missing");
    section.error(key, At::Key, Note::new(Code::Missing, message));
    None
}

pub(crate) fn embedded_queue(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let name = text(value, kind)?;
    let odd = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    if name.len() > LONGEST_EMBEDDED || name.contains(odd) {
        return Err(Bad::value(format!(
            "invalid queue name {name:?}; use letters, digits, `-`, `_` and `.`, at most {LONGEST_EMBEDDED}"
        )));
    }
    Ok(name)
}
