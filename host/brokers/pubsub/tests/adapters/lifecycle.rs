//! Runs the host with the Pub/Sub emulator.

use std::sync::LazyLock;
use std::thread::sleep;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_e2e::script::{done, handler, hang_once, reject_until_redriven};
use pumphouse_e2e::{Host, TIMEOUT};
use pumphouse_test_brokers::grpc::GrpcProxy;
use pumphouse_test_brokers::{Network, PubsubEmulator, raw, unique};
use serde_json::{Value, json};

use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, new_env,
    read_example, start_example, wait_for_example_orders,
};
use crate::lifecycle::assert_no_redrive_to_other_readers;

pumphouse_e2e::tests! {
    the_host_waits_while_somebody_replaces_its_subscription,
    f_3_the_host_warns_once_if_a_subscription_has_no_dead_letter_policy,
    a_shutdown_releases_buffered_messages,
    an_early_redelivery_on_a_stream_is_counted,
    s_7_a_scan_gives_the_depth_of_the_policys_topic,
    the_example_works,
    d_1_a_redrive_is_not_published_to_other_subscriptions,
    changes_at_the_broker_become_problems_and_dead_letters_name_their_topic,
}

pub(crate) static SERVER: LazyLock<PubsubEmulator> =
    LazyLock::new(|| block_on(PubsubEmulator::start()).unwrap());

/// Configures Pub/Sub's own dead-letter policy, which moves messages to the topic `native`. Pub/Sub
/// counts deliveries only if a subscription has such a policy.
const POLICY: &str = "native = { max_delivery_attempts = 100, dead_letter.topic = \"native\" }";

/// A project of an emulator. Each source is a topic and a subscription with the same name.
pub(crate) struct Pubsub {
    endpoint: String,
    project: String,
    proxy: GrpcProxy,
}

impl Broker for Pubsub {
    const NAME: &str = "Pub/Sub";
    const SOURCES: &[&str] = &["pull", "pull-ordered", "stream", "stream-ordered"];

    fn new() -> Self {
        let endpoint = SERVER.endpoint();
        let proxy = block_on(GrpcProxy::start(&endpoint)).unwrap();
        Self { endpoint, project: unique("project"), proxy }
    }

    fn section(&self) -> String {
        let (project, endpoint) = (&self.project, self.proxy.endpoint());
        format!(
            "[pubsub]\nproject = \"{project}\"\nendpoint = \"{endpoint}\"\nprovision = \"create\"\n"
        )
    }

    fn direct_section(&self) -> String {
        self.section().replace(&self.proxy.endpoint(), &self.endpoint)
    }

    fn subscription_keys(&self, source: &str) -> String {
        let (mode, ordered) = (source.trim_end_matches("-ordered"), source.ends_with("-ordered"));
        format!(
            "source.pubsub = {{ subscription = \"{source}\", topic = \"{source}\", mode = \"{mode}\", ordered = {ordered} }}\n\
             dead_letter.pubsub.topic = \"dead\"\n{POLICY}"
        )
    }

    fn queue(&self, source: &str) -> String {
        format!("projects/{}/subscriptions/{source}", self.project)
    }

    fn send(&self, topic: &str, key: &str, body: &Value) -> String {
        let message = json!({ "data": STANDARD.encode(body.to_string()), "orderingKey": key });
        let response =
            self.call("POST", &format!("topics/{topic}:publish"), json!({ "messages": [message] }));
        response["messageIds"][0].as_str().unwrap().to_owned()
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    fn open_receives(&self) -> u64 {
        self.proxy.in_flight("Pull") + self.proxy.in_flight("StreamingPull")
    }

    fn stop_and_assert_empty(&self, host: Host) {
        host.wait_until_settled(TIMEOUT);
        assert_eq!(host.stop(), 0);
        Self::SOURCES.iter().for_each(|source| self.assert_empty(source));
    }

    /// Makes the open connections fall silent, and waits until the host has replaced them. Then
    /// closes the connections, because the emulator would keep pushing messages to the silent
    /// streams.
    fn freeze(&self, host: &Host) {
        self.network().freeze();
        self.proxy.reset();
        host.wait_until(RECOVERY_TIMEOUT, "new streams and pulls", || {
            self.proxy.count("StreamingPull") >= 2 && self.proxy.count("Pull") >= 2
        });
        block_on(self.network().disconnect());
    }
}

impl Pubsub {
    fn try_call(&self, method: &str, path: &str, input: Value) -> raw::Answer {
        let path = format!("projects/{}/{path}", self.project);
        block_on(raw::pubsub(&self.endpoint, method, &path, &input)).unwrap()
    }

    fn call(&self, method: &str, path: &str, input: Value) -> Value {
        let response = self.try_call(method, path, input);
        assert_eq!(response.status, 200, "{method} {path}: {}", response.body);
        response.body
    }

    /// Receives every available message, without acknowledging it.
    fn pull(&self, subscription: &str) -> Vec<Value> {
        let input = json!({ "maxMessages": 1_000, "returnImmediately": true });
        let response = self.call("POST", &format!("subscriptions/{subscription}:pull"), input);
        let received = response["receivedMessages"].as_array().into_iter().flatten();
        received.map(|delivery| delivery["message"].clone()).collect()
    }

    /// Makes every unacknowledged message available again, by seeking to a new snapshot.
    fn end_leases(&self, subscription: &str) {
        let snapshot = unique("snapshots/snapshot");
        let snapshot =
            self.call("PUT", &snapshot, json!({ "subscription": self.queue(subscription) }));
        self.call(
            "POST",
            &format!("subscriptions/{subscription}:seek"),
            json!({ "snapshot": snapshot["name"] }),
        );
    }

    fn assert_empty(&self, subscription: &str) {
        self.end_leases(subscription);
        assert_eq!(self.pull(subscription), Vec::<Value>::new(), "{subscription}");
    }
}

/// If somebody deletes a Pub/Sub subscription, the host must not create it again. The host's
/// version would lack the settings that the configuration can't describe, such as a filter.
fn the_host_waits_while_somebody_replaces_its_subscription() {
    let pubsub = Pubsub::new();
    let env = pubsub.env();
    let mut host = env.start();
    let path = "subscriptions/pull";
    let settings = pubsub.call("GET", path, Value::Null);

    pubsub.call("DELETE", path, Value::Null);
    host.wait_until(RECOVERY_TIMEOUT, "the problem", || {
        host.status_of("subscriptions", "pull")["problem"].to_string().contains("does not exist")
    });
    sleep(Duration::from_secs(4));
    assert_eq!(pubsub.try_call("GET", path, Value::Null).status, 404);

    pubsub.call("PUT", path, settings);
    host.wait_ready();
    pubsub.assert_receiving(&host);
    pubsub.stop_and_assert_empty(host);
}

/// The configuration asks for no dead-letter policy. The test creates the subscription `pull` with
/// one, so the host must warn only about the other three.
///
/// Without a policy, Pub/Sub doesn't count deliveries. The test also checks that `retry.window`
/// then still ends the retries (rule S-3).
fn f_3_the_host_warns_once_if_a_subscription_has_no_dead_letter_policy() {
    let pubsub = Pubsub::new();
    let [topic, native] = ["topics/pull", "topics/native"]
        .map(|path| pubsub.call("PUT", path, Value::Null)["name"].clone());
    pubsub.call("PUT", "subscriptions/native", json!({ "topic": native }));
    let policy = json!({ "deadLetterTopic": native, "maxDeliveryAttempts": 30 });
    let settings = json!({ "topic": topic, "deadLetterPolicy": policy, "ackDeadlineSeconds": 60 });
    pubsub.call("PUT", "subscriptions/pull", settings);
    let env = pubsub.env();
    let limits =
        "max_deliveries = 3\nretry = { backoff = \"1s\", max_backoff = \"1s\", window = \"3s\" }";
    env.configure(&pubsub.config("10s", limits).replace(POLICY, ""));
    let host = env.start();
    pubsub.send("stream", "a", &json!({ "do": "defer" }));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    host.wait_until_settled(TIMEOUT);
    // Close the connections, so that the host opens new streams. It must not warn again.
    block_on(pubsub.network().disconnect());
    pubsub.assert_receiving(&host);
    pubsub.stop_and_assert_empty(host);

    let mut warnings = env.lines();
    warnings.retain(|line| line.field("rule") == "F-3");
    assert!(warnings.iter().all(|line| line.field("finding").contains("dead-letter policy")));
    let mut warned: Vec<_> = warnings.iter().map(|line| line.field("subscription")).collect();
    warned.sort_unstable();
    assert_eq!(warned, ["pull-ordered", "stream", "stream-ordered"]);
}

/// One call hangs, so later messages wait in the host's buffer. A shutdown must return them all to
/// Pub/Sub.
///
/// The emulator pushes without a limit, so the test also overfills the buffer. The host releases
/// the messages beyond `max_buffered` with a delay, and warns once.
fn a_shutdown_releases_buffered_messages() {
    let pubsub = Pubsub::new();
    let env = pubsub.env();
    let config = pubsub.config("4m", "concurrency = 1");
    env.configure(&config.replace("mode = \"stream\"", "mode = \"stream\", max_buffered = 5"));
    let host = env.start();
    let mut ids = vec![pubsub.send("stream", "a", &hang_once())];
    host.wait_for_calls(&ids);
    ids.extend((0..6).map(|_| pubsub.send("stream", "a", &done())));
    let warnings = || host.log.text().matches("buffer full").count();
    host.wait_until(TIMEOUT, "the warning", || warnings() == 1);
    host.wait_for_metric("pumphouse_buffered_messages", &[("subscription", "stream")], 5);
    assert_eq!(host.stop(), 0);
    assert_eq!(env.calls().len(), 1);

    // The leases haven't expired yet, so a message is available only if the host has released it.
    let mut released = 0;
    pumphouse_e2e::wait_until(TIMEOUT, "the released messages", || {
        released += pubsub.pull("stream").len();
        released == ids.len()
    });
}

/// Pub/Sub delivers a message again while the handler still works on the first delivery. The host
/// counts that in a metric, and doesn't call the handler a second time.
fn an_early_redelivery_on_a_stream_is_counted() {
    let pubsub = Pubsub::new();
    let env = pubsub.env();
    env.configure(&pubsub.config("4m", ""));
    let host = env.start();
    host.wait_for_calls(&[pubsub.send("stream", "a", &hang_once())]);
    pubsub.end_leases("stream");
    host.wait_for_metric("pumphouse_early_redeliveries_total", &[("subscription", "stream")], 1);
    assert_eq!(env.calls().len(), 1);
}

/// The host can't see how many messages Pub/Sub's own dead-letter policy has moved to its topic.
/// The metric appears only after `dead-letters --scan` has read them.
fn s_7_a_scan_gives_the_depth_of_the_policys_topic() {
    let pubsub = Pubsub::new();
    let env = pubsub.env();
    let host = env.start();
    pubsub.send("native", "", &done());

    let metrics = host.metrics().0;
    let mut depths = metrics.lines().filter(|line| line.starts_with("pumphouse_dead_letter_depth"));
    assert!(!depths.any(|line| line.contains("native")), "it is unknown before a scan, and not 0");

    let _ = env.command("dead-letters", &["--scan"]).ok();
    let labels = [("subscription", "pull"), ("destination", "native")];
    host.wait_for_metric("pumphouse_dead_letter_depth", &labels, 1);
}

/// The emulator and the project come from the environment, as the example describes.
fn the_example_works() {
    let pubsub = Pubsub::new();
    let mut env = new_env("", "");
    env.set_var("PUBSUB_EMULATOR_HOST", pubsub.endpoint.trim_start_matches("http://"));
    env.set_var("PUBSUB_PROJECT_ID", &pubsub.project);
    let host = start_example(&env, &read_example("pubsub.toml"));
    let ids = example_orders().map(|(key, body)| pubsub.send("orders", key, &body));
    let sources = ["stream", "pull", "pull-ordered"];
    sources.iter().for_each(|source| wait_for_example_orders(&host, source));
    assert_eq!(host.stop(), 0);

    let (dead_letters, invalid) =
        (pubsub.pull("orders-dead-letter"), pubsub.pull("orders-invalid"));
    for source in sources {
        let metadata = |copies: &[Value]| {
            let mut all = copies.iter().map(|copy| &copy["attributes"]);
            let rejected_by = format!("{source}/");
            let is_ours = |metadata: &&Value| {
                metadata["rejectedBy"].as_str().unwrap().starts_with(&rejected_by)
            };
            all.find(is_ours).unwrap().clone()
        };
        assert_example_copies(&ids, &metadata(&dead_letters), &metadata(&invalid));
        pubsub.assert_empty(&format!("orders-{source}"));
    }
    // Every subscription has a policy, so there is no warning about uncounted deliveries.
    assert!(!env.lines().iter().any(|line| line.field("rule") == "F-3"));
}

fn d_1_a_redrive_is_not_published_to_other_subscriptions() {
    let other = r#"source.pubsub = { subscription = "other", topic = "pull" }"#;
    assert_no_redrive_to_other_readers(&Pubsub::new(), other);
}

/// If a source's topic is replaced, or a destination loses its subscription, messages get lost
/// although no request fails. So the host must check for both, and report them as problems.
///
/// The test also checks that a dead letter names the topic that the message came from.
fn changes_at_the_broker_become_problems_and_dead_letters_name_their_topic() {
    let pubsub = Pubsub::new();
    let mut config = pubsub.section() + &handler("10s");
    for name in ["one", "two"] {
        config += &format!(
            "[subscriptions.{name}]\nhandler = \"acme/work\"\n\
             source.pubsub = {{ subscription = \"work-{name}\", topic = \"events-{name}\" }}\n\
             dead_letter.pubsub.topic = \"dead-{name}\"\n"
        );
    }
    let env = new_env("", &config);
    let host = env.start();

    pubsub.send("events-one", "", &reject_until_redriven(&done()));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    assert_eq!(pubsub.pull("dead-one")[0]["attributes"]["originalTopic"], "events-one");
    pubsub.end_leases("dead-one");

    pubsub.call("DELETE", "topics/events-one", Value::Null);
    pubsub.call("PUT", "topics/events-one", Value::Null);
    pubsub.call("DELETE", "subscriptions/dead-two", Value::Null);
    let _ = env.command("dead-letters", &["redrive", "--subscription", "one"]).ok();
    host.wait_until(TIMEOUT, "the redriven message", || host.log.done_ids().len() == 1);

    for (name, cause) in [("one", "its topic was deleted"), ("two", "has no subscription")] {
        host.wait_until(RECOVERY_TIMEOUT, cause, || {
            host.status_of("subscriptions", name)["problem"].to_string().contains(cause)
        });
    }
    let _ = host.kill();
}
