//! Tests the effective settings of subscriptions, as `pumphouse check` shows them.

use crate::common::{parse_valid, with_pubsub, with_rocketmq, with_sqs, with_subscription};

/// The snapshot has the sentence that `check` prints for each subscription. For the first two, it
/// also has the rows of `check --verbose` (S-1).
#[test]
fn s_1_each_subscription_is_one_sentence() {
    let dead = "dead_letter = { pubsub.topic = \"orders-dead\" }\n";
    let texts = [
        with_subscription("concurrency = 1\n"),
        with_sqs(
            "queue = \"arn:aws:sqs:eu-west-1:123456789012:orders.fifo\"",
            "retry = { backoff = \"2s\", max_backoff = \"5m\", jitter = \"none\" }\n\
             deduplicate = { key = \"header:order\", ttl = \"48h\" }\n\
             native = { max_receive_count = 2 }\n",
        ),
        with_sqs("queue = \"orders\"", "dead_letter = { sqs.queue = \"orders-dead\" }\n")
            .replace("max_deliveries = 3", "max_deliveries = 20"),
        with_sqs("queue = \"orders\"", "").replace("max_deliveries = 3", "max_deliveries = 1"),
        with_pubsub("subscription = \"orders-work\"", &format!("{dead}retry.window = \"30m\"\n")),
        with_pubsub("subscription = \"orders-work\"", dead),
        with_rocketmq("topic = \"orders\", group = \"work\"", "retry.window = \"1h\"\n"),
    ];
    let mut output = String::new();
    for (index, text) in texts.iter().enumerate() {
        let config = parse_valid(text);
        for subscription in config.effective_subscriptions() {
            output += &format!("{subscription}\n");
            let rows = subscription.rows().into_iter().filter(|_| index < 2);
            rows.for_each(|(name, value)| output += &format!("  {name}: {value}\n"));
        }
    }
    insta::assert_snapshot!(output);
}

/// The lower of `max_deliveries` and the native limit applies (C-15).
#[test]
fn c_15_the_lower_limit_applies() {
    let limit = |budget: &str, native: &str| {
        let rest = format!("dead_letter = {{ sqs.queue = \"d\" }}\n{native}");
        let text = with_sqs("queue = \"q\"", &rest)
            .replace("max_deliveries = 3", &format!("max_deliveries = {budget}"));
        let config = parse_valid(&text);
        config.effective_subscriptions()[0].subscription.delivery_limit()
    };
    let native = "native = { max_receive_count = 5 }\n";
    assert_eq!(limit("-1", ""), None);
    assert_eq!(limit("-1", native), Some(5));
    assert_eq!(limit("3", ""), Some(3));
    assert_eq!(limit("3", native), Some(3));
    assert_eq!(limit("10", native), Some(5));
    assert_eq!(limit("0", ""), Some(1));
}

#[test]
fn s_7_the_sentence_names_the_native_queue_if_its_limit_is_reached_first() {
    let sentence = |budget: &str| {
        let native = "native = { max_receive_count = 5, dead_letter.queue = \"moved\" }\n";
        let text = with_sqs("queue = \"q\"", native)
            .replace("max_deliveries = 3", &format!("max_deliveries = {budget}"));
        let config = parse_valid(&text);
        config.effective_subscriptions()[0].to_string()
    };
    for budget in ["-1", "6"] {
        let sentence = sentence(budget);
        assert!(
            sentence
                .ends_with("then SQS moved; rejected messages go to the store in the state folder"),
            "{sentence}"
        );
    }
    assert!(sentence("5").ends_with(", then the store in the state folder"));
}
