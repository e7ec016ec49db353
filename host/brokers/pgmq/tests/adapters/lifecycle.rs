//! Runs the host with queues in PostgreSQL. The test of the guide is in
//! `embedded/guides/postgres_queues.rs`.

use std::fs;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use pumphouse_test_brokers::{Network, Postgres, TcpProxy, unique};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, read_example,
    start_example, wait_for_example_orders,
};

pumphouse_e2e::tests! {
    the_example_works,
    the_status_explains_a_wrong_password_until_it_is_replaced,
    s_6_keys_keep_their_order_by_default,
    the_host_warns_about_dead_letters_that_it_may_not_read,
}

/// Each test has its own server.
pub(crate) struct Pgmq {
    _server: Postgres,
    url: String,
    /// The file from which hosts read the database's URL. That URL leads through the proxy.
    url_file: NamedTempFile,
    proxy: TcpProxy,
}

impl Broker for Pgmq {
    const NAME: &str = "PostgreSQL";
    const SOURCES: &[&str] = &["unordered", "ordered"];

    fn new() -> Self {
        let server = block_on(Postgres::start()).unwrap();
        let url = block_on(server.create_database()).unwrap();
        let proxy = block_on(TcpProxy::start(&server.address())).unwrap();
        let url_file = NamedTempFile::new().unwrap();
        fs::write(&url_file, url.replace(&server.address(), &proxy.address())).unwrap();
        Self { _server: server, url, url_file, proxy }
    }

    fn section(&self) -> String {
        format!("[pgmq]\nurl.file = {:?}\nprovision = \"create\"\n", self.url_file.path())
    }

    fn subscription_keys(&self, source: &str) -> String {
        let (queue, ordered) = (self.queue(source), source == "ordered");
        format!(
            "source.pgmq = {{ queue = \"{queue}\", ordered = {ordered} }}\n\
             dead_letter.pgmq.queue = \"{queue}_dead\""
        )
    }

    fn queue(&self, source: &str) -> String {
        format!("my_{source}")
    }

    fn send(&self, source: &str, key: &str, body: &Value) -> String {
        self.insert(&self.queue(source), key, body)
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    /// Pretends that every source has an open receive. Hosts poll PostgreSQL, so no request ever
    /// waits for messages.
    fn open_receives(&self) -> u64 {
        Self::SOURCES.len() as u64
    }

    fn stop_and_assert_empty(&self, host: Host) {
        for source in Self::SOURCES {
            let count = format!("SELECT count(*)::text FROM pgmq.q_{}", self.queue(source));
            host.wait_until(RECOVERY_TIMEOUT, "an empty queue", || self.select(&count) == "0");
        }
        assert_eq!(host.stop(), 0);
    }
}

impl Pgmq {
    fn select(&self, query: &str) -> String {
        let client = block_on(Postgres::connect(&self.url)).unwrap();
        block_on(client.query_one(query, &[])).unwrap().get(0)
    }

    /// Sends a message with SQL, and returns the id that the host will give it: the row's number
    /// and the time of the insert.
    fn insert(&self, queue: &str, key: &str, body: &Value) -> String {
        let headers = json!({ "x-pgmq-group": key });
        self.select(&format!(
            "SELECT send || '-' || encode(timestamptz_send(now()), 'hex')
             FROM pgmq.send('{queue}', $${body}$$, headers => $${headers}$$)"
        ))
    }
}

fn the_example_works() {
    let broker = Pgmq::new();
    let mut env = TestEnv::new("");
    env.set_var("QUEUES_URL", &broker.url);
    let host = start_example(&env, &read_example("pgmq.toml"));

    let ids = example_orders().map(|(key, body)| broker.insert("orders", key, &body));
    wait_for_example_orders(&host, "orders");
    let [dead_letter, invalid] = ["dead", "invalid"].map(|name| {
        let headers = broker.select(&format!("SELECT headers::text FROM pgmq.q_orders_{name}"));
        serde_json::from_str(&headers).unwrap()
    });
    assert_example_copies(&ids, &dead_letter, &invalid);
    assert_eq!(host.stop(), 0);
}

fn the_status_explains_a_wrong_password_until_it_is_replaced() {
    let broker = Pgmq::new();
    let url = broker.url.replace("postgres@", &format!("{}:hunter2@", unique("nobody")));
    fs::write(&broker.url_file, url).unwrap();
    let env = broker.env();
    let mut host = env.spawn();

    host.wait_until(TIMEOUT, "the cause", || {
        let problem = &host.status_of("subscriptions", "ordered")["problem"];
        problem.as_str().is_some_and(|text| text.contains("password authentication failed"))
    });
    fs::write(&broker.url_file, &broker.url).unwrap();
    host.wait_ready();
    broker.assert_receiving(&host);
    assert!(!host.log.text().contains("hunter2"));
}

fn s_6_keys_keep_their_order_by_default() {
    let broker = Pgmq::new();
    let subscription = "[subscriptions.moved]\nhandler = 'acme/work'\nsource.pgmq.queue = 'moved'";
    let env = TestEnv::new(&(broker.config("10s", "") + subscription));
    let host = env.start();

    broker.insert("moved", "a", &json!({ "do": "trap" }));
    broker.insert("moved", "a", &done());
    host.wait_until_done(TIMEOUT, &[broker.insert("moved", "b", &done())]);
    assert_eq!(broker.select("SELECT read_ct::text FROM pgmq.q_moved WHERE msg_id = 2"), "0");
}

fn the_host_warns_about_dead_letters_that_it_may_not_read() {
    let broker = Pgmq::new();
    assert_eq!(broker.env().start().stop(), 0);
    let grants = "CREATE ROLE host LOGIN PASSWORD 'secret'; GRANT USAGE ON SCHEMA pgmq TO host;
                  GRANT ALL ON ALL TABLES IN SCHEMA pgmq TO host;
                  REVOKE DELETE ON pgmq.q_my_ordered_dead FROM host";
    let admin = block_on(Postgres::connect(&broker.url)).unwrap();
    block_on(admin.batch_execute(grants)).unwrap();
    fs::write(&broker.url_file, broker.url.replace("postgres@", "host:secret@")).unwrap();

    let env = broker.env();
    let host = env.start();
    broker.assert_receiving(&host);
    let warning = "can't be listed or redriven: my_ordered_dead ";
    host.wait_until(TIMEOUT, "the warning", || host.log.text().contains(warning));
    assert_eq!(host.log.text().matches("can't be listed or redriven").count(), 1);
}
