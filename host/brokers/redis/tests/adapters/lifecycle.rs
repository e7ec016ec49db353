//! Runs the host with Redis Streams. This file is a module of `tests/e2e/tests/cloud`.

#[path = "../fixture/mod.rs"]
mod fixture;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use pumphouse_test_brokers::Network;
use serde_json::Value;

use self::fixture::{Route, Server};
use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, read_example,
    start_example, wait_for_example_orders,
};
use crate::lifecycle::assert_no_redrive_to_other_readers;

pumphouse_e2e::tests! {
    the_example_works,
    d_1_a_redrive_does_not_publish_to_a_stream_with_another_group,
    the_host_reports_a_server_that_has_lost_its_data_and_goes_on,
    a_group_that_is_lost_while_the_host_is_stopped_continues_where_it_began,
}

/// Each test has its own server.
pub(crate) struct Redis {
    server: Server,
    route: Route,
}

impl Broker for Redis {
    const NAME: &str = "Redis";
    const SOURCES: &[&str] = &["orders"];

    fn new() -> Self {
        let server = block_on(Server::start("redis", &[]));
        Self { route: block_on(server.start_proxy()), server }
    }

    fn section(&self) -> String {
        format!("[redis]\nurl.file = {:?}\nprovision = \"create\"\n", self.route.url_file.path())
    }

    fn subscription_keys(&self, source: &str) -> String {
        let stream = self.queue(source);
        format!("{}\ndead_letter.redis.stream = '{stream}:dead'", source_key(&stream, "work"))
    }

    fn queue(&self, source: &str) -> String {
        format!("shop:{source}")
    }

    fn send(&self, source: &str, _key: &str, body: &Value) -> String {
        self.server.add(&self.queue(source), &body.to_string())
    }

    fn network(&self) -> &Network {
        self.route.proxy.network()
    }

    fn open_receives(&self) -> u64 {
        self.server.blocked_clients()
    }

    fn stop_and_assert_empty(&self, host: Host) {
        let is_empty = || self.server.unfinished(&self.queue("orders")) == 0;
        host.wait_until(RECOVERY_TIMEOUT, "a group without unfinished entries", is_empty);
        assert_eq!(host.stop(), 0);
    }
}

fn source_key(stream: &str, group: &str) -> String {
    format!("source.redis = {{ stream = '{stream}', group = '{group}', start = 'latest' }}")
}

fn the_example_works() {
    let Redis { server, .. } = Redis::new();
    let mut env = TestEnv::new("");
    env.set_var("REDIS_URL", &server.url());
    let host = start_example(&env, &read_example("redis.toml"));

    let ids = example_orders().map(|(_, body)| server.add("orders", &body.to_string()));
    wait_for_example_orders(&host, "orders");
    let [dead_letter, invalid] = ["orders:dead", "orders:invalid"].map(|it| server.entries(it));
    assert_example_copies(&ids, &dead_letter[0], &invalid[0]);
    assert_eq!(host.stop(), 0);
}

fn d_1_a_redrive_does_not_publish_to_a_stream_with_another_group() {
    let broker = Redis::new();
    assert_no_redrive_to_other_readers(&broker, &source_key(&broker.queue("orders"), "other"));
}

fn the_host_reports_a_server_that_has_lost_its_data_and_goes_on() {
    let broker = Redis::new();
    let env = broker.env();
    let host = env.start();
    broker.assert_receiving(&host);

    // Send a message before the host can create the group again. The source has `start = 'latest'`,
    // but the host must not skip this message.
    block_on(broker.network().take_down());
    broker.server.run(&["FLUSHALL"]);
    let acknowledged = broker.send_to_all("a", &done());
    block_on(broker.network().restore());

    host.wait_until_done(RECOVERY_TIMEOUT, &acknowledged);
    assert_eq!(broker.server.run(&["TYPE", "shop:orders:dead"]), "stream");
    host.wait_until(TIMEOUT, "the loss in the status", || {
        host.status_of("subscriptions", "orders")["notices"].to_string().contains("has disappeared")
    });
    host.wait_until(TIMEOUT, "readiness despite the loss", || {
        env.command("status", &["--ready"]).code == 0
    });
    assert_eq!(host.log.with_message("messages lost").len(), 1);
    broker.stop_and_assert_empty(host);
}

fn a_group_that_is_lost_while_the_host_is_stopped_continues_where_it_began() {
    let broker = Redis::new();
    let before_the_first_start = broker.send("orders", "a", &done());
    let env = broker.env();
    assert_eq!(env.start().stop(), 0);

    let waiting = broker.send_to_all("a", &done());
    broker.server.run(&["XGROUP", "DESTROY", &broker.queue("orders"), "work"]);
    let host = env.start();
    host.wait_until_done(TIMEOUT, &waiting);
    broker.stop_and_assert_empty(host);
    assert!(!env.done_ids().contains(&before_the_first_start));
}
