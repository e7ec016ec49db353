//! Adapts RocketMQ to the random test. Each source is a topic and a consumer group with the same
//! name.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::backlog::rocketmq::{Backlog, Log};
use pumphouse_test_brokers::remoting::{self, READER_GROUP, RemotingProxy, code};
use pumphouse_test_brokers::{Network, RocketMq, Setup, TopicKind, unique};

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored};
use crate::common::block_on;
use crate::features::Features;
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "rocketmq", keeps_order: true, can_crash: false, connect };

/// The number of queues of a topic that a host creates.
const QUEUES: u32 = 8;
/// The number of queues in which the broker stores expired leases.
const REVIVE_QUEUES: u32 = 2;
const DEAD_LETTER_GROUP: &str = "pumphouse-dead-letters";

/// The server that all runs share. It looks for expired leases more often than by default.
static SERVER: LazyLock<RocketMq> = LazyLock::new(|| {
    let setup = Setup::default()
        .setting("reviveQueueNum", &REVIVE_QUEUES.to_string())
        .setting("reviveInterval", "100")
        .setting("reviveMaxSlow", "1");
    let server = block_on(RocketMq::start(setup)).unwrap();
    for group in [READER_GROUP, DEAD_LETTER_GROUP] {
        block_on(server.create_group(group, false)).unwrap();
    }
    server
});
static LOG: LazyLock<Arc<Log>> =
    LazyLock::new(|| Arc::new(Log::new(&SERVER.brokers()[0], REVIVE_QUEUES)));

struct Rocketmq {
    prefix: String,
    is_ordered: bool,
    /// For each source, a reader that counts its unfinished messages. The readers are reused,
    /// because each remembers how far it has read.
    backlogs: BTreeMap<Queue, Backlog>,
    proxy: RemotingProxy,
    events_proxy: RemotingProxy,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let start_proxy = || block_on(RemotingProxy::start(&SERVER)).unwrap();
    let mut rocketmq = Rocketmq {
        prefix: unique("run"),
        is_ordered: features.is_ordered,
        backlogs: BTreeMap::new(),
        proxy: start_proxy(),
        events_proxy: start_proxy(),
    };

    for queue in features.sources() {
        let name = rocketmq.name(queue);
        let backlog = Backlog::new(&LOG, &name, &name, QUEUES, rocketmq.is_fifo(queue));
        rocketmq.backlogs.insert(queue, backlog);
    }
    Box::new(rocketmq)
}

impl Rocketmq {
    fn name(&self, queue: Queue) -> String {
        format!("{}-{}", self.prefix, queue.name())
    }

    fn is_fifo(&self, queue: Queue) -> bool {
        self.is_ordered && matches!(queue, Queue::Orders | Queue::DeadLetters | Queue::Invalid)
    }
}

impl Broker for Rocketmq {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys =
            |proxy: &RemotingProxy| format!("name_servers = ['{}']\n{provision}", proxy.namesrv());
        let (main, events) = (keys(&self.proxy), keys(&self.events_proxy));
        format!("[rocketmq]\n{main}\n[rocketmq.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        for queue in plan.features.queues() {
            let kind = if self.is_fifo(queue) { TopicKind::Fifo } else { TopicKind::Normal };
            block_on(SERVER.create_topic(&self.name(queue), QUEUES, kind)).unwrap();
        }
        for source in plan.features.sources() {
            block_on(SERVER.create_group(&self.name(source), self.is_fifo(source))).unwrap();
        }
    }

    fn source(&self, queue: Queue) -> String {
        let name = self.name(queue);
        let kind = if self.is_fifo(queue) { "fifo" } else { "normal" };
        format!("source.rocketmq = {{ topic = '{name}', group = '{name}', kind = '{kind}' }}")
    }

    fn destination(&self, queue: Queue) -> String {
        let name = self.name(queue);
        match queue {
            Queue::Events => {
                format!("rocketmq = {{ connection = '{EVENTS_CONNECTION}', topic = '{name}' }}")
            }
            _ => format!("rocketmq.topic = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        for message in messages {
            let (body, key) = (message.text(), message.key.to_string());
            let message = remoting::Message {
                body: body.as_bytes(),
                group: message.ordering_key.as_deref(),
                properties: vec![(KEY_HEADER, &key)],
                ..remoting::Message::default()
            };
            let (broker, topic) = (&SERVER.brokers()[0], self.name(queue));
            block_on(remoting::send(broker, &topic, QUEUES, message)).unwrap();
        }
        messages.len()
    }

    fn depth(&self, queue: Queue) -> usize {
        block_on(self.backlogs[&queue].count()).unwrap() as usize
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let backlog = Backlog::new(&LOG, &self.name(queue), DEAD_LETTER_GROUP, QUEUES, false);
        let messages = block_on(backlog.messages()).unwrap().into_iter();
        messages.map(|message| Stored::new(&message.body, message.properties)).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { self.events_proxy.network() } else { self.proxy.network() }
    }

    fn lose_answers(&self) {
        for request in [code::SEND_MESSAGE_V2, code::ACK_MESSAGE] {
            self.proxy.on(request).times(3).drop_after();
            self.events_proxy.on(request).times(3).drop_after();
        }
    }

    fn repair(&self) {
        self.proxy.clear_rules();
        self.events_proxy.clear_rules();
    }
}
