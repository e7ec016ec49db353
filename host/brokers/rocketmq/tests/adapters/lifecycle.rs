//! Runs the host with Apache RocketMQ.

use std::sync::{LazyLock, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::script::{done, reject, sequence};
use pumphouse_e2e::{Host, TIMEOUT};
use pumphouse_test_brokers::remoting::{self, Message, RemotingProxy, Request, SendBack, code};
use pumphouse_test_brokers::{Certificate, Network, RocketMq, Setup, TopicKind, unique};
use serde_json::{Value, json};

use crate::common::{
    Broker, RECEIVE_FAILED, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders,
    new_env, read_example, start_example, wait_for_example_orders,
};
use crate::lifecycle::assert_no_redrive_to_other_readers;

pumphouse_e2e::tests! {
    the_host_finds_a_broker_that_joins,
    a_running_host_needs_no_name_server,
    requests_are_signed_and_use_tls,
    assume_waits_for_missing_topics,
    requests_have_the_configured_namespace_and_lease,
    a_push_consumers_group_is_taken_over,
    the_example_works,
    d_1_a_redrive_is_not_published_to_other_groups,
    an_idle_host_exits_even_if_the_broker_is_down,
}

static SERVER: LazyLock<RocketMq> = LazyLock::new(|| start(Setup::default()));

/// The number of queues of a topic that the host creates.
const QUEUES: u32 = 8;

/// Each source is a topic and a consumer group with the same name.
pub(crate) struct Rocketmq {
    /// The address of the broker that the test sends to.
    broker: String,
    prefix: String,
    proxy: RemotingProxy,
}

impl Broker for Rocketmq {
    const NAME: &str = "RocketMQ";
    const SOURCES: &[&str] = &["normal", "fifo"];

    fn new() -> Self {
        Self::on(&SERVER)
    }

    fn section(&self) -> String {
        let namesrv = self.proxy.namesrv();
        format!("[rocketmq]\nname_servers = [\"{namesrv}\"]\nprovision = \"create\"\n")
    }

    fn direct_section(&self) -> String {
        self.section().replace(&self.proxy.namesrv(), &SERVER.namesrv())
    }

    fn subscription_keys(&self, source: &str) -> String {
        let name = self.queue(source);
        format!(
            "source.rocketmq = {{ topic = \"{name}\", group = \"{name}\", kind = \"{source}\" }}\n\
             dead_letter.rocketmq.topic = \"{name}-dead\""
        )
    }

    fn queue(&self, source: &str) -> String {
        format!("{}-{source}", self.prefix)
    }

    fn send(&self, source: &str, key: &str, body: &Value) -> String {
        send(&self.broker, &self.queue(source), key, body)
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    fn open_receives(&self) -> u64 {
        self.proxy.in_flight(code::POP_MESSAGE)
    }

    fn stop_and_assert_empty(&self, host: Host) {
        for source in Self::SOURCES {
            let name = self.queue(source);
            host.wait_until(RECOVERY_TIMEOUT, &format!("{name} is consumed"), || {
                let offsets = block_on(remoting::offsets(&self.broker, &name, &name)).unwrap();
                offsets.consumed == offsets.stored
            });
        }
        host.wait_until_settled(TIMEOUT);
        assert_eq!(host.stop(), 0);
    }
}

impl Rocketmq {
    fn on(server: &RocketMq) -> Self {
        let proxy = block_on(RemotingProxy::start(server)).unwrap();
        Self { broker: server.brokers().remove(0), prefix: unique("test"), proxy }
    }

    /// The properties of the first message that a host sent to this topic.
    fn sent_properties(&self, topic: &str) -> Value {
        // In this request, the field `b` is the topic and `i` has the properties.
        let is_send = |request: &Request| {
            request.code == code::SEND_MESSAGE_V2 && request.field("b") == Some(topic)
        };
        let request = self.proxy.requests().into_iter().find(is_send).unwrap();
        let properties = request.field("i").unwrap().split('\u{2}');
        properties.filter_map(|property| property.split_once('\u{1}')).collect()
    }

    /// Creates the topics and groups of the sources on every broker.
    fn create_sources(&self, server: &RocketMq) {
        for (source, kind) in [("normal", TopicKind::Normal), ("fifo", TopicKind::Fifo)] {
            block_on(server.create_group(&self.queue(source), kind == TopicKind::Fifo)).unwrap();
            block_on(server.create_topic(&self.queue(source), QUEUES, kind)).unwrap();
        }
    }
}

/// Starts one server at a time, because a start takes much CPU time from the other tests.
fn start(setup: Setup) -> RocketMq {
    static STARTING: Mutex<()> = Mutex::new(());
    let _guard = STARTING.lock();
    block_on(RocketMq::start(setup)).unwrap()
}

fn send(broker: &str, topic: &str, key: &str, body: &Value) -> String {
    let body = body.to_string();
    let message = Message { body: body.as_bytes(), group: Some(key), ..Message::default() };
    block_on(remoting::send(broker, topic, QUEUES, message)).unwrap()
}

/// Twice a minute, the host asks the name server which brokers have a topic. So it finds a new
/// broker without a restart.
fn the_host_finds_a_broker_that_joins() {
    let mut server = start(Setup::default().two_brokers());
    server.kill_broker(1);
    let mut rocketmq = Rocketmq::on(&server);
    let env = rocketmq.env();
    let host = env.start();
    rocketmq.assert_receiving(&host);

    block_on(server.restart_broker(1)).unwrap();
    rocketmq.create_sources(&server);
    rocketmq.broker = server.brokers().remove(1);
    rocketmq.assert_receiving(&host);
    rocketmq.stop_and_assert_empty(host);
}

fn a_running_host_needs_no_name_server() {
    let mut server = start(Setup::default());
    let rocketmq = Rocketmq::on(&server);
    let env = rocketmq.env();
    let host = env.start();
    rocketmq.assert_receiving(&host);
    let failures = host.log.with_message(RECEIVE_FAILED).len();

    server.kill_namesrv();
    // The host asks the name server for a topic's brokers again after 30 s. Wait longer than that,
    // so that such a request fails.
    sleep(Duration::from_secs(36));
    rocketmq.assert_receiving(&host);
    assert!(host.is_working(), "{}", host.status());
    assert_eq!(host.log.with_message(RECEIVE_FAILED).len(), failures, "{}", host.log.text());
    rocketmq.stop_and_assert_empty(host);
}

/// RocketMQ's client never completes a poll whose connection was closed. A host that shuts down
/// must not wait for such a poll.
fn an_idle_host_exits_even_if_the_broker_is_down() {
    let rocketmq = Rocketmq::new();
    let env = new_env("shutdown_timeout = \"1h\"", &rocketmq.config("2s", ""));
    let network = rocketmq.network();
    let faults: [(&str, &dyn Fn()); 3] = [
        ("healthy", &|| {}),
        ("silent", &|| network.freeze()),
        ("down", &|| block_on(network.take_down())),
    ];
    for (name, fault) in faults {
        let host = env.start();
        rocketmq.wait_for_receives(&host);
        fault();
        assert_eq!(host.stop(), 0, "{name}");
        block_on(network.disconnect());
    }
}

/// With signed requests over TLS, the host creates topics, and publishes, receives, defers and
/// rejects messages. It picks up a changed secret key without a restart, and never shows the key.
fn requests_are_signed_and_use_tls() {
    const SECRET: &str = "a secret of 16 or more";
    let env = new_env("", "");
    let set_secret = |secret: &str| std::fs::write(env.path("secret"), secret).unwrap();
    let certificate = Certificate::make(&env.path(""), "test").unwrap();
    let server = start(Setup::default().login("pumphouse", SECRET).mutual_tls(&certificate));
    let rocketmq = Rocketmq::on(&server);
    let Certificate { certificate, key } = &certificate;
    let section = format!(
        "[rocketmq]\naccess_key = \"pumphouse\"\nsecret_key.file = \"secret\"\n\
         tls = {{ ca_file = \"{certificate}\", cert_file = \"{certificate}\", key_file = \"{key}\" }}"
    );
    // Connect to the server directly, because the test's proxy doesn't support TLS.
    let config = rocketmq.config("10s", "").replace(&rocketmq.proxy.namesrv(), &server.namesrv());
    env.configure(&config.replace("[rocketmq]", &section));

    set_secret(SECRET);
    let host = env.start();
    let body = sequence(&[json!({ "do": "defer", "ms": 100 }), reject()]);
    let ids: Vec<_> = Rocketmq::SOURCES.iter().map(|source| env.publish(source, &body)).collect();
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], ids.len());
    host.wait_until_settled(TIMEOUT);
    assert_eq!(host.metrics().sum("pumphouse_settle_failures_total", &[]), 0.0);

    set_secret("another secret");
    host.wait_until(RECOVERY_TIMEOUT, "a receive that is denied", || {
        host.metrics().sum("pumphouse_receive_errors_total", &[("kind", "denied")]) > 0.0
    });
    set_secret(&format!("{SECRET}\n"));
    // Wait until the host has reloaded the right key. Before that, a poll that is still open could
    // take the next message, and the host couldn't acknowledge it with the wrong key.
    host.wait_until(RECOVERY_TIMEOUT, "the right key", || {
        host.log.text().matches("access keys reloaded").count() >= 2
    });
    host.wait_until_done(RECOVERY_TIMEOUT, &[env.publish("normal", &done())]);
    assert_eq!(host.stop(), 0);
    ids.iter().for_each(|id| assert_eq!(env.delivery_counts(id), [0, 1]));
    assert!(!env.logs()[0].text().contains(SECRET));

    set_secret("another secret");
    let host = env.spawn();
    host.wait_until(RECOVERY_TIMEOUT, "the refusal", || {
        host.status().to_string().contains("denied")
    });
    assert!(!format!("{}{}", host.status(), host.log.text()).contains("another secret"));
}

fn assume_waits_for_missing_topics() {
    let rocketmq = Rocketmq::new();
    let env = rocketmq.env();
    env.configure(&rocketmq.config("10s", "").replace("\"create\"", "\"assume\""));
    let mut host = env.spawn();
    rocketmq.wait_for_outage(&host);
    host.wait_until(TIMEOUT, "a problem that names the topic", || {
        host.status_of("subscriptions", "fifo")["problem"]
            .to_string()
            .contains(&rocketmq.queue("fifo"))
    });
    assert_eq!(rocketmq.proxy.count(code::UPDATE_AND_CREATE_TOPIC), 0);

    rocketmq.create_sources(&SERVER);
    rocketmq.assert_receiving(&host);
    host.wait_ready();
    rocketmq.stop_and_assert_empty(host);
}

/// The lease is the handler's deadline plus ten seconds. After a crash, the later messages of a
/// FIFO message group wait only until that lease ends.
fn requests_have_the_configured_namespace_and_lease() {
    let mut rocketmq = Rocketmq::new();
    let env = rocketmq.env();
    env.configure(
        &rocketmq.config("32s", "").replace("[rocketmq]", "[rocketmq]\nnamespace = \"shop\""),
    );
    let host = env.start();
    rocketmq.prefix.insert_str(0, "shop%");
    rocketmq.send_to_all("a", &sequence(&[json!({ "do": "defer", "ms": 100 }), reject()]));
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 2);
    rocketmq.stop_and_assert_empty(host);
    for pop in rocketmq.proxy.requests().iter().filter(|request| request.code == code::POP_MESSAGE)
    {
        assert_eq!(pop.field("invisibleTime"), Some("42000"));
    }
}

/// Follows "Take over a consumer group" in `docs/brokers/rocketmq.md`.
fn a_push_consumers_group_is_taken_over() {
    let rocketmq = Rocketmq::new();
    rocketmq.create_sources(&SERVER);
    let (name, body) = (rocketmq.queue("normal"), done().to_string());
    let topics = ["%RETRY%", "%DLQ%"].map(|prefix| format!("{prefix}{name}"));
    let [retry, _] = [SendBack::Retry, SendBack::DeadLetter].map(|send_back| {
        let message = Message { body: body.as_bytes(), ..Message::default() };
        block_on(remoting::send_and_fail(&rocketmq.broker, &name, &name, message, send_back))
            .unwrap()
    });
    let deadline = Instant::now() + RECOVERY_TIMEOUT;
    while !topics.iter().all(|topic| has_messages(&rocketmq.broker, topic)) {
        assert!(Instant::now() < deadline, "the messages didn't arrive in {topics:?}");
        sleep(Duration::from_millis(100));
    }

    let unread_topics = |host: &Host| -> Vec<String> {
        let log = host.log.text();
        let is_named =
            |topic: &&String| log.contains(&format!("{topic}: earlier consumers left messages"));
        topics.iter().filter(is_named).cloned().collect()
    };
    let env = rocketmq.env();
    let host = env.start();
    host.wait_until(TIMEOUT, "both warnings", || unread_topics(&host) == topics);
    assert_eq!(host.stop(), 0);

    let config = rocketmq.config("10s", "").replace(&format!("{name}-dead"), &topics[1]);
    // The first host read all tags, and the broker remembers that. The second host filters by a
    // tag, so it must warn that the group was recently read with other tags.
    let config = config.replace("kind = \"normal\"", "tags = \"paid\"");
    env.configure(&format!(
        "{config}\n[subscriptions.retries]\nhandler = \"acme/work\"\nmax_deliveries = 5\n\
         source.rocketmq = {{ topic = \"%RETRY%{name}\", group = \"{name}\" }}\n\
         dead_letter.rocketmq.topic = \"%DLQ%{name}\"\n"
    ));
    let host = env.start();
    host.wait_until_done(RECOVERY_TIMEOUT, &[retry]);
    let _ = env.dead_letters(&["redrive", "--all", "--to", "normal"]).ok();
    host.wait_until(TIMEOUT, "the redriven message", || env.done_ids().len() == 2);
    assert_eq!(unread_topics(&host), Vec::<String>::new());
    assert!(host.log.text().contains("recently read with other tags"), "{}", host.log.text());
    assert_eq!(host.stop(), 0);
}

/// Whether the name server knows the topic, and the broker has stored a message in it.
fn has_messages(broker: &str, topic: &str) -> bool {
    let (namesrv, fields) = (SERVER.namesrv(), [("topic", topic)]);
    block_on(remoting::call_ok(&namesrv, code::GET_ROUTEINFO_BY_TOPIC, &fields, &[])).is_ok()
        && block_on(remoting::offsets(broker, topic, "any")).unwrap().stored > 0
}

fn the_example_works() {
    let rocketmq = Rocketmq::new();
    let env = new_env("", "");
    let host = start_example(
        &env,
        &read_example("rocketmq.toml").replace("127.0.0.1:9876", &rocketmq.proxy.namesrv()),
    );
    for (subscription, topic) in [("normal", "orders"), ("fifo", "orders-fifo")] {
        let ids = example_orders().map(|(key, body)| send(&rocketmq.broker, topic, key, &body));
        wait_for_example_orders(&host, subscription);
        let dead_letter = rocketmq.sent_properties(&format!("{topic}-dead-letter"));
        assert_example_copies(
            &ids,
            &dead_letter,
            &rocketmq.sent_properties(&format!("{topic}-invalid")),
        );
        assert_eq!(dead_letter["originalTopic"], topic);
    }
    assert_eq!(host.stop(), 0);
    for line in env.lines() {
        assert_ne!(line.field("level"), "ERROR", "{}", line.text);
    }
}

fn d_1_a_redrive_is_not_published_to_other_groups() {
    let rocketmq = Rocketmq::new();
    let topic = rocketmq.queue("normal");
    let other = format!(r#"source.rocketmq = {{ topic = "{topic}", group = "{topic}-other" }}"#);
    assert_no_redrive_to_other_readers(&rocketmq, &other);
}
