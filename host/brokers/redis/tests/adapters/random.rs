//! Redis Streams in the random test. This file is a module of `tests/e2e/tests/random/brokers`.
//!
//! Each run has its own server, because the run crashes the server. Runs with two hosts use Valkey.

#[path = "../fixture/mod.rs"]
mod fixture;

use parking_lot::Mutex;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::Network;
use serde_json::Value;

use self::fixture::{Route, Server};
use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored, text_fields};
use crate::common::block_on;
use crate::features::Features;
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "redis", keeps_order: false, can_crash: true, connect };

struct Redis {
    /// The test locks the server for each command. A crash holds the lock, so commands wait until
    /// the server is back.
    server: Mutex<Server>,
    starts_at_latest: bool,
    main: Route,
    events: Route,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let name = if features.hosts == 2 { "valkey" } else { "redis" };
    // By default, a crash may lose the writes of the last second.
    let server = block_on(Server::start(name, &["--appendfsync", "always"]));
    Box::new(Redis {
        starts_at_latest: features.starts_at_latest(),
        main: block_on(server.start_proxy()),
        events: block_on(server.start_proxy()),
        server: Mutex::new(server),
    })
}

impl Broker for Redis {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys = |it: &Route| format!("url.file = {:?}\n{provision}", it.url_file.path());
        let (main, events) = (keys(&self.main), keys(&self.events));
        format!("[redis]\n{main}\n[redis.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        for queue in plan.features.queues() {
            self.server.lock().run(&["XGROUP", "CREATE", queue.name(), "work", "0", "MKSTREAM"]);
        }
    }

    fn source(&self, queue: Queue) -> String {
        let (name, start) =
            (queue.name(), if self.starts_at_latest { "latest" } else { "earliest" });
        format!("source.redis = {{ stream = '{name}', group = 'work', start = '{start}' }}")
    }

    fn destination(&self, queue: Queue) -> String {
        let name = queue.name();
        match queue {
            Queue::Events => {
                format!("redis = {{ connection = '{EVENTS_CONNECTION}', stream = '{name}' }}")
            }
            _ => format!("redis.stream = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let server = self.server.lock();
        for message in messages {
            let (body, key) = (message.text(), message.key.to_string());
            server.run(&["XADD", queue.name(), "*", "body", &body, KEY_HEADER, &key]);
        }
        messages.len()
    }

    fn depth(&self, queue: Queue) -> usize {
        self.server.lock().unfinished(queue.name()) as usize
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let to_stored = |entry: &Value| {
            let mut fields = text_fields(entry);
            Stored::new(fields.remove("body").unwrap_or_default().as_bytes(), fields)
        };
        self.server.lock().entries(queue.name()).iter().map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { &self.events } else { &self.main }.proxy.network()
    }

    fn lose_answers(&self) {
        for route in [&self.main, &self.events] {
            route.proxy.lose_answers(b"EVALSHA", 6);
            route.proxy.lose_answers(b"XADD", 3);
        }
    }

    fn repair(&self) {
        self.main.proxy.clear_rules();
        self.events.proxy.clear_rules();
    }

    fn lose_group(&self) {
        self.server.lock().run(&["XGROUP", "DESTROY", Queue::Orders.name(), "work"]);
    }

    fn crash(&self, while_down: &mut dyn FnMut()) {
        let mut server = self.server.lock();
        server.service.kill();
        while_down();
        block_on(server.restart());
    }
}
