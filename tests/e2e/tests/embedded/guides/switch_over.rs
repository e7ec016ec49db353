//! Follows the whole guide for consumers: a KafkaJS consumer hands its topic over to a host, and
//! later takes it back.

use std::fs;
use std::process::{Child, Command, Stdio};

use pumphouse_e2e::{TIMEOUT, TestEnv, guest, root, wait_until};
use pumphouse_test_brokers::{Kafka, KafkaRecord, Redis, Service};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::support::terminal::{Terminal, code_blocks, read_page};

pumphouse_e2e::tests! {
    each_order_is_counted_once_by_the_old_consumer_or_by_the_handler: kafka,
    a_failed_order_gets_its_status_from_its_dead_letter: kafka,
}

/// The old consumer. It is killed on drop, so it doesn't leave its group.
struct Consumer(Child);

impl Drop for Consumer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn each_order_is_counted_once_by_the_old_consumer_or_by_the_handler() {
    let runtime = Runtime::new().unwrap();
    let kafka = runtime.block_on(Kafka::start()).unwrap();
    let redis = runtime.block_on(Redis::start()).unwrap();
    let smtp = runtime.block_on(Service::start_smtp()).unwrap();
    for topic in ["orders", "orders-dead-letter"] {
        runtime.block_on(kafka.create_topic(topic, 3, json!({}))).unwrap();
    }
    let order = json!({ "customer": "ada", "email": "to@example.com" }).to_string();
    let send = || runtime.block_on(kafka.send("orders", &[KafkaRecord::new("ada", &order)]));
    let wait_for_count = |count: &str| {
        wait_until(2 * TIMEOUT, "a counted and committed order", || {
            redis.run("GET orders:ada").unwrap() == count
                && runtime.block_on(kafka.lag("orders", "mail")).is_ok_and(|lag| lag == 0)
        });
    };

    let [redis_host, mail_host] =
        [redis.service.port(), smtp.port()].map(|port| format!("localhost:{port}"));
    let variables = [
        ("REDIS_URL", format!("redis://{redis_host}")),
        ("SMTP_URL", format!("smtp://{mail_host}?ignoreTLS=true")),
    ];
    let mut env = TestEnv::new("");
    env.set_vars(&variables);
    let mut terminal = Terminal::new(&env);
    let project = root().join("tests/consumers/javascript");
    terminal.run(&format!("cp -R {project:?} old && cp -R old orders && npm ci --prefix old"), "…");
    terminal.run("cd orders", "");

    // A short session lets the group go on soon after the consumer is killed.
    let code = fs::read_to_string(env.path("old/consumer.mjs")).unwrap();
    let code = code
        .replace("kafka:9092", &kafka.address())
        .replace("groupId:", "sessionTimeout: 12000, groupId:")
        .replace("topic:", "fromBeginning: true, topic:");
    fs::write(env.path("old/consumer.mjs"), code).unwrap();
    let start_consumer = || {
        let mut node = Command::new("node");
        node.arg(env.path("old/consumer.mjs")).envs(variables.clone()).stdout(Stdio::null());
        Consumer(node.spawn().unwrap())
    };
    let mut consumer = Some(start_consumer());
    send().unwrap();
    wait_for_count("1");

    let page = read_page("docs/guides/consumers.md")
        .replace("[\"kafka:9092\"]\n", &format!("[{:?}]\n", kafka.address()))
        .replace("mail.internal:587\n", &format!("{mail_host}?ignoreTLS=true\n"))
        .replace("mail.internal:587", &mail_host)
        .replace("redis.internal:6379", &redis_host)
        .replace("redis-cli", redis.client_program().to_str().unwrap())
        .replace("(12.0MiB)", "…")
        .replace("870ms:", "…");
    let (javascript, rest) = page.split_once("### In Python").unwrap();
    let (_other_languages, rest) = rest.split_once("## 2.").unwrap();
    let (rest, _optional) = rest.split_once("## Report a failure").unwrap();

    // The blocks in `js` show mistakes.
    for block in code_blocks(&[javascript, rest].concat()).filter(|(language, _)| *language != "js")
    {
        if block.1.contains("-paused = true") {
            send().unwrap();
            wait_for_count("2");
            let status = terminal.host().status_of("subscriptions", "orders");
            assert_eq!(status["handled"], 0, "the paused host has taken a partition");

            consumer = None;
            send().unwrap();
            send().unwrap();
        }
        terminal.follow(block);
    }
    assert!(consumer.is_none());
    wait_for_count("4");

    // The old consumer must also be able to read a record that Pumphouse has written. The spaces
    // make it worth compressing.
    terminal.stop_host();
    terminal.run(&format!("pumphouse publish orders --body '{order}{}'", " ".repeat(1000)), "…");
    let _consumer = start_consumer();
    wait_for_count("5");
}

fn a_failed_order_gets_its_status_from_its_dead_letter() {
    let runtime = Runtime::new().unwrap();
    let kafka = runtime.block_on(Kafka::start()).unwrap();
    for topic in ["orders", "orders-dead-letter", "failures-dead-letter", "order-status"] {
        runtime.block_on(kafka.create_topic(topic, 1, json!({}))).unwrap();
    }
    let page = read_page("docs/guides/consumers.md");
    let (_, section) = page.split_once("## Report a failure").unwrap();
    let [_mistake, handler, (_, config)] = Vec::from_iter(code_blocks(section))[..] else {
        panic!("the section has other blocks")
    };

    let env = TestEnv::new("");
    let mut terminal = Terminal::new(&env);
    terminal.run("pumphouse new failures --lang js", "…");
    terminal.run("cd failures", "");
    terminal.follow(handler);
    let (component, server) = (guest("conformance"), kafka.address());
    let config = format!(
        r#"# pumphouse.toml
[tenants.acme.handlers.orders]
component = {component:?}
grants.publish.status.kafka.topic = "order-status"

[subscriptions.orders]
source.kafka = {{ topic = "orders", group = "mail", start = "earliest" }}
handler = "acme/orders"
max_deliveries = 2
dead_letter.kafka.topic = "orders-dead-letter"

[kafka]
bootstrap_servers = [{server:?}]

{config}"#
    );
    terminal.follow(("toml", &config));
    terminal.run("pumphouse run", "");
    terminal.run("pumphouse deploy", "…");

    // The first handler makes the guide's mistake: it publishes, and then fails.
    let order = json!({ "id": 7, "do": "publish", "to": "status", "body": "lost", "then": "trap" });
    runtime.block_on(kafka.send("orders", &[KafkaRecord::new("ada", &order.to_string())])).unwrap();
    let host = terminal.host();
    host.wait_until(2 * TIMEOUT, "a handled dead letter", || {
        host.status_of("subscriptions", "failures")["handled"] == 1
    });
    let statuses = runtime.block_on(kafka.read("order-status")).unwrap();
    let statuses = Vec::from_iter(statuses.into_iter().filter_map(|record| record.value));
    assert_eq!(statuses, [r#"{"order":7,"status":"error"}"#]);
}
