//! Adapts Pub/Sub to the random test. Each run has a separate project, in which each of the test's
//! queues is a topic with a subscription.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::backlog::pubsub::Backlog;
use pumphouse_test_brokers::grpc::GrpcProxy;
use pumphouse_test_brokers::{Network, PubsubEmulator, raw, unique};
use serde_json::{Value, json};

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored, text_fields};
use crate::common::block_on;
use crate::features::Features;
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "pubsub", keeps_order: true, can_crash: false, connect };

/// A host requires a subscription's ack deadline to exceed its handlers' deadlines by this much.
const ACK_MARGIN_SECONDS: u64 = 10;

static SERVER: LazyLock<PubsubEmulator> =
    LazyLock::new(|| block_on(PubsubEmulator::start()).unwrap());

struct Pubsub {
    project: String,
    is_ordered: bool,
    uses_stream: bool,
    proxy: GrpcProxy,
    events_proxy: GrpcProxy,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let start_proxy = || block_on(GrpcProxy::start(&SERVER.endpoint())).unwrap();
    let pubsub = Pubsub {
        project: unique("project"),
        is_ordered: features.is_ordered,
        uses_stream: features.uses_stream,
        proxy: start_proxy(),
        events_proxy: start_proxy(),
    };

    for queue in features.sources() {
        pubsub.create_topic(queue);
    }
    for queue in Queue::DESTINATIONS {
        let topic = pubsub.create_topic(queue);
        pubsub.call("PUT", &format!("subscriptions/{}", queue.name()), json!({ "topic": topic }));
    }
    Box::new(pubsub)
}

impl Pubsub {
    fn end_times(&self, method: &str) -> Vec<Timestamp> {
        self.proxy.end_times(method).into_iter().map(|it| it.try_into().unwrap()).collect()
    }

    /// Creates a topic, and returns its full name. Also creates a subscription that only the test
    /// uses, to count the messages. The subscription that hosts read is created elsewhere.
    fn create_topic(&self, queue: Queue) -> Value {
        let mut topic = self.call("PUT", &format!("topics/{}", queue.name()), json!({}));
        block_on(self.backlog(queue).create_probe()).unwrap();
        topic["name"].take()
    }

    fn backlog(&self, queue: Queue) -> Backlog {
        Backlog::new(&SERVER.endpoint(), &self.project, queue.name())
    }

    fn call(&self, method: &str, resource: &str, input: Value) -> Value {
        let path = format!("projects/{}/{resource}", self.project);
        let answer = block_on(raw::pubsub(&SERVER.endpoint(), method, &path, &input)).unwrap();
        assert_eq!(answer.status, 200, "{method} {path}: {}", answer.body);
        answer.body
    }
}

impl Broker for Pubsub {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys = |proxy: &GrpcProxy| {
            let (project, endpoint) = (&self.project, proxy.endpoint());
            format!("project = '{project}'\nendpoint = '{endpoint}'\n{provision}")
        };
        let (main, events) = (keys(&self.proxy), keys(&self.events_proxy));
        format!("[pubsub]\n{main}\n[pubsub.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        let topic = |queue: Queue| format!("projects/{}/topics/{}", self.project, queue.name());
        for queue in plan.features.sources() {
            let handlers = match queue {
                Queue::Orders => plan.features.handlers,
                other => &[other.handler()],
            };
            let deadlines = handlers.iter().map(|handler| plan.deadline_seconds(handler));
            let seconds = deadlines.sum::<u64>() + ACK_MARGIN_SECONDS;

            let mut input = json!({ "topic": topic(queue), "ackDeadlineSeconds": seconds });
            if queue == Queue::Orders {
                input["enableMessageOrdering"] = self.is_ordered.into();
                input["deadLetterPolicy"] = json!({ "deadLetterTopic": topic(Queue::DeadLetters), "maxDeliveryAttempts": 100 });
            }
            self.call("PUT", &format!("subscriptions/{}", queue.name()), input);
        }
    }

    fn source(&self, queue: Queue) -> String {
        let name = queue.name();
        let names = format!("subscription = '{name}', topic = '{name}'");
        if queue != Queue::Orders {
            return format!("source.pubsub = {{ {names}, mode = 'pull' }}");
        }

        // Pub/Sub counts deliveries only if the subscription has a dead-letter policy.
        let mode = if self.uses_stream { "stream" } else { "pull" };
        format!(
            "source.pubsub = {{ {names}, mode = '{mode}', ordered = {} }}\n\
             native = {{ max_delivery_attempts = 100, dead_letter.topic = '{}' }}",
            self.is_ordered,
            Queue::DeadLetters.name(),
        )
    }

    fn destination(&self, queue: Queue) -> String {
        let name = queue.name();
        match queue {
            Queue::Events => {
                format!("pubsub = {{ connection = '{EVENTS_CONNECTION}', topic = '{name}' }}")
            }
            _ => format!("pubsub.topic = '{name}'"),
        }
    }

    /// Sends a separate request whenever the ordering key changes, because the messages of one
    /// request must have the same key.
    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        for batch in messages.chunk_by(|a, b| a.ordering_key == b.ordering_key) {
            let batch = batch.iter().map(|message| {
                json!({
                    "data": STANDARD.encode(message.text()),
                    "attributes": { KEY_HEADER: message.key.to_string() },
                    "orderingKey": message.ordering_key.as_deref().unwrap_or_default(),
                })
            });
            let input = json!({ "messages": Value::from_iter(batch) });
            self.call("POST", &format!("topics/{}:publish", queue.name()), input);
        }
        messages.len()
    }

    fn depth(&self, queue: Queue) -> usize {
        self.read(queue).len()
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let to_stored = |message: &Value| {
            let body = STANDARD.decode(message["data"].as_str().unwrap()).unwrap();
            Stored::new(&body, text_fields(&message["attributes"]))
        };
        block_on(self.backlog(queue).messages()).unwrap().iter().map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { self.events_proxy.network() } else { self.proxy.network() }
    }

    fn stream_ends(&self) -> Vec<Timestamp> {
        self.end_times("StreamingPull")
    }

    fn pulls_between_streams(&self) -> Vec<Timestamp> {
        if self.uses_stream { self.end_times("Pull") } else { Vec::new() }
    }

    fn lose_answers(&self) {
        for method in ["Publish", "Acknowledge", "ModifyAckDeadline"] {
            self.proxy.on(method).times(3).drop_after();
            self.events_proxy.on(method).times(3).drop_after();
        }
    }

    fn repair(&self) {
        self.proxy.clear_rules();
        self.events_proxy.clear_rules();
    }
}
