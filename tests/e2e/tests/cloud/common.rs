//! Code that the tests with real brokers share: the trait `Broker`, which lets one test run on
//! every broker, and helpers that run the configurations in `examples/`.

use std::fs;
use std::sync::LazyLock;
use std::time::Duration;

use pumphouse_e2e::script::{done, handler};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, root};
use pumphouse_test_brokers::Network;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

/// Enough time for a client to give up a silent connection and for a lease to expire, on a busy
/// machine.
pub(crate) const RECOVERY_TIMEOUT: Duration = Duration::from_secs(240);

pub(crate) const RECEIVE_FAILED: &str = "receive failed; trying again with backoff";

/// The queues of one test on a broker. Hosts reach them through a proxy, and the test reaches them
/// directly.
pub(crate) trait Broker {
    /// The broker's name in the host's output.
    const NAME: &str;
    /// The kinds of source that this broker has, such as `fifo`. Each kind gets a subscription of
    /// the same name. The last kind is ordered, if the broker has an ordered one.
    const SOURCES: &[&str];

    /// Chooses unique names on a server that the tests share.
    fn new() -> Self;

    /// The broker's section of the configuration. The host creates missing queues.
    fn section(&self) -> String;

    /// Like [`Self::section`], but for the test of idle connections, which needs the server's own
    /// behaviour. Some proxies answer keep-alive pings in the server's place, so this section
    /// bypasses them.
    fn direct_section(&self) -> String {
        self.section()
    }

    /// The configuration keys `source` and `dead_letter` of a subscription, and any others that
    /// this broker needs.
    fn subscription_keys(&self, source: &str) -> String;

    /// The broker's name for a source.
    fn queue(&self, source: &str) -> String;

    /// Sends a message as another program would, and returns its id.
    fn send(&self, source: &str, key: &str, body: &Value) -> String;

    /// The connections between the hosts and the proxy.
    fn network(&self) -> &Network;

    /// The number of receive calls that are waiting for messages.
    fn open_receives(&self) -> u64;

    /// Stops the host, and checks that it has acknowledged every message.
    fn stop_and_assert_empty(&self, host: Host);

    /// Makes the open connections fall silent: they stay open, but no data passes.
    fn freeze(&self, _: &Host) {
        self.network().freeze();
    }

    /// A configuration with a subscription for each source. `extra` adds lines to each.
    fn config(&self, deadline: &str, extra: &str) -> String {
        let mut text = self.section() + &handler(deadline);
        for source in Self::SOURCES {
            let keys = self.subscription_keys(source);
            text +=
                &format!("[subscriptions.{source}]\nhandler = \"acme/work\"\n{keys}\n{extra}\n");
        }
        text
    }

    /// An environment with the usual configuration.
    fn env(&self) -> TestEnv {
        new_env("shutdown_timeout = \"10s\"", &self.config("10s", ""))
    }

    /// Sends a message to each source, and returns the ids.
    fn send_to_all(&self, key: &str, body: &Value) -> Vec<String> {
        Self::SOURCES.iter().map(|source| self.send(source, key, body)).collect()
    }

    /// Checks that the host handles and settles a new message from each source.
    fn assert_receiving(&self, host: &Host) {
        host.wait_until_done(RECOVERY_TIMEOUT, &self.send_to_all("a", &done()));
        host.wait_until_settled(TIMEOUT);
    }

    /// Waits until as many receive calls are open as there are subscriptions.
    fn wait_for_receives(&self, host: &Host) {
        host.wait_until(TIMEOUT, "open receives", || {
            self.open_receives() >= Self::SOURCES.len() as u64
        });
    }

    /// Waits until every subscription reports a problem.
    fn wait_for_outage(&self, host: &Host) {
        for source in Self::SOURCES {
            host.wait_until(TIMEOUT, &format!("a problem of {source}"), || {
                let status = host.status_of("subscriptions", source);
                status["condition"] == "waiting" && status["problem"].is_string()
            });
        }
    }
}

/// Waits for a future of a test server or proxy. Their tasks run until the process ends.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    RUNTIME.block_on(future)
}

/// Replaces the line of [`Broker::section`] that lets the host create its queues.
pub(crate) fn replace_provision(config: &str, line: &str) -> String {
    let create = "provision = \"create\"";
    assert!(config.contains(create), "{config}");
    config.replace(create, line)
}

/// Like [`TestEnv::with_host`], with AWS credentials. The test servers don't check them.
pub(crate) fn new_env(host: &str, config: &str) -> TestEnv {
    let mut env = TestEnv::with_host(host, config);
    env.set_var("AWS_ACCESS_KEY_ID", "x");
    env.set_var("AWS_SECRET_ACCESS_KEY", "x");
    env
}

/// The text of a file in `examples/`, with so few deliveries that a test can use them up.
pub(crate) fn read_example(name: &str) -> String {
    let text = fs::read_to_string(root().join("examples").join(name)).unwrap();
    text.replace("max_deliveries = 30", "max_deliveries = 3")
        .replace("max_deliveries = 15", "max_deliveries = 3")
}

/// Starts a host with an example configuration, on the test's port. Recreates the repository's
/// layout in the test's folder, so that the example's relative paths work.
pub(crate) fn start_example(env: &TestEnv, text: &str) -> Host {
    fs::create_dir(env.path("examples")).unwrap();
    std::os::unix::fs::symlink(root().join("guests"), env.path("guests")).unwrap();
    let listen = format!("\n[host]\nadmin.listen = \"127.0.0.1:{}\"\n", env.port());
    fs::write(env.path("examples/example.toml"), text.replace("\n[host]\n", &listen)).unwrap();
    let mut host = env.spawn_command(&env.pumphouse(&["run", "-c", "examples/example.toml"]));
    host.wait_ready();
    host
}

/// Three messages for the handler of the examples, each as an ordering key and a body. The handler
/// acknowledges the first, always defers the second, and rejects the third as invalid.
pub(crate) fn example_orders() -> [(&'static str, Value); 3] {
    [
        ("a", json!({ "id": "A-1", "quantity": 2 })),
        ("b", json!({ "id": "A-2", "quantity": 1, "available_in": 1 })),
        ("c", json!("hello")),
    ]
}

/// Waits until a subscription has handled the [`example_orders`].
pub(crate) fn wait_for_example_orders(host: &Host, subscription: &str) {
    for (outcome, count) in [("ack", 1), ("defer", 2), ("reject", 2)] {
        let labels = [("subscription", subscription), ("outcome", outcome)];
        host.wait_for_metric("pumphouse_deliveries_total", &labels, count);
    }
    host.wait_for_metric(
        "pumphouse_dead_letter_messages_total",
        &[("subscription", subscription)],
        2,
    );
}

/// Checks the metadata of the two dead letters that the [`example_orders`] with these ids leave:
/// one for the order that was deferred too often, and one for the invalid order.
pub(crate) fn assert_example_copies(ids: &[String], dead_letter: &Value, invalid: &Value) {
    assert_eq!(dead_letter["originalMessageId"], ids[1]);
    assert_eq!(dead_letter["rejectionReason"], "DeliveryError");
    assert_eq!(dead_letter["deliveryCount"], "3");
    assert_eq!(invalid["originalMessageId"], ids[2]);
    assert_eq!(invalid["rejectionReason"], "Unacceptable");
}
