//! Tests that the host reports subscriptions that would get or skip each other's messages.

use pumphouse_config::Code;
use pumphouse_contract::Severity;

use crate::common::diagnostics;

const ACCEPTED: Option<Severity> = None;
const WARNING: Option<Severity> = Some(Severity::Warning);
const ERROR: Option<Severity> = Some(Severity::Error);

/// Checks a configuration with two subscriptions, and returns the severity of the worst report
/// about sharing. `None` if there is none. One subscription has the handler `acme/a` and the keys
/// `first`. The other has `handler` and the keys `second`.
fn verdict(first: &str, handler: &str, second: &str) -> Option<Severity> {
    verdict_with("", first, handler, second)
}

fn verdict_with(top: &str, first: &str, handler: &str, second: &str) -> Option<Severity> {
    let report = diagnostics(&format!(
        r#"{top}
        rocketmq.name_servers = ["mq:9876"]
        pubsub.project = "shop"
        kafka.bootstrap_servers = ["kafka:9092"]
        pgmq.url.env = "QUEUES_URL"
        rabbitmq = {{ addresses = ["rabbit:5672"], username = "guest", password.env = "PASSWORD" }}
        tenants.acme.handlers = {{ a.component = "a.wasm", b.component = "b.wasm" }}
        tenants.globex.handlers.a.component = "a.wasm"

        [subscriptions.first]
        handler = "acme/a"
        {first}

        [subscriptions.second]
        handler = "{handler}"
        {second}
        "#
    ));
    let is_expected = |severity, code| severity == Severity::Warning || code == Code::Shared;
    assert!(report.iter().all(|it| is_expected(it.severity, it.code)), "{report}");
    report.iter().filter(|it| it.code == Code::Shared).map(|it| it.severity).max()
}

fn rocketmq(topic: &str, group: &str, more: &str) -> String {
    format!("source.rocketmq = {{ topic = \"{topic}\", group = \"{group}\"{more} }}")
}

#[test]
fn a_group_reads_a_topic_with_one_set_of_tags() {
    let first = rocketmq("orders", "g", ", tags = \"paid || new\"");
    for (second, expected) in [
        (rocketmq("orders", "g", ", tags = \"shipped\""), ERROR),
        (rocketmq("orders", "g", ", tags = \"paid\""), ERROR),
        (rocketmq("orders", "g", ""), ERROR),
        (rocketmq("orders", "g", ", tags = \"new||paid\""), ACCEPTED),
        (rocketmq("orders", "h", ", tags = \"shipped\""), ACCEPTED),
        (rocketmq("refunds", "g", ", tags = \"shipped\""), ACCEPTED),
    ] {
        assert_eq!(verdict(&first, "acme/a", &second), expected, "{second}");
    }
}

#[test]
fn two_groups_cannot_have_one_retry_topic() {
    let first = rocketmq("eu_x", "g", "");
    for (second, expected) in [
        (rocketmq("x", "g_eu", ""), ERROR),
        (rocketmq("%RETRY%g_eu_x", "g_eu_x", ""), ERROR),
        (rocketmq("x", "g-eu", ""), ACCEPTED),
        (rocketmq("x", "g_eu", ", kind = \"fifo\""), ACCEPTED),
    ] {
        assert_eq!(verdict(&first, "globex/a", &second), expected, "{second}");
    }
    // A retry topic is named `%RETRY%GROUP_TOPIC`, which is why these names can collide. A
    // namespace is put in front of the topic too, so it separates the two names.
    let (namespace, second) = ("rocketmq.namespace = \"shop\"", rocketmq("x", "g_eu", ""));
    assert_eq!(verdict_with(namespace, &first, "globex/a", &second), ACCEPTED);
}

#[test]
fn the_group_that_reads_dead_letters_follows_the_same_rules() {
    let first = rocketmq("orders", "g", "") + "\ndead_letter.rocketmq.topic = \"eu_dead\"";
    for (second, expected) in [
        (rocketmq("eu_dead", "pumphouse-dead-letters", ", tags = \"paid\""), ERROR),
        (rocketmq("dead", "pumphouse-dead-letters_eu", ""), ERROR),
        (rocketmq("eu_dead", "audit", ", tags = \"paid\""), ACCEPTED),
    ] {
        assert_eq!(verdict(&first, "acme/b", &second), expected, "{second}");
    }
}

#[test]
fn two_handlers_cannot_split_one_source() {
    let topic = rocketmq("orders", "g", "");
    let kafka = r#"source.kafka = { topic = "q", group = "g", start = "earliest" }"#;
    for (first, second) in [
        ("source.embedded.queue = \"q\"", "source.embedded.queue = \"q\""),
        ("source.sqs.queue = \"q\"", "source.sqs.queue = \"arn:aws:sqs:eu-west-1:123456789012:q\""),
        (
            "source.pubsub.subscription = \"work\"",
            "source.pubsub.subscription = \"projects/shop/subscriptions/work\"",
        ),
        (&topic, &topic),
        (kafka, kafka),
        ("source.rabbitmq.queue = \"q\"", "source.rabbitmq.queue = \"q\""),
        ("source.pgmq.queue = \"q\"", "source.pgmq.queue = \"q\""),
    ] {
        let verdicts = ["acme/a", "acme/b", "globex/a"].map(|it| verdict(first, it, second));
        assert_eq!(verdicts, [ACCEPTED, ERROR, ERROR], "{second}");
    }
}

#[test]
fn two_tenants_can_subscribe_to_one_topic() {
    let pubsub =
        |name| format!("source.pubsub = {{ topic = \"news\", subscription = \"{name}\" }}");
    assert_eq!(verdict(&pubsub("one"), "globex/a", &pubsub("two")), ACCEPTED);
    let [first, second] = ["g", "h"].map(|group| rocketmq("news", group, ""));
    assert_eq!(verdict(&first, "globex/a", &second), ACCEPTED);
}

#[test]
fn a_tenant_reads_another_tenants_failed_messages_only_if_the_file_says_so() {
    let sqs = |more| format!("source.sqs.queue = \"q\"\n{more}");
    let from_sqs = || "source.sqs.queue = \"dead\"".to_owned();
    for (first, second) in [
        (sqs("dead_letter.embedded.queue = \"dead\""), "source.embedded.queue = \"dead\"".into()),
        (sqs("invalid_message.sqs.queue = \"dead\""), from_sqs()),
        (sqs("native = { max_receive_count = 5, dead_letter.queue = \"dead\" }"), from_sqs()),
        (
            sqs("dead_letter.pubsub.topic = \"dead\""),
            "source.pubsub.subscription = \"dead\"".into(),
        ),
        (sqs("dead_letter.rocketmq.topic = \"dead\""), rocketmq("dead", "h", "")),
        (rocketmq("orders", "g", ""), rocketmq("%RETRY%g", "g", "")),
        (rocketmq("orders", "g", ""), rocketmq("%DLQ%g", "h", "")),
    ] {
        assert_eq!(verdict(&first, "globex/a", &second), ERROR, "{first}");
        assert_eq!(verdict(&first, "acme/b", &second), ACCEPTED, "{first}");
        let allowed = second + "\nreads_dead_letters = true";
        assert_eq!(verdict(&first, "globex/a", &allowed), ACCEPTED, "{first}");
    }
}

#[test]
fn a_pubsub_subscription_has_one_topic() {
    let first = "source.pubsub = { topic = \"news\", subscription = \"dead\" }";
    let second = "source.embedded.queue = \"q\"\ndead_letter.pubsub.topic = \"dead\"";
    assert_eq!(verdict(first, "acme/b", second), WARNING);
    let renamed = format!("{second}\ndead_letter.pubsub.subscription = \"other\"");
    assert_eq!(verdict(first, "acme/b", &renamed), ACCEPTED);
}
