//! Adapts Kafka to the random test. Each run has its own servers, because it may crash one. The
//! test sends and reads with Java's clients.

use parking_lot::Mutex;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::{Kafka, KafkaRecord, Network, TcpProxy};
use serde_json::json;

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored};
use crate::common::block_on;
use crate::features::Features;
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "kafka", keeps_order: true, can_crash: true, connect };

/// The partitions of each topic. Some runs have more hosts than this, so that a host may get no
/// partition.
const PARTITIONS: u32 = 2;
/// The bytes by which a proxy recognizes a request that commits offsets: the host starts each
/// commit's metadata with them.
const COMMIT: &[u8] = b"pumphouse-1:";
/// The bytes by which a proxy recognizes a request that publishes a handler's event: every event
/// has this header.
const PUBLISH: &[u8] = b"idempotency-key";

struct Topics {
    /// `crash` holds this lock while a server is down, so the test's own requests wait instead of
    /// failing.
    cluster: Mutex<Kafka>,
    protocol: &'static str,
    /// One proxy for each server. A simulated outage affects only the first.
    proxies: Vec<TcpProxy>,
    events_proxies: Vec<TcpProxy>,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let cluster = block_on(Kafka::start_cluster(features.servers())).unwrap();
    let [proxies, events_proxies] = [(); 2].map(|()| block_on(cluster.proxies()).unwrap());
    for source in features.sources() {
        block_on(cluster.create_topic(source.name(), PARTITIONS, json!({}))).unwrap();
    }

    let protocol = if features.is_classic { "classic" } else { "consumer" };
    Box::new(Topics { cluster: Mutex::new(cluster), protocol, proxies, events_proxies })
}

impl Broker for Topics {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys = |proxies: &[TcpProxy]| {
            let servers = Vec::from_iter(proxies.iter().map(TcpProxy::address));
            format!(
                "bootstrap_servers = {servers:?}\n{provision}\ngroup_protocol = '{}'\n{}",
                self.protocol,
                Kafka::SESSION_TIMEOUT
            )
        };
        let (main, events) = (keys(&self.proxies), keys(&self.events_proxies));
        format!("[kafka]\n{main}\n[kafka.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, _: &Plan) {
        for queue in Queue::DESTINATIONS {
            block_on(self.cluster.lock().create_topic(queue.name(), PARTITIONS, json!({})))
                .unwrap();
        }
    }

    fn source(&self, queue: Queue) -> String {
        format!(
            "source.kafka = {{ topic = '{0}', group = '{0}', start = 'earliest' }}",
            queue.name()
        )
    }

    fn destination(&self, queue: Queue) -> String {
        let name = queue.name();
        match queue {
            Queue::Events => {
                format!("kafka = {{ connection = '{EVENTS_CONNECTION}', topic = '{name}' }}")
            }
            _ => format!("kafka.topic = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let records = Vec::from_iter(messages.iter().map(|message| KafkaRecord {
            key: message.ordering_key.clone(),
            value: Some(message.text()),
            headers: [(KEY_HEADER.to_owned(), Some(message.key.to_string()))].into(),
        }));
        block_on(self.cluster.lock().send(queue.name(), &records)).unwrap().len()
    }

    /// Returns the consumer group's lag. That can be too high, because it includes finished records
    /// behind a deferred one. But it is 0 if and only if all records are finished.
    fn depth(&self, queue: Queue) -> usize {
        block_on(self.cluster.lock().lag(queue.name(), queue.name())).unwrap() as usize
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let topic = queue.name();
        let request =
            json!({ "do": "read", "topic": topic, "group": format!("{topic}.pumphouse") });
        let records: Vec<KafkaRecord> = block_on(self.cluster.lock().call(request)).unwrap();
        let to_stored = |it: &KafkaRecord| {
            Stored::new(it.value.as_ref().unwrap().as_bytes(), it.text_headers())
        };
        records.iter().map(to_stored).collect()
    }

    fn max_busy_hosts(&self) -> usize {
        PARTITIONS as usize
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events {
            self.events_proxies[0].network()
        } else {
            self.proxies[0].network()
        }
    }

    fn lose_answers(&self) {
        self.proxies.iter().for_each(|proxy| proxy.lose_answers(COMMIT, 3));
        self.events_proxies.iter().for_each(|proxy| proxy.lose_answers(PUBLISH, 3));
    }

    fn repair(&self) {
        self.proxies.iter().chain(&self.events_proxies).for_each(TcpProxy::clear_rules);
    }

    /// Kills the leader of the orders' first partition.
    fn crash(&self, while_down: &mut dyn FnMut()) {
        let mut cluster = self.cluster.lock();
        let leader =
            block_on(cluster.call(json!({ "do": "leader", "topic": Queue::Orders.name() })));
        cluster.kill(leader.unwrap());
        while_down();
        block_on(cluster.restart()).unwrap();
    }
}
