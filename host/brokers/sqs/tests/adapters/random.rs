//! Adapts SQS to the random test, with standard or FIFO queues. The events that handlers publish
//! may go through an SNS topic. This file is a module of `tests/e2e/tests/random/brokers`.

#[path = "../fixture/mod.rs"]
mod fixture;

use std::sync::LazyLock;

use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::sqs::SqsProxy;
use pumphouse_test_brokers::{Network, raw, unique};
use serde_json::{Value, json};

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, REFUSAL, Stored};
use crate::common::block_on;
use crate::features::{Features, RETENTION_SECONDS, RetryLimit};
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "sqs", keeps_order: true, can_crash: false, connect };

const SENDS: [&str; 2] = ["SendMessage", "SendMessageBatch"];

static ENDPOINT: LazyLock<String> = LazyLock::new(|| block_on(fixture::fauxqs()));

struct Sqs {
    prefix: String,
    is_ordered: bool,
    publishes_to_topic: bool,
    retry_limit: RetryLimit,
    proxy: SqsProxy,
    events_proxy: SqsProxy,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let start_proxy = || block_on(SqsProxy::start(&ENDPOINT)).unwrap();
    let sqs = Sqs {
        prefix: unique("run"),
        is_ordered: features.is_ordered,
        publishes_to_topic: features.publishes_to_topic,
        retry_limit: features.retry_limit,
        proxy: start_proxy(),
        events_proxy: start_proxy(),
    };
    if sqs.publishes_to_topic {
        sqs.create_topic();
    }
    Box::new(sqs)
}

impl Sqs {
    fn name(&self, queue: Queue) -> String {
        let is_fifo =
            self.is_ordered && !matches!(queue, Queue::Sibling | Queue::Twin | Queue::Neighbour);
        format!("{}-{}{}", self.prefix, queue.name(), if is_fifo { ".fifo" } else { "" })
    }

    fn create_queue(&self, queue: Queue) {
        let mut attributes = json!({});
        if queue == Queue::Orders {
            attributes["MessageRetentionPeriod"] = RETENTION_SECONDS.to_string().into();
        }
        if let (Queue::Orders, RetryLimit::Native(limit)) = (queue, self.retry_limit) {
            let policy = fixture::redrive_policy(&self.name(Queue::DeadLetters), limit);
            attributes["RedrivePolicy"] = policy.into();
        }
        block_on(fixture::create_queue(&ENDPOINT, &self.name(queue), attributes));
    }

    /// Creates the events' queue and an SNS topic with the same name, and subscribes the queue to
    /// the topic. The test must do that, because a host creates no subscription for a destination.
    fn create_topic(&self) {
        let name = self.name(Queue::Events);
        let topic = [
            ("Name", &*name),
            ("Attributes.entry.1.key", "FifoTopic"),
            ("Attributes.entry.1.value", if self.is_ordered { "true" } else { "false" }),
        ];
        self.create_queue(Queue::Events);
        block_on(fixture::call_sns(&ENDPOINT, "CreateTopic", &topic));
        block_on(fixture::subscribe(&ENDPOINT, &name, &name, ("RawMessageDelivery", "true")));
    }
}

impl Broker for Sqs {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys = |proxy: &SqsProxy| {
            format!("{}\n{provision}", fixture::connection_keys(&proxy.endpoint()))
        };
        let (main, events) = (keys(&self.proxy), keys(&self.events_proxy));
        format!("[sqs]\n{main}\n[sqs.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        for queue in plan.features.queues() {
            self.create_queue(queue);
        }
    }

    fn source(&self, queue: Queue) -> String {
        let mut keys = format!("source.sqs.queue = '{}'", self.name(queue));
        if let (Queue::Orders, RetryLimit::Native(limit)) = (queue, self.retry_limit) {
            keys += &format!("\nnative.max_receive_count = {limit}");
            keys += &format!("\nnative.dead_letter.queue = '{}'", self.name(Queue::DeadLetters));
        }
        keys
    }

    fn destination(&self, queue: Queue) -> String {
        let name = self.name(queue);
        match queue {
            Queue::Events => {
                let key = if self.publishes_to_topic { "topic" } else { "queue" };
                format!("sqs = {{ connection = '{EVENTS_CONNECTION}', {key} = '{name}' }}")
            }
            _ => format!("sqs.queue = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let input = json!({ "Entries": Value::from_iter(messages.iter().map(to_entry)) });
        let answer =
            block_on(fixture::call(&ENDPOINT, &self.name(queue), "SendMessageBatch", input));
        let confirmed = answer["Successful"].as_array().map(Vec::len);
        assert_eq!(confirmed, Some(messages.len()), "{answer:?}");
        messages.len()
    }

    fn depth(&self, queue: Queue) -> usize {
        block_on(raw::sqs_depth(&ENDPOINT, &self.name(queue))).unwrap() as usize
    }

    /// Uses the test server's own API, which also shows leased messages.
    fn read(&self, queue: Queue) -> Vec<Stored> {
        let url = format!("{}/_fauxqs/queues/{}", *ENDPOINT, self.name(queue));
        let mut response = ureq::get(url).config().proxy(None).build().call().unwrap();
        let state: Value = response.body_mut().with_config().read_json().unwrap();

        let list = |name: &str| state["messages"][name].as_array().unwrap().iter();
        let leased = list("inflight").map(|lease| &lease["message"]);
        list("ready").chain(list("delayed")).chain(leased).map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { self.events_proxy.network() } else { self.proxy.network() }
    }

    fn lose_answers(&self) {
        let others = ["PublishBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"];
        for operation in SENDS.into_iter().chain(others) {
            self.proxy.on(operation).times(3).drop_after();
            self.events_proxy.on(operation).times(3).drop_after();
        }
    }

    fn refuse_events(&self, text: String) {
        for operation in SENDS {
            let text = text.clone();
            let has_text = move |input: &Value| input.to_string().replace('\\', "").contains(&text);
            self.events_proxy.on(operation).when(has_text).error(
                400,
                "InvalidMessageContents",
                REFUSAL,
            );
        }
    }

    fn repair(&self) {
        self.proxy.clear_rules();
        self.events_proxy.clear_rules();
    }

    fn orders_url(&self) -> String {
        fixture::queue_url(&ENDPOINT, &self.name(Queue::Orders))
    }
}

fn to_entry(message: &Message) -> Value {
    let id = message.body.number.to_string();
    let key = json!({ "DataType": "Number", "StringValue": message.key.to_string() });
    let mut entry = json!({ "Id": id, "MessageBody": message.text(), "MessageAttributes": { KEY_HEADER: key } });
    if let Some(group) = &message.ordering_key {
        entry["MessageGroupId"] = group.as_str().into();
        entry["MessageDeduplicationId"] = id.into();
    }
    entry
}

fn to_stored(message: &Value) -> Stored {
    if let Some(key) = message["messageAttributes"].get(KEY_HEADER) {
        assert_eq!(key["DataType"], "Number", "a header has lost its type: {message}");
    }
    let attributes = message["messageAttributes"].as_object().unwrap().iter();
    let headers = attributes
        .map(|(name, value)| (name.clone(), value["StringValue"].as_str().unwrap().to_owned()));
    Stored::new(message["body"].as_str().unwrap().as_bytes(), headers.collect())
}
