//! Adapts RabbitMQ to the random test. Each run has its own nodes, because it may crash them. The
//! test sends and reads with pika, a client for Python.

use std::collections::BTreeMap;

use parking_lot::{Mutex, MutexGuard};
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::{Error, Network, RabbitMq, RabbitMqCluster, TcpProxy, unique};
use serde_json::json;

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored};
use crate::common::block_on;
use crate::features::{Features, RetryLimit};
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "rabbitmq", keeps_order: false, can_crash: true, connect };

/// RabbitMQ's own limit on deliveries for the orders' queue. The host requires a higher limit for
/// more handlers or a higher `max_deliveries`. This is the lowest limit that is enough for every
/// run.
const DELIVERY_LIMIT: u32 = 9;
/// The bytes by which a proxy recognizes the AMQP frames that publish and that settle a message.
const FRAMES: [&[u8]; 2] = [b"\x00\x53\x14", b"\x00\x53\x15"];

struct Rabbitmq {
    /// This lock is held while a node stops or starts, so the test's own requests wait meanwhile.
    cluster: Mutex<RabbitMqCluster>,
    /// The configuration keys that let the hosts' main connection read policies from the management
    /// API.
    login: String,
    is_classic: bool,
    /// One proxy for each node. A simulated outage affects only the first.
    proxies: Vec<TcpProxy>,
    events_proxies: Vec<TcpProxy>,
    /// One port that leads to the management API of any running node. A host expects the same
    /// `management_port` on all nodes, which ours can't have, because they share an IP address.
    _management_proxy: TcpProxy,
}

fn connect(features: &Features, env: &TestEnv) -> Box<dyn Broker> {
    let cluster = block_on(RabbitMqCluster::start(features.servers())).unwrap();
    let nodes = cluster.nodes();
    let apis = nodes.iter().map(|it| format!("127.0.0.1:{}", it.management_port().unwrap()));
    let management_proxy = block_on(TcpProxy::start_with_failover(apis.collect())).unwrap();
    let port = management_proxy.address().replace("127.0.0.1:", "");

    let password = env.path("rabbitmq-password");
    std::fs::write(&password, "guest").unwrap();
    let login =
        format!("username = 'guest'\npassword.file = {password:?}\nmanagement_port = {port}");
    let start_proxy = |node: &RabbitMq| block_on(TcpProxy::start(&node.address())).unwrap();
    let [proxies, events_proxies] = [(); 2].map(|()| nodes.iter().map(start_proxy).collect());

    if has_delivery_limit(features) {
        let policy = json!({ "delivery-limit": DELIVERY_LIMIT });
        block_on(nodes[0].set_policy(Queue::Orders.name(), &policy)).unwrap();
        block_on(nodes[0].create_queue(Queue::Orders.name(), &json!({}))).unwrap();
    }
    Box::new(Rabbitmq {
        cluster: Mutex::new(cluster),
        login,
        is_classic: features.is_classic,
        proxies,
        events_proxies,
        _management_proxy: management_proxy,
    })
}

/// Whether the orders' queue gets a delivery limit, after which RabbitMQ would drop messages. The
/// host accepts that only if `max_deliveries` is set, and classic queues have no such limit.
fn has_delivery_limit(features: &Features) -> bool {
    !features.is_classic && matches!(features.retry_limit, RetryLimit::Deliveries(_))
}

impl Rabbitmq {
    fn pika(&self, code: &str) -> Result<String, Error> {
        block_on(self.cluster.lock().running_node()?.pika(code))
    }

    fn is_cluster(&self) -> bool {
        self.proxies.len() > 1
    }

    fn all_proxies(&self) -> impl Iterator<Item = &TcpProxy> {
        self.proxies.iter().chain(&self.events_proxies)
    }
}

impl Broker for Rabbitmq {
    /// Each host lists a different node first, so some hosts reach a queue through a node that
    /// isn't its leader.
    fn section(&self, host: usize, provision: &str) -> String {
        let keys = |proxies: &[TcpProxy]| {
            let mut addresses = Vec::from_iter(proxies.iter().map(TcpProxy::address));
            addresses.rotate_left(host % proxies.len());
            format!("addresses = {addresses:?}\n{provision}")
        };
        let (main, events) = (keys(&self.proxies), keys(&self.events_proxies));
        let login = &self.login;
        format!("[rabbitmq]\n{main}\n{login}\n[rabbitmq.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        let kind = if self.is_classic { "classic" } else { "quorum" };
        let names = Vec::from_iter(plan.features.queues().map(Queue::name));
        self.pika(&format!(
            "for name in {names:?}: \
                 channel.queue_declare(name, durable=True, arguments={{'x-queue-type': '{kind}'}})"
        ))
        .unwrap();

        // Remove RabbitMQ's default delivery limit where the hosts would refuse it: on queues for
        // dead letters, and on sources without `max_deliveries`.
        let (cluster, no_limit) = (self.cluster.lock(), json!({ "delivery-limit": -1 }));
        for queue in plan.features.queues() {
            let keeps_limit = queue == Queue::Events
                || (queue == Queue::Orders && has_delivery_limit(&plan.features));
            if !self.is_classic && !keeps_limit {
                block_on(cluster.nodes()[0].set_policy(queue.name(), &no_limit)).unwrap();
            }
        }
    }

    fn source(&self, queue: Queue) -> String {
        let kind = if self.is_classic { ", kind = 'classic', republish = true" } else { "" };
        format!("source.rabbitmq = {{ queue = '{}'{kind} }}", queue.name())
    }

    fn destination(&self, queue: Queue) -> String {
        let name = queue.name();
        match queue {
            Queue::Events => {
                format!("rabbitmq = {{ connection = '{EVENTS_CONNECTION}', queue = '{name}' }}")
            }
            _ => format!("rabbitmq.queue = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let to_json =
            |it: &Message| json!([unique("m"), { KEY_HEADER: it.key.to_string() }, it.text()]);
        let result = self.pika(&format!(
            "for id, headers, body in {}: channel.basic_publish('', '{}', body, \
                 pika.BasicProperties(message_id=id, headers=headers, delivery_mode=2), True)",
            serde_json::Value::from_iter(messages.iter().map(to_json)),
            queue.name()
        ));
        match result {
            Ok(_) => messages.len(),
            // A queue may refuse messages during an election.
            Err(_) if self.is_cluster() => 0,
            Err(error) => panic!("{error}"),
        }
    }

    fn depth(&self, queue: Queue) -> usize {
        block_on(self.cluster.lock().depth(queue.name())).unwrap() as usize
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let lines = self.pika(&format!(
            "while (got := channel.basic_get('{}'))[0]: \
                 print(json.dumps([got[2].decode(), {{k: str(v) for k, v in got[1].headers.items()}}]))",
            queue.name()
        ));
        let to_stored = |line| {
            let (body, headers): (String, BTreeMap<_, _>) = serde_json::from_str(line).unwrap();
            Stored::new(body.as_bytes(), headers)
        };
        lines.unwrap().lines().map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events {
            self.events_proxies[0].network()
        } else {
            self.proxies[0].network()
        }
    }

    fn lose_answers(&self) {
        for frame in FRAMES {
            self.all_proxies().for_each(|proxy| proxy.lose_answers(frame, 3));
        }
    }

    fn repair(&self) {
        self.all_proxies().for_each(TcpProxy::clear_rules);
    }

    fn crash(&self, while_down: &mut dyn FnMut()) {
        let mut cluster = self.cluster.lock();
        if self.is_cluster() {
            let leader = block_on(cluster.leader(Queue::Orders.name())).unwrap();
            block_on(cluster.kill(leader)).unwrap();
            MutexGuard::unlocked(&mut cluster, while_down);
        } else {
            block_on(cluster.kill(0)).unwrap();
            while_down();
        }
        block_on(cluster.restart()).unwrap();
    }

    fn raise_alarm(&self, during_alarm: &mut dyn FnMut()) {
        let cluster = self.cluster.lock();
        let (node, alarm) = (&cluster.nodes()[0], "{resource_limit, memory, node()}");
        block_on(node.eval(&format!("rabbit_alarm:set_alarm({{{alarm}, []}})"))).unwrap();
        during_alarm();
        block_on(node.eval(&format!("rabbit_alarm:clear_alarm({alarm})"))).unwrap();
    }

    fn restart_node(&self, node: usize, drains: bool, while_down: &mut dyn FnMut()) {
        block_on(self.cluster.lock().stop(node, drains)).unwrap();
        while_down();
        block_on(self.cluster.lock().restart()).unwrap();
    }
}
