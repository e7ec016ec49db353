//! Adapts queues in PostgreSQL to the random test. Each run has its own server, because it may
//! crash it.

use std::fs;

use parking_lot::Mutex;
use pumphouse_e2e::TestEnv;
use pumphouse_test_brokers::{Network, Postgres, TcpProxy};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use super::{Broker, BrokerKind, EVENTS_CONNECTION, Queue, Stored, text_fields};
use crate::common::block_on;
use crate::databases::Database;
use crate::features::Features;
use crate::plan::Plan;
use crate::sender::{KEY_HEADER, Message};

pub(super) const KIND: BrokerKind =
    BrokerKind { name: "pgmq", keeps_order: true, can_crash: true, connect };

/// The bytes by which a proxy recognizes a request that publishes or settles messages: the start of
/// a `text[]` parameter. The proxy can't look for the SQL, because a request that runs a prepared
/// statement contains none.
const TEXT_ARRAY: &[u8] = &[0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 25];

struct Pgmq {
    /// `crash` holds this lock while the server is down, so the test's own requests wait instead of
    /// failing.
    server: Mutex<Postgres>,
    database: Database,
    is_ordered: bool,
    main: Route,
    events: Route,
}

/// A proxy, and a file with its URL.
struct Route {
    proxy: TcpProxy,
    url_file: NamedTempFile,
}

fn connect(features: &Features, _: &TestEnv) -> Box<dyn Broker> {
    let server = block_on(Postgres::start()).unwrap();
    let url = block_on(server.create_database()).unwrap();
    let [main, events] = [(); 2].map(|()| {
        let proxy = block_on(TcpProxy::start(&server.address())).unwrap();
        let url_file = NamedTempFile::new().unwrap();
        fs::write(&url_file, url.replace(&server.address(), &proxy.address())).unwrap();
        Route { proxy, url_file }
    });

    let (server, database) = (Mutex::new(server), Database { url });
    Box::new(Pgmq { server, database, is_ordered: features.is_ordered, main, events })
}

impl Pgmq {
    fn select(&self, query: &str) -> Vec<String> {
        let _server = self.server.lock();
        self.database.texts(query)
    }
}

impl Broker for Pgmq {
    fn section(&self, _: usize, provision: &str) -> String {
        let keys = |it: &Route| format!("url.file = {:?}\n{provision}", it.url_file.path());
        let (main, events) = (keys(&self.main), keys(&self.events));
        format!("[pgmq]\n{main}\n[pgmq.connections.{EVENTS_CONNECTION}]\n{events}")
    }

    fn create_queues(&self, plan: &Plan) {
        block_on(Postgres::install_pgmq(&self.database.url)).unwrap();
        for queue in plan.features.queues() {
            self.database.execute(&format!("SELECT pgmq.create('{}')", queue.name()));
        }
    }

    fn source(&self, queue: Queue) -> String {
        let ordered = self.is_ordered && matches!(queue, Queue::Orders | Queue::Customers);
        format!("source.pgmq = {{ queue = '{}', ordered = {ordered} }}", queue.name())
    }

    fn destination(&self, queue: Queue) -> String {
        let name = queue.name();
        match queue {
            Queue::Events => {
                format!("pgmq = {{ connection = '{EVENTS_CONNECTION}', queue = '{name}' }}")
            }
            _ => format!("pgmq.queue = '{name}'"),
        }
    }

    fn send(&self, queue: Queue, messages: &[Message]) -> usize {
        let array = |to_json: fn(&Message) -> String| {
            let items = messages.iter().map(|message| format!("$${}$$", to_json(message)));
            format!("ARRAY[{}]::jsonb[]", Vec::from_iter(items).join(", "))
        };
        let bodies = array(Message::text);
        let headers = array(|message| {
            json!({ KEY_HEADER: message.key.to_string(), "x-pgmq-group": message.ordering_key })
                .to_string()
        });

        let name = queue.name();
        self.select(&format!("SELECT '' FROM pgmq.send_batch('{name}', {bodies}, {headers})")).len()
    }

    fn depth(&self, queue: Queue) -> usize {
        let query = format!("SELECT count(*)::text FROM pgmq.\"q_{}\"", queue.name());
        self.select(&query)[0].parse().unwrap()
    }

    fn read(&self, queue: Queue) -> Vec<Stored> {
        let columns = "json_build_array(message::text, headers)::text";
        let query = format!("SELECT {columns} FROM pgmq.\"q_{}\" ORDER BY msg_id", queue.name());

        let to_stored = |row: &String| {
            let (message, headers): (String, Value) = serde_json::from_str(row).unwrap();
            let body = match headers["pumphouse-encoding"].as_str() {
                Some("text") => serde_json::from_str(&message).unwrap(),
                _ => headers["pumphouse-body"]["text"].as_str().unwrap_or(&message).to_owned(),
            };
            Stored::new(body.as_bytes(), text_fields(&headers))
        };
        self.select(&query).iter().map(to_stored).collect()
    }

    fn network(&self, queue: Queue) -> &Network {
        if queue == Queue::Events { &self.events } else { &self.main }.proxy.network()
    }

    fn lose_answers(&self) {
        for route in [&self.main, &self.events] {
            route.proxy.lose_answers(TEXT_ARRAY, 6);
        }
    }

    fn repair(&self) {
        self.main.proxy.clear_rules();
        self.events.proxy.clear_rules();
    }

    fn crash(&self, while_down: &mut dyn FnMut()) {
        let mut server = self.server.lock();
        server.crash();
        while_down();
        block_on(server.restart()).unwrap();
    }
}
