//! Runs the host with Kafka. The test sends and reads with Java's clients.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use pumphouse_e2e::script::{done, done_after, sequence};
use pumphouse_e2e::{Host, TIMEOUT};
use pumphouse_test_brokers::{self as servers, KafkaRecord, Network, TcpProxy, unique};
use serde_json::{Value, json};

use crate::common::{
    Broker, RECOVERY_TIMEOUT, assert_example_copies, block_on, example_orders, new_env,
    read_example, start_example, wait_for_example_orders,
};
use crate::lifecycle::assert_no_redrive_to_other_readers;

pumphouse_e2e::tests! {
    one_partition_runs_many_keys_in_order_past_a_bad_record_and_a_kill,
    a_loss_is_in_the_status_the_log_and_the_metrics,
    d_1_no_redrive_through_a_topic_that_another_group_reads,
    a_rehearsal_shows_a_misspelt_group_and_an_old_consumer,
    a_created_topic_for_dead_letters_is_as_large_as_its_source_needs,
    the_example_works,
}

static SERVER: LazyLock<servers::Kafka> =
    LazyLock::new(|| block_on(servers::Kafka::start()).unwrap());

pub(crate) struct Kafka {
    topic: String,
    proxy: TcpProxy,
}

impl Broker for Kafka {
    const NAME: &str = "Kafka";
    const SOURCES: &[&str] = &["orders"];

    fn new() -> Self {
        Self { topic: unique("orders"), proxy: block_on(SERVER.proxies()).unwrap().remove(0) }
    }

    fn section(&self) -> String {
        let (address, session) = (self.proxy.address(), servers::Kafka::SESSION_TIMEOUT);
        format!("[kafka]\nbootstrap_servers = [\"{address}\"]\nprovision = \"create\"\n{session}\n")
    }

    fn subscription_keys(&self, _: &str) -> String {
        format!(
            "{}\ndead_letter.kafka.topic = \"{}-dead\"",
            self.source_key(&self.topic),
            self.topic
        )
    }

    fn queue(&self, _: &str) -> String {
        self.topic.clone()
    }

    fn send(&self, _: &str, key: &str, body: &Value) -> String {
        send(&self.topic, [(key, body.clone())]).remove(0)
    }

    fn network(&self) -> &Network {
        self.proxy.network()
    }

    /// The proxy can't recognize Kafka's receive requests, so this counts the consumer group's
    /// members instead.
    fn open_receives(&self) -> u64 {
        let members = SERVER.call::<Vec<String>>(json!({ "do": "members", "group": self.topic }));
        block_on(members).map_or(0, |members| members.len() as u64)
    }

    fn stop_and_assert_empty(&self, host: Host) {
        let lag = || block_on(SERVER.lag(&self.topic, &self.topic)).unwrap();
        host.wait_until(TIMEOUT, "no lag", || lag() == 0);
        assert_eq!(host.stop(), 0);
    }
}

impl Kafka {
    fn source_key(&self, group: &str) -> String {
        format!(
            "source.kafka = {{ topic = \"{}\", group = \"{group}\", start = \"earliest\" }}",
            self.topic
        )
    }

    fn with_topic() -> Self {
        let kafka = Self::new();
        block_on(SERVER.create_topic(&kafka.topic, 1, json!({}))).unwrap();
        kafka
    }
}

/// Sends records, each a key and a body, and returns their ids.
fn send(topic: &str, records: impl IntoIterator<Item = (impl AsRef<str>, Value)>) -> Vec<String> {
    let record = |(key, body): (_, Value)| KafkaRecord::new(AsRef::as_ref(&key), &body.to_string());
    block_on(SERVER.send(topic, &Vec::from_iter(records.into_iter().map(record)))).unwrap()
}

/// The headers of a topic's only record.
fn read_headers(topic: &str) -> Value {
    let [record] = &*block_on(SERVER.read(topic)).unwrap() else { panic!("not one record") };
    json!(record.headers)
}

fn one_partition_runs_many_keys_in_order_past_a_bad_record_and_a_kill() {
    const KEYS: usize = 100;
    const BAD: usize = KEYS + 7;
    const CONCURRENCY: usize = 50;
    const BUDGET: u32 = 4;

    let kafka = Kafka::with_topic();
    // The record `BAD` is always deferred, until it has used up its deliveries. Its second delay is
    // long, so that the test can kill the host between two of its deliveries.
    let defer = |ms: u64| json!({ "do": "defer", "ms": ms });
    let bad = sequence(&[defer(0), defer(8_000), defer(0), defer(0)]);
    // The first calls are longer, so that they overlap on a busy machine too.
    let body = |number| match number {
        0..CONCURRENCY => done_after(3_000),
        BAD => bad.clone(),
        _ => done_after(20),
    };
    let ids = send(&kafka.topic, (0..10 * KEYS).map(|it| ((it % KEYS).to_string(), body(it))));

    let config =
        kafka.config("10s", &format!("concurrency = {CONCURRENCY}\nmax_deliveries = {BUDGET}"));
    let env = new_env(
        "",
        &config.replace("{ memory", &format!("{{ concurrency = {CONCURRENCY}, memory")),
    );
    let host = env.start();
    host.wait_until(TIMEOUT, "the second deferral, and work on other keys", || {
        env.delivery_counts(&ids[BAD]).len() > 1 && env.done_ids().len() > 4 * KEYS
    });
    let guest_lines = host.kill().lines().into_iter().filter(|line| line.is_from_guest());
    let concurrent_calls = guest_lines.take_while(|line| line.field("text") != "done").count();
    assert_eq!(concurrent_calls, CONCURRENCY);

    let host = env.start();
    host.wait_until(RECOVERY_TIMEOUT, "all other records", || {
        let done = BTreeSet::from_iter(env.done_ids());
        ids.iter().all(|id| done.contains(id) || *id == ids[BAD])
    });

    // Check the order within each key. After the kill, a key's latest call may be repeated, but the
    // key never goes back to an earlier record, and never skips one.
    let mut last_of_key = [0; KEYS];
    for call in env.calls() {
        let number = ids.iter().position(|id| *id == call.id).unwrap();
        let last = std::mem::replace(&mut last_of_key[number % KEYS], number);
        assert!(
            last <= number && number <= last.max(number % KEYS) + KEYS,
            "{number} after {last}"
        );
    }
    let counts = env.delivery_counts(&ids[BAD]);
    assert!(counts.is_sorted_by(|a, b| a < b) && counts.len() <= BUDGET as usize, "{counts:?}");
    assert_eq!(read_headers(&format!("{}-dead", kafka.topic))["originalMessageId"], ids[BAD]);

    let fixed = env.path("fixed.json");
    std::fs::write(&fixed, done_after(0).to_string()).unwrap();
    let redrive =
        env.dead_letters(&["redrive", &ids[BAD], "--with-body", fixed.to_str().unwrap()]).ok();
    assert!(redrive.stdout.ends_with("1 handled\n"), "{redrive:?}");
    assert_eq!(env.dead_letters(&["--scan"]).ok().stdout, "no dead letters found\n");
    kafka.stop_and_assert_empty(host);
}

fn a_loss_is_in_the_status_the_log_and_the_metrics() {
    let kafka = Kafka::with_topic();
    let env = kafka.env();
    let host = env.start();
    kafka.assert_receiving(&host);
    kafka.stop_and_assert_empty(host);

    let ids = send(&kafka.topic, ["a", "b", "c"].map(|key| (key, done_after(0))));
    // Delete the offsets 0 to 2. The host has handled offset 0, so two records are lost.
    block_on(SERVER.run(json!({ "do": "trim", "topic": kafka.topic, "before": 3 }))).unwrap();
    let host = env.spawn();
    host.wait_until_done(TIMEOUT, &ids[2..]);

    host.wait_for_metric("pumphouse_lost_messages_total", &[("subscription", "orders")], 2);
    assert_eq!(host.wait_for_line("records lost").field("level"), "ERROR");
    let status = env.command("status", &[]).ok().stdout;
    assert!(status.contains("deleted before they were handled"), "{status}");
    assert_eq!(host.status_of("subscriptions", "orders")["healthy"], true);
}

fn d_1_no_redrive_through_a_topic_that_another_group_reads() {
    let kafka = Kafka::new();
    assert_no_redrive_to_other_readers(
        &kafka,
        &kafka.source_key(&format!("{}-other", kafka.topic)),
    );
}

fn a_rehearsal_shows_a_misspelt_group_and_an_old_consumer() {
    let kafka = Kafka::with_topic();
    let (env, group) = (kafka.env(), &kafka.topic);
    let rehearse = |source: &str| {
        env.configure(&kafka.config("10s", "").replace(&kafka.source_key(group), source));
        env.command("check", &["--connect"]).ok().stdout
    };
    let assert_has = |output: &str, texts: &[&str]| {
        texts.iter().for_each(|text| assert!(output.contains(text), "{text}: {output}"));
    };

    let host = env.start();
    host.wait_until_done(TIMEOUT, &send(&kafka.topic, [("a", done()), ("a", done())]));
    let output = rehearse(&kafka.source_key(group));
    assert!(
        output.contains("1 consumer is connected") && !output.contains("  warning"),
        "{output}"
    );
    kafka.stop_and_assert_empty(host);
    send(&kafka.topic, [("a", done())]);

    let expected = "starts: with the oldest unfinished message; 1 message waits; 0 consumers";
    assert_has(&rehearse(&kafka.source_key(group)), &[expected]);

    let misspelt = kafka.source_key("odrers");
    let warning = format!("warning: group odrers is new, but group {group} reads the same topic");
    assert_has(
        &rehearse(&misspelt),
        &["oldest message, because group odrers is new; 3 messages wait", &warning],
    );
    assert_has(
        &rehearse(&misspelt.replace("earliest", "latest")),
        &[
            "after the existing messages, because group odrers is new (if it was lost, where a host last started it); 0 messages wait",
            &warning,
        ],
    );

    for protocol in ["classic", "consumer"] {
        let old = format!("{group}-{protocol}");
        let join =
            json!({ "do": "join", "topic": kafka.topic, "group": old, "protocol": protocol });
        block_on(SERVER.run(join)).unwrap();
        let warning = format!("warning: group {old} has a member that isn't a host");
        assert_has(&rehearse(&kafka.source_key(&old)), &["1 consumer is connected", &warning]);
    }
}

fn a_created_topic_for_dead_letters_is_as_large_as_its_source_needs() {
    let kafka = Kafka::new();
    let settings = json!({ "max.message.bytes": "5000000" });
    block_on(SERVER.create_topic(&kafka.topic, 1, settings)).unwrap();
    let env = kafka.env();
    assert_eq!(env.start().stop(), 0);

    let rehearsal = env.command("check", &["--connect"]).ok().stdout;
    assert!(!rehearsal.contains("  warning: "), "{rehearsal}");
}

fn the_example_works() {
    let env = new_env("", "");
    let host = start_example(
        &env,
        &read_example("kafka.toml").replace("127.0.0.1:9092", &SERVER.address()),
    );

    let ids = send("orders", example_orders());
    wait_for_example_orders(&host, "orders");
    assert_example_copies(
        &ids,
        &read_headers("orders-dead-letter"),
        &read_headers("orders-invalid"),
    );

    let mut discard = env.pumphouse(&[
        "dead-letters",
        "-c",
        "examples/example.toml",
        "discard",
        &ids[2],
        "--yes",
    ]);
    let output = pumphouse_e2e::run(&mut discard, "").ok();
    assert!(output.stdout.contains("erases it only when its retention ends"), "{output:?}");

    assert_eq!(host.stop(), 0);
    for line in env.lines() {
        assert_ne!(line.field("level"), "ERROR", "{}", line.text);
    }
}
