//! RabbitMQ. Each run has its own server, because it crashes it. The test uses it through pika.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::{Network, RabbitMq, TcpProxy, unique};
use serde_json::json;

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored};
use crate::common::block_on;
use crate::features::{Features, RetryLimit};
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind = BrokerKind { name: "rabbitmq", connect };

/// The lowest that the host accepts with the highest budget and the most handlers of a run.
const DELIVERY_LIMIT: u32 = 9;
/// The starts of the frames that publish and that settle.
const FRAMES: [&[u8]; 2] = [b"\x00\x53\x14", b"\x00\x53\x15"];

struct Rabbitmq {
    /// The test locks it for each request, and so waits during a crash.
    server: Mutex<RabbitMq>,
    /// The keys that let the main connection read policies.
    login: String,
    is_classic: bool,
    proxy: TcpProxy,
    events_proxy: TcpProxy,
}

fn connect(features: &Features, env: &TestEnv) -> Box<dyn Broker> {
    let server = block_on(RabbitMq::start_with_management()).unwrap();
    let (password, port) = (env.path("rabbitmq-password"), server.management_port().unwrap());
    std::fs::write(&password, "guest").unwrap();
    let login =
        format!("username = 'guest'\npassword.file = {password:?}\nmanagement_port = {port}");
    let [proxy, events_proxy] =
        [(); 2].map(|()| block_on(TcpProxy::start(&server.address())).unwrap());

    // If the host accepts it, the orders' queue has a policy that would drop messages.
    let is_classic = features.is_classic;
    if !is_classic && matches!(features.retry_limit, RetryLimit::Deliveries(_)) {
        let policy = json!({ "delivery-limit": DELIVERY_LIMIT });
        block_on(server.set_policy(Queue::Orders.name(), &policy)).unwrap();
        block_on(server.create_queue(Queue::Orders.name(), &json!({}))).unwrap();
    }
    Box::new(Rabbitmq { server: Mutex::new(server), login, is_classic, proxy, events_proxy })
}

impl Rabbitmq {
    fn pika(&self, code: &str) -> String {
        block_on(self.server.lock().pika(code)).unwrap()
    }
}

impl Broker for Rabbitmq {
    fn section(&self) -> String {
        let keys =
            |it: &TcpProxy| format!("addresses = ['{}']\nprovision = 'create'", it.address());
        let (main, events) = (keys(&self.proxy), keys(&self.events_proxy));
        let login = &self.login;
        format!("[rabbitmq]\n{main}\n{login}\n[rabbitmq.connections.{EVENTS_CONNECTION}]\n{events}")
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
        self.pika(&format!(
            "for id, headers, body in {}: channel.basic_publish('', '{}', body, \
                 pika.BasicProperties(message_id=id, headers=headers, delivery_mode=2), True)",
            serde_json::Value::from_iter(messages.iter().map(to_json)),
            queue.name()
        ));
        messages.len()
    }

    fn depth(&self, queue: Queue) -> usize {
        block_on(self.server.lock().depth(queue.name())).unwrap() as usize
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
        lines.lines().map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { self.events_proxy.network() } else { self.proxy.network() }
    }

    fn lose_answers(&self) {
        for frame in FRAMES {
            self.proxy.lose_answers(frame, 3);
            self.events_proxy.lose_answers(frame, 3);
        }
    }

    fn repair(&self) {
        self.proxy.clear_rules();
        self.events_proxy.clear_rules();
    }

    fn crash(&self, while_down: &mut dyn FnMut()) {
        let mut server = self.server.lock();
        block_on(server.kill()).unwrap();
        while_down();
        block_on(server.restart()).unwrap();
    }
}
