//! The trait `Broker`, through which the random test uses every broker, and the queues of a run.
//! Hosts reach the broker through proxies that can simulate faults, and the test reaches it
//! directly.

mod embedded;
#[path = "../../../../../host/brokers/kafka/tests/adapters/random.rs"]
mod kafka;
#[path = "../../../../../host/brokers/pgmq/tests/adapters/random.rs"]
mod pgmq;
#[path = "../../../../../host/brokers/pubsub/tests/adapters/random.rs"]
mod pubsub;
#[path = "../../../../../host/brokers/rabbitmq/tests/adapters/random.rs"]
mod rabbitmq;
#[path = "../../../../../host/brokers/redis/tests/adapters/random.rs"]
mod redis;
#[path = "../../../../../host/brokers/rocketmq/tests/adapters/random.rs"]
mod rocketmq;
#[path = "../../../../../host/brokers/sqs/tests/adapters/random.rs"]
mod sqs;

use std::collections::BTreeMap;

use jiff::Timestamp;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::Network;
use serde_json::Value;

use crate::features::Features;
use crate::plan::Plan;
use crate::sender::Message;

/// The brokers from which a run chooses. SQS appears twice so that it is chosen more often, because
/// some features exist only there.
pub(crate) const ALL: &[&BrokerKind] = &[
    &embedded::KIND,
    &sqs::KIND,
    &sqs::KIND,
    &pubsub::KIND,
    &rocketmq::KIND,
    &pgmq::KIND,
    &rabbitmq::KIND,
    &kafka::KIND,
    &redis::KIND,
];

/// The text of the error with which a broker refuses an event.
pub(crate) const REFUSAL: &str = "the test refuses this event";

/// The named connection for events, which has a separate proxy.
const EVENTS_CONNECTION: &str = "events";

pub(crate) struct BrokerKind {
    pub(crate) name: &'static str,
    /// Whether a source can keep the order of each key.
    pub(crate) keeps_order: bool,
    /// Whether it implements [`Broker::crash`].
    pub(crate) can_crash: bool,
    /// Prepares a run's queues. Gets the environment of the first host.
    pub(crate) connect: fn(&Features, &TestEnv) -> Box<dyn Broker>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Queue {
    /// The source of the subscription that has the run's features.
    Orders,
    /// The source of another subscription of the same tenant.
    Sibling,
    /// The source of a subscription that shares the sibling's handler.
    Twin,
    /// The source of another tenant, which does nothing wrong.
    Neighbour,
    /// The source of the shared subscription.
    Customers,
    DeadLetters,
    Invalid,
    /// The handlers of the orders publish here.
    Events,
}

impl Queue {
    pub(crate) const DESTINATIONS: [Self; 3] = [Self::DeadLetters, Self::Invalid, Self::Events];

    /// The name of the handler that reads this source. Don't call it for `Orders`, which may have
    /// several handlers.
    pub(crate) fn handler(self) -> &'static str {
        if self == Self::Twin { Self::Sibling.name() } else { self.name() }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Orders => "orders",
            Self::Sibling => "sibling",
            Self::Neighbour => "neighbour",
            Self::Customers => "customers",
            Self::DeadLetters => "dead-letters",
            Self::Twin => "twin",
            Self::Invalid => "invalid",
            Self::Events => "events",
        }
    }
}

/// A message in a queue.
#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) body: String,
    /// For a dead letter, includes the headers that describe its rejection.
    pub(crate) headers: BTreeMap<String, String>,
}

impl Stored {
    pub(crate) fn new(body: &[u8], mut headers: BTreeMap<String, String>) -> Self {
        if let Some(packed) = headers.remove("pumphouse") {
            headers.extend(text_fields(&serde_json::from_str(&packed).unwrap()));
        }
        Self { body: String::from_utf8(body.to_vec()).unwrap(), headers }
    }
}

/// The fields of a JSON object whose values are text.
pub(crate) fn text_fields(object: &Value) -> BTreeMap<String, String> {
    let fields = object.as_object().into_iter().flatten();
    fields.filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned()))).collect()
}

/// The queues of one run.
pub(crate) trait Broker: Sync {
    /// The broker's section of a host's configuration. Each connection gets the line `provision`.
    fn section(&self, host: usize, provision: &str) -> String;

    /// Creates the missing queues as another program would. They get the broker's default settings,
    /// unless the hosts would refuse those.
    fn create_queues(&self, _: &Plan) {
        unreachable!("only a host creates queues on this broker")
    }

    /// A subscription's key `source`, and any others that this broker needs.
    fn source(&self, queue: Queue) -> String;

    /// A destination in the configuration, such as `embedded.queue = "events"`.
    fn destination(&self, queue: Queue) -> String;

    /// Sends up to ten messages in order. Returns how many of them the broker has confirmed.
    fn send(&self, queue: Queue, messages: &[Message]) -> usize;

    /// The number of messages in a source, including leased and delayed ones.
    fn depth(&self, queue: Queue) -> usize;

    /// All messages in a destination, after the hosts have ended.
    fn read(&self, queue: Queue) -> Vec<Stored>;

    /// How many hosts can get messages from one source. Any others stay idle.
    fn max_busy_hosts(&self) -> usize {
        usize::MAX
    }

    /// The connections through which the hosts reach a queue.
    fn network(&self, _: Queue) -> &Network {
        unreachable!("this broker has no network")
    }

    /// The times at which a host's stream from Pub/Sub ended. Empty on other brokers.
    fn stream_ends(&self) -> Vec<Timestamp> {
        Vec::new()
    }

    /// The times at which a pull from Pub/Sub ended, if the hosts otherwise have streams.
    fn pulls_between_streams(&self) -> Vec<Timestamp> {
        Vec::new()
    }

    /// Makes the proxies lose the answers to the next few requests. The broker still carries them
    /// out.
    fn lose_answers(&self) {
        unreachable!("this broker has no network")
    }

    /// Makes the proxy refuse each request to publish an event that contains `text`.
    fn refuse_events(&self, _text: String) {
        unreachable!("this broker refuses nothing")
    }

    /// Ends [`lose_answers`](Self::lose_answers) and [`refuse_events`](Self::refuse_events).
    fn repair(&self) {}

    /// Kills the server, calls `while_down`, and starts the server again. In a cluster, kills the
    /// node that leads the orders' queue.
    fn crash(&self, _while_down: &mut dyn FnMut()) {
        unreachable!("this broker's server is shared with other runs")
    }

    /// Removes the consumer group of the orders.
    fn lose_group(&self) {
        unreachable!("the test removes no groups on this broker")
    }

    /// Sets a memory alarm, calls `during_alarm`, and clears it.
    fn raise_alarm(&self, _during_alarm: &mut dyn FnMut()) {
        unreachable!("this broker has no alarms")
    }

    /// Shuts a node down, calls `while_down`, and starts the node again. If `drains` is set, the
    /// node is drained first.
    fn restart_node(&self, _node: usize, _drains: bool, _while_down: &mut dyn FnMut()) {
        unreachable!("this broker has no cluster")
    }

    /// The URL of the orders' queue, for a handler that deletes its own message like a function for
    /// Lambda.
    fn orders_url(&self) -> String {
        unreachable!("functions can't delete messages on this broker")
    }
}
